// The Locks screen: holders, waiters and blockers of locks and elections, and other leases.
import { html, useState } from '../ui.js';
import { wordOf } from '../confirm.js';
import { address, read } from '../connection.js';
import { TimeLeft, useTimesLeft } from '../leases.js';
import { Plain, Title, notifyError } from '../parts.js';
import { ago, number, t } from '../text/text.js';
import { href } from '../route.js';
import { Blockers, ConfirmUnblock } from './locks/blockers.js';
import { ConfirmRevoke, Leases } from './locks/leases.js';

export function Screen({ view, thing, at, isPast, canWrite, place }) {
  const timeLeft = useTimesLeft('locks', !isPast);
  const [revoking, setRevoking] = useState(null);
  const [unblocking, setUnblocking] = useState(null);
  const revoke = async (lease) => {
    try {
      setRevoking({ lease, ...(await read(address('locks', 'lease', lease))) });
    } catch (error) {
      notifyError(error);
    }
  };
  const tools = { timeLeft, thing, at, isPast, revoke: canWrite && revoke, unblock: canWrite && setUnblocking };
  const word = wordOf(place);
  return html`<div class="stage full ${view.blocked ? 'has-blocked-locks' : ''}"><${Title} title=${view.title} />
    ${view.is_truncated && html`<p class="is-warn">${t('locks.truncated')}</p>`}
    ${view.unverified > 0 && html`<p class="is-warn">${t('locks.unverified', view.unverified)}</p>`}
    ${view.unscanned_ranges > 0 && html`<p class="is-warn">${t('locks.unscanned', view.unscanned_ranges)}</p>`}
    ${view.locks.length > 0 && html`<${Locks} locks=${view.locks} count=${view.count} tools=${tools} />`}
    ${view.leases?.rows.length > 0 && html`<${Leases} ...${view.leases} ...${tools} />`}
    ${revoking && html`<${ConfirmRevoke} ...${revoking} word=${word} close=${() => setRevoking(null)} />`}
    ${unblocking && html`<${ConfirmUnblock} ...${unblocking} word=${word} close=${() => setUnblocking(null)} />`}
  </div>`;
}

const Locks = ({ locks, count, tools }) => html`
  <div class="table" role="region" tabindex="0" aria-label=${t('locks')}><table class="lock-table">
    <thead><tr><th>${t('locks.lock')}</th><th>${t('locks.holder')}</th><th class="since">${t('locks.since')}</th>
      ${!tools.isPast && html`<th class="left">${t('locks.free-in')}</th>`}<th>${t('locks.next')}</th>
      ${tools.revoke && html`<th class="act"><span class="unseen">${t('locks.actions')}</span></th>`}</tr></thead>
    ${locks.map((lock) => html`<${Lock} key=${lock.lock} lock=${lock} ...${tools} />`)}</table></div>
  ${locks.length < count && html`<p class="quiet">${t('locks.listed', locks.length, number(count))}</p>`}
  <p class="quiet">${t('locks.about')}</p>`;

const owners = (list, more) =>
  html`${list.map((owner, i) => html`${i > 0 && ', '}<${Plain} text=${owner} />`)}${more > 0 && ` ${t('locks.more', number(more))}`}`;

const none = () => html`<span class="lock-none">${t('locks.none')}</span>`;

function Lock({ lock, timeLeft, thing, at, isPast, revoke, unblock }) {
  const time = timeLeft(lock.lease);
  const isSelected = lock.lock === thing;
  const columns = 4 + Number(!isPast) + Number(Boolean(revoke));
  const unheld = lock.is_blocked ? html`<strong class="is-bad">${t('locks.is-blocked')}</strong>` : none();
  return html`<tbody><tr data-lease=${lock.lease}>
    <td class="lock-title"><a class="lock-name" href=${href('locks', isSelected ? '' : lock.lock, at)} aria-current=${isSelected ? 'true' : undefined}><b><${Plain} text=${lock.name || lock.lock} /></b></a><br />
      <small>${lock.is_once ? t('locks.once') : html`<${Plain} text=${lock.folder} />`}</small></td>
    <td data-label=${t('locks.holder')}>${lock.holders.length ? owners(lock.holders, lock.more_holders) : unheld}</td>
    <td class="since">${lock.since !== null && ago({ revision: lock.since })}</td>
    ${!isPast && html`<td class="beat left">${time && html`<${TimeLeft} ...${time}>${t('locks.seconds', Math.ceil(time.left))}<//>`}</td>`}
    <td data-label=${t('locks.next')}>${lock.next.length ? owners(lock.next, lock.more_next) : none()}</td>
    ${revoke && html`<td class="act">${lock.lease && html`<button onClick=${() => revoke(lock.lease)} aria-label="${t('locks.free')} ${lock.name}">${t('locks.free')}</button>`}</td>`}</tr>
    ${lock.blockers.length > 0 && html`<tr class="blocker-row"><td colspan=${columns}><${Blockers} lock=${lock} at=${at} unblock=${unblock} /></td></tr>`}</tbody>`;
}
