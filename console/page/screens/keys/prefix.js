// One prefix: its first keys, its deleted keys, and its actions.
import { html, useState } from '../../ui.js';
import { useTimesLeft } from '../../leases.js';
import { Plain } from '../../parts.js';
import { href } from '../../route.js';
import { latestRevision } from '../../time/clock.js';
import { t } from '../../text/text.js';
import { run } from './actions.js';
import { CopyButtons } from './copy.js';
import { NewKey } from './editor.js';
import { Export, Import } from './exchange.js';
import { Heading, nameUnder } from './heading.js';
import { Summary } from './summary.js';
import { duration } from './ttl.js';

export function Prefix({ view, ...tools }) {
  const { at, go, isPast, canWrite, setAt, place } = tools;
  const { name, count, missing, back, before, lost = [], leases = [], may } = view;
  const isDeleted = lost.length > 0 && !count;
  const [rows, total] = isDeleted ? [lost, missing] : [view.keys, count];
  const timeLeft = useTimesLeft('keys', !isPast && leases.some(Boolean));
  const restore = async () => {
    if (await run(place, 'bring-back', { folder: name, ...back })) setAt(null);
  };
  const row = ([key, value], i) => {
    const time = !isPast && timeLeft(leases[i]);
    return html`<li key=${key} data-lease=${leases[i] || undefined}><a href=${href('keys', key, at)}>
      <span class="mono"><${Plain} text=${nameUnder(name, key)} /></span><span><${Summary} text=${value} /></span>
      ${leases[i] && html`<small>${time ? t('keys.left', duration(time.left)) : t('keys.leased')}</small>`}</a></li>`;
  };
  return html`<${Heading} view=${view} />
    ${
      missing > 0 &&
      html`<div class="bar left wrap">
      ${place.write && may.includes('write') && html`<button class="main" onClick=${restore}>${t('keys.action.bring-back', missing)}</button>`}
      ${!isPast && html`<button onClick=${() => setAt({ revision: before })}>${t('keys.view-before')}</button>`}</div>`
    }
    <div class="bar wrap"><h2>${t(isDeleted ? 'keys.deleted-keys' : 'keys')}</h2><${PrefixTools} prefix=${name} count=${count} may=${may} ...${tools} />
      ${
        canWrite &&
        may.includes('write') &&
        count > 0 &&
        html`<${CopyButtons} name=${name} place=${place} go=${go} />
        <button onClick=${() => run(place, 'delete', { folder: name, known: latestRevision() })}>${t('keys.delete-all', count)}</button>`
      }</div>
    <ul class="contents">${rows.map(row)}</ul>
    ${rows.length < total && html`<p class="quiet">${t('keys.listed', rows.length, total)}</p>`}`;
}

/** The buttons that also apply to the whole keyspace, whose prefix is empty. */
export function PrefixTools({ prefix, count, may, at, go, canWrite, place }) {
  const [dialog, setDialog] = useState('');
  const close = () => setDialog('');
  return html`${
    canWrite &&
    may.includes('write') &&
    html`<button onClick=${() => setDialog('new')}>${t('keys.new')}</button>
      <button onClick=${() => setDialog('import')}>${t('keys.import')}</button>`
  }
    ${count > 0 && html`<${Export} prefix=${prefix} at=${at} />`}
    ${dialog === 'new' && html`<${NewKey} prefix=${prefix} close=${close} go=${go} />`}
    ${dialog === 'import' && html`<${Import} place=${place} close=${close} />`}`;
}
