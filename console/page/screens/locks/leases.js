// The table of leases that no lock or service owns, and the dialog that revokes a lease.
import { html } from '../../ui.js';
import { Confirm } from '../../confirm.js';
import { TimeLeft } from '../../leases.js';
import { Plain, perform } from '../../parts.js';
import { number, t } from '../../text/text.js';
import { href } from '../../route.js';

export const Leases = ({ rows, count, internal, timeLeft, revoke }) => html`<h2>${t('locks.leases')}</h2>
  <p class="quiet">${t('locks.leases-count', rows.length, count)}${internal > 0 && t('locks.leases-internal', internal)}</p>
  <div class="table" role="region" tabindex="0" aria-label=${t('locks.leases')}><table>
    <thead><tr><th>${t('locks.keys')}</th><th class="lease-id">${t('locks.lease')}</th><th class="lease-ttl">${t('locks.ttl')}</th><th>${t('locks.ends-in')}</th>
      ${revoke && html`<th><span class="unseen">${t('locks.actions')}</span></th>`}</tr></thead>
    <tbody>${rows.map((row) => html`<${Lease} key=${row.lease} row=${row} time=${timeLeft(row.lease)} revoke=${revoke} />`)}</tbody></table></div>`;

// Expiry is how TTL keys are meant to end, so no lease is styled as a warning.
const Lease = ({ row, time, revoke }) => html`<tr data-lease=${row.lease}>
  <td class="lease-keys">${row.keys.length ? row.keys.map((key) => html`<a class="mono" href=${href('keys', key)}><${Plain} text=${key} /></a>`) : html`<span class="lock-none">${t('locks.no-keys')}</span>`}
    ${row.more > 0 && html`<small>${t('locks.more', number(row.more))}</small>`}</td>
  <td class="lease-id mono">${row.lease}</td><td class="lease-ttl">${t('locks.seconds', row.ttl)}</td>
  <td class="beat">${time && html`<${TimeLeft} ...${time}>${t('locks.seconds', Math.ceil(time.left))}<//>`}
    ${row.is_ending && html`<small class="unrenewed">${t('locks.not-renewed')}</small>`}</td>
  ${revoke && html`<td class="act"><button onClick=${() => revoke(row.lease)} aria-label="${t('locks.end')} ${row.keys[0] ?? row.lease}">${t('locks.end')}</button></td>`}</tr>`;

export function ConfirmRevoke({ lease, names, count, known, word, close }) {
  const revoke = (typed) => perform('locks', 'end', { lease, known, word: typed });
  return html`<${Confirm} title=${t('locks.end-title', count)} action=${t('locks.end-yes')} word=${word} close=${close} yes=${revoke}>
    ${
      count > 0 &&
      html`<ul class="revoked-keys" tabindex="0">${names.map((name) => html`<li class="mono"><${Plain} text=${name} /></li>`)}
      ${count > names.length && html`<li class="quiet">${t('locks.more', number(count - names.length))}</li>`}</ul>`
    }
    <p>${t('locks.end-means')}</p><//>`;
}
