// The list in which the user chooses the settings to copy.
import { html } from '../../ui.js';
import { t } from '../../text/text.js';
import { TextField } from './forms.js';
import { BeforeAndAfter, Name, Value } from './value.js';

const FILTER_THRESHOLD = 10;

/** A selection lists the paths to `exclude` or the `only` paths to copy, so it also covers rows that are not shown. */
export const ALL = { mode: 'exclude', paths: [] };
const NONE = { mode: 'only', paths: [] };

export function Choices({ listing: { choices, matching, different }, selection, select, filter, setFilter }) {
  return html`<div class="copy-choices" role="group" aria-label=${t('manage.choices')}>
    <div class="manage-row">
      ${(different > FILTER_THRESHOLD || filter) && html`<${TextField} label=${t('manage.filter')} value=${filter} onInput=${setFilter} />`}
      <button type="button" onClick=${() => select(ALL)}>${t('manage.select-all', different)}</button>
      <button type="button" onClick=${() => select(NONE)}>${t('manage.select-none')}</button></div>
    <ul class="diff">${choices.map((each) => html`<${Choice} key=${each.path} change=${each} selection=${selection} select=${select} />`)}</ul>
    ${different > choices.length && html`<p class="quiet">${t('manage.choices-hidden', different - choices.length, matching > choices.length)}</p>`}</div>`;
}

function Choice({ change, selection: { mode, paths }, select }) {
  const { path, label, before, unit, secret } = change;
  const isListed = paths.includes(path);
  const followsParent = paths.some((each) => path.startsWith(`${each}.`));
  const isCopied = (isListed || followsParent) === (mode === 'only');
  const toggle = () => select({ mode, paths: isListed ? paths.filter((each) => each !== path) : [...paths, path] });
  return html`<li><label class="manage-check">
      <input type="checkbox" checked=${isCopied} disabled=${followsParent} onChange=${toggle} /><${Name} change=${change} /></label>
    <div>${
      isCopied
        ? html`<${BeforeAndAfter} change=${change} />`
        : html`<span class="quiet">${t('manage.unchanged')}</span> <${Value} value=${before} unit=${unit} isSecret=${secret} name=${label || path} />`
    }</div></li>`;
}
