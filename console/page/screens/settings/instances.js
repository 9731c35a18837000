// The dialog that lists the instances of a release. Its query is in the URL, and the view supplies the rows.
import { html, useEffect, useState } from '../../ui.js';
import { Dialog, Plain, Tag } from '../../parts.js';
import { t } from '../../text/text.js';
import { Message } from './value.js';

const DEBOUNCE_MS = 200;
const COLUMNS = ['name', 'release', 'state', 'labels'];

export function Instances({ view, isPast, options, setOptions }) {
  const { instances: selection, filter = '' } = options;
  const [query, setQuery] = useState(filter);
  useEffect(() => {
    if (query === filter) return undefined;
    const timer = setTimeout(() => setOptions({ filter: query }), DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [query]);
  const close = () => setOptions({ instances: '', filter: '' });
  const list = view.instances;
  const isCurrent = list?.selection === selection && list.filter === query;
  const label = t('settings.filter-instances');
  return html`<${Dialog} close=${close} class="ask-dialog instances" aria-labelledby="instances-title">
    <h3 id="instances-title"><${Plain} text=${t('settings.instances-title', view.thing, isPast)} /></h3>
    <div class="instance-query">
      <input type="search" placeholder=${label} aria-label=${label} value=${query} onInput=${(event) => setQuery(event.target.value)} />
      <${ReleaseSelect} view=${view} selection=${selection} select=${(instances) => setOptions({ instances })} /></div>
    <div class="instance-rows" role="region" aria-label=${t('settings.instances')} tabindex="0" aria-busy=${isCurrent ? undefined : 'true'}>
      ${list?.rows.length > 0 && html`<${Table} rows=${list.rows} masked=${view.masked} />`}</div>
    <div class="bar"><p class="quiet" role="status">${list ? summaryOf(list) : t('waiting')}</p>
      <button onClick=${close}>${t('settings.close')}</button></div><//>`;
}

const summaryOf = ({ rows, count, filter }) =>
  count > rows.length
    ? t('settings.truncated', rows.length, count)
    : t('settings.instance-total', count, filter !== '');

function ReleaseSelect({ view, selection, select }) {
  const choices = new Map([['all', t('settings.all-releases', view.count)]]);
  for (const { release, count } of view.groups)
    choices.set(String(release ?? 'none'), t('settings.group', release, count));
  // The last instance of the selected release may have moved on
  if (!choices.has(selection)) choices.set(selection, t('settings.group', Number(selection) || null, 0));
  return html`<select aria-label=${t('settings.column-release')} value=${selection} onChange=${(event) => select(event.target.value)}>
    ${[...choices].map(([value, text]) => html`<option key=${value} value=${value}>${text}</option>`)}</select>`;
}

const Table = ({ rows, masked }) => html`<table>
  <thead><tr>${COLUMNS.map((name) => html`<th scope="col">${t(`settings.column-${name}`)}</th>`)}</tr></thead>
  <tbody>${rows.map((row) => html`<${Row} row=${row} masked=${masked} />`)}</tbody></table>`;

const Row = ({ row: { name, inheritor, release, state, error, labels }, masked }) => html`<tr>
  <td><${Plain} text=${name} />${inheritor && html`<p class="quiet"><${Plain} text=${inheritor} /></p>`}</td>
  <td>${release === null ? html`<span class="quiet">${t('settings.no-release-short')}</span>` : html`<${Tag} release=${release} />`}</td>
  <td><span class=${['current', 'pending'].includes(state) ? '' : 'is-warn'}>${t(`settings.state-${state}`)}</span>
    ${error && html`<p class="quiet"><${Message} text=${error} masked=${masked} name=${t('settings.error-of', name)} /></p>`}</td>
  <td>${
    labels
      ? labels.map((label) => html`<span class="instance-label mono"><${Plain} text=${label} /></span> `)
      : html`<span class="quiet">${t('settings.labels-not-reported')}</span>`
  }</td></tr>`;
