// Locks, elections and leases: who holds what, who waits, and what ends soon.
import { html, useState } from '../ui.js';
import { address, read } from '../connection.js';
import { TimeLeft, useTimesLeft } from '../leases.js';
import { Dialog, Plain, Title, notifyError, perform } from '../parts.js';
import { ago, number, t } from '../text/text.js';
import { href } from '../route.js';

export function Screen({ view, thing, at, isPast, canWrite, place }) {
  const timeLeft = useTimesLeft('locks', !isPast);
  const [ending, setEnding] = useState(null);
  const ask = async (lease) => {
    try {
      setEnding({ lease, ...(await read(address('locks', 'lease', lease))) });
    } catch (error) {
      notifyError(error);
    }
  };
  const tools = { timeLeft, at, isPast, ask: canWrite && ask };
  return html`<div class="stage full"><${Title} title=${view.title} />
    ${
      view.locks.length > 0 &&
      html`<div class="table" role="region" tabindex="0" aria-label=${t('locks')}><table>
      <thead><tr><th>${t('locks.lock')}</th><th>${t('locks.holder')}</th><th class="since">${t('locks.since')}</th>
        ${!isPast && html`<th class="left">${t('locks.free-in')}</th>`}<th>${t('locks.next')}</th>${canWrite && html`<th><span class="unseen">${t('locks.end')}</span></th>`}</tr></thead>
      <tbody>${view.locks.map((lock) => html`<${Lock} key=${lock.lock} ...${lock} isChosen=${lock.lock === thing} ...${tools} />`)}</tbody></table></div>
      ${view.locks.length < view.count && html`<p class="quiet">${t('locks.listed', view.locks.length, number(view.count))}</p>`}
      <p class="quiet">${t('locks.about')}</p>`
    }
    ${view.leases?.rows.length > 0 && html`<${Leases} ...${view.leases} ...${tools} />`}
    ${ending && html`<${Ending} ...${ending} word=${place.production ? place.name : ''} close=${() => setEnding(null)} />`}
  </div>`;
}

const people = (list, more) =>
  html`${list.map((who, i) => html`${i > 0 && ', '}<${Plain} text=${who} />`)}${more > 0 && ` ${t('locks.more', number(more))}`}`;

const Lock = ({
  lock,
  folder,
  name,
  is_once: isOnce,
  holders,
  more_holders: moreHolders,
  since,
  lease,
  next,
  more_next: moreNext,
  isChosen,
  timeLeft,
  at,
  isPast,
  ask,
}) => {
  const time = timeLeft(lease);
  return html`<tr data-lease=${lease}>
    <td><a class="lock-name" href=${href('locks', isChosen ? '' : lock, at)} aria-current=${isChosen ? 'true' : undefined}><b><${Plain} text=${name} /></b></a><br />
      <small>${isOnce ? t('locks.once') : html`<${Plain} text=${folder} />`}</small></td>
    <td>${people(holders, moreHolders)}</td><td class="since">${since !== null && ago({ revision: since })}</td>
    ${!isPast && html`<td class="beat left">${time && html`<${TimeLeft} ...${time}>${t('locks.seconds', Math.ceil(time.left))}<//>`}</td>`}
    <td>${next.length ? people(next, moreNext) : t('locks.nobody')}</td>
    ${ask && html`<td class="act">${lease && html`<button onClick=${() => ask(lease)} aria-label="${t('locks.free')} ${name}">${t('locks.free')}</button>`}</td>`}</tr>`;
};

const Leases = ({ rows, count, timeLeft, ask }) => html`<h2>${t('locks.leases')}</h2>
  <p class="quiet">${rows.length < count ? t('locks.leases-some', rows.length, number(count)) : t('locks.leases-all', count)}</p>
  <div class="table" role="region" tabindex="0" aria-label=${t('locks.leases')}><table>
    <thead><tr><th>${t('locks.keys')}</th><th>${t('locks.ends-in')}</th>${ask && html`<th><span class="unseen">${t('locks.end')}</span></th>`}</tr></thead>
    <tbody>${rows.map((row) => {
      const time = timeLeft(row.lease);
      return html`<tr key=${row.lease} data-lease=${row.lease} class=${row.is_ending ? 'silent' : ''}>
        <td class="keys mono">${row.keys.length ? row.keys.map((key) => html`<a href=${href('keys', key)}><${Plain} text=${key} /></a>`) : html`<span class="quiet">${t('locks.no-keys')}</span>`}
          ${row.more > 0 && html`<small>${t('locks.more', number(row.more))}</small>`}</td>
        <td class="beat">${time && html`<${TimeLeft} ...${time}>${t(row.is_ending ? 'locks.not-renewed' : 'locks.seconds', Math.ceil(time.left))}<//>`}</td>
        ${ask && html`<td class="act"><button onClick=${() => ask(row.lease)} aria-label="${t('locks.end')} ${row.keys[0] ?? row.lease}">${t('locks.end')}</button></td>`}</tr>`;
    })}</tbody></table></div>`;

/** Before a lease is ended: all of its keys, and in production the cluster's name, typed. */
function Ending({ lease, names, count, known, word, close }) {
  const [typed, setTyped] = useState('');
  const submit = (event) => {
    event.preventDefault();
    if (typed !== word) return;
    close();
    perform('locks', 'end', { lease, known, word: typed });
  };
  return html`<${Dialog} close=${close} class="ask-dialog" aria-labelledby="end-title"><form onSubmit=${submit}>
    <h3 id="end-title">${t('locks.end-title', count)}</h3>
    <ul class="ending-keys" tabindex="0">${names.map((name) => html`<li class="mono"><${Plain} text=${name} /></li>`)}${count > names.length && html`<li class="quiet">${t('delete.more', number(count - names.length))}</li>`}</ul>
    <p>${t('locks.end-means')}</p>
    ${word && html`<label>${t('delete.word', word)}<input value=${typed} onInput=${(event) => setTyped(event.target.value)} autocomplete="off" spellcheck=${false} /></label>`}
    <div class="buttons"><button class="main" disabled=${typed !== word}>${t('locks.end-yes')}</button><button type="button" onClick=${close}>${t('cancel')}</button></div>
  </form><//>`;
}
