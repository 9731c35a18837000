// The dialogs that compare two environments of an application, and copy one to the other.
import { html, useState } from '../../ui.js';
import { address, read } from '../../connection.js';
import { Plain } from '../../parts.js';
import { names, t, tell } from '../../text/text.js';
import { ALL, Choices } from './choices.js';
import { FormDialog, Problem, Select, useLiveResult } from './forms.js';
import { PublishDialog, useReview } from './replacing.js';
import { Value, needQuotes } from './value.js';

/** Two selects for two different environments. Choosing the other select's environment swaps them. */
function Pair({ envs, labels, pair: [first, second], setPair }) {
  const options = [...new Set([...envs, first, second])].map((env) => [env, env]);
  return html`<div class="manage-row manage-pair">
    <${Select} label=${labels[0]} value=${first} options=${options} onChange=${(env) => setPair([env, env === second ? first : second])} />
    <button type="button" onClick=${() => setPair([second, first])}>${t('manage.swap')}</button>
    <${Select} label=${labels[1]} value=${second} options=${options} onChange=${(env) => setPair([env === first ? second : first, env])} /></div>`;
}

const canariesOf = (numbers) => [names(numbers.map(String)), numbers.length];

/** `copy` opens the Copy dialog for a pair. It is false on a read-only console. */
export function Compare({ app, envs, pair: initial, copy, close }) {
  const [pair, setPair] = useState(initial);
  const live = useLiveResult(
    ({ left, right }) => read(address('settings', 'compare', `${app}/${left}`, null, { with: right })),
    {
      left: pair[0],
      right: pair[1],
    },
  );
  const { result } = live;
  const footer = html`<div class="buttons">
    ${copy && html`<button class="main"><${Plain} text=${t('manage.copy-pair', ...pair)} /></button>`}
    <button type="button" onClick=${close}>${t('manage.close')}</button></div>`;
  return html`<${FormDialog} title=${t('manage.compare-title', app)} size="full" close=${close} submit=${() => copy && copy(pair)} footer=${footer}>
    <${Pair} envs=${envs} labels=${[t('manage.compare'), t('manage.with')]} pair=${pair} setPair=${setPair} />
    <div class="manage-status" role="status">
      <${Problem} live=${live} />
      ${result ? html`<p>${t('manage.differences', result.different, result.count)}</p>` : !live.problem && html`<p class="quiet">${t('manage.loading')}</p>`}
      ${result?.hidden.length > 0 && html`<p class="is-warn"><${Plain} text=${t('manage.hidden', names(result.hidden))} /></p>`}</div>
    ${result?.count > 0 && html`<${Table} result=${result} isPending=${live.isPending} />`}<//>`;
}

function Table({ result: { sides, rows, count }, isPending }) {
  const heading = ({ env, release, canaries }) => html`<th scope="col"><b><${Plain} text=${env} /></b>
    <small>${t('manage.active-release', release)}</small>
    ${canaries.length > 0 && html`<small class="is-warn">${t('manage.canaries-not-shown', ...canariesOf(canaries))}</small>`}</th>`;
  return html`<div class="manage-table" role="group" aria-label=${t('manage.comparison')} aria-busy=${isPending || undefined} tabindex="0"><table>
      <thead><tr><th scope="col">${t('manage.setting')}</th>${sides.map(heading)}</tr></thead>
      <tbody>${rows.map((row) => html`<${Row} key=${row.path} row=${row} sides=${sides} />`)}</tbody></table>
    ${count > rows.length && html`<p class="quiet">${t('manage.rows-listed', rows.length, count)}</p>`}</div>`;
}

const Row = ({ row: { path, label, unit, differs, cells }, sides }) => html`<tr class=${differs ? 'differs' : ''}>
  <th scope="row">${label}<span class="mono"><${Plain} text=${path} /></span>${differs && html`<span class="unseen">${t('manage.differs')}</span>`}</th>
  ${cells.map(
    ({ value, inherited, secret }, i) => html`<td>
    <${Value} isQuoted=${needQuotes(cells[0].value, cells[1].value)} value=${value} unit=${unit} isSecret=${secret} name=${`${path} (${sides[i].env})`} />
    ${inherited && html` <small class="manage-inherited">${t('manage.inherited')}</small>`}</td>`,
  )}</tr>`;

export function Copy({ app, envs, pair: initial, close, go }) {
  const [pair, setPair] = useState(initial);
  const [source, target] = pair;
  const thing = `${app}/${target}`;
  const [selection, select] = useState(ALL);
  const [filter, setFilter] = useState('');
  const live = useReview('copy', { thing, source, filter, [selection.mode]: selection.paths });
  // The list stays in place while a selection is previewed, but not after the environments have changed
  const copied = live.result?.thing === thing && live.result.source === source ? live.result : null;
  const problem = copied?.conflict ? { field: 'selection', text: tell(copied.conflict) } : live.problem;
  const review = { ...live, problem, result: problem ? null : copied };
  const isPartial = selection.mode === 'only' || selection.paths.length > 0;
  const list =
    copied &&
    (copied.different > 0 || isPartial) &&
    html`<${Choices} listing=${copied} selection=${selection} select=${select} filter=${filter} setFilter=${setFilter} />`;
  const changePair = (chosen) => {
    setPair(chosen);
    select(ALL);
    setFilter('');
  };
  return html`<${PublishDialog} title=${t('manage.copy-title', app)} verb=${t('manage.publish-to', target)} size="medium" review=${review} list=${list}
      defaultComment=${copied ? t('manage.copy-comment', source, copied.release, isPartial) : ''} close=${close} done=${() => go('settings', thing, null)}>
    <${Pair} envs=${envs} labels=${[t('manage.from'), t('manage.to')]} pair=${pair} setPair=${changePair} />
    <p class="quiet"><${Plain} text=${t('manage.about-copy', source, target, copied?.release)} /></p>
    ${copied?.source_canaries.length > 0 && html`<p class="is-warn">${t('manage.canaries-not-copied', ...canariesOf(copied.source_canaries))}</p>`}<//>`;
}
