// Fields for settings. Each keeps the type of its value.
import { html, useState } from '../../ui.js';
import { t, tell } from '../../text/text.js';
import { isSame } from './draft.js';
import { Value } from './value.js';

const LONG_TEXT = 60;
const MAX_LINES = 12;
const KINDS = ['text', 'number', 'switch', 'lines', 'json', 'none'];

/** The field of a setting, and how to remove it, or to set it in the first place. `now` is null if it is not to be there. */
export function Editor({ id, row: { path, about, value, inherited }, now, remarks, set }) {
  const name = about.label || path;
  if (!now)
    return html`<${Missing} name=${name} about=${about} value=${value} below=${inherited ?? about.default} set=${set} />`;
  const isTyped = about.kind || (value && value.kind !== 'none');
  const kinds = html`<select aria-label="${t('settings.kind')}: ${name}" onChange=${(event) => set({ kind: event.target.value, text: now.text })}>
    ${KINDS.map((kind) => html`<option value=${kind} selected=${kind === now.kind}>${t(`settings.kind-${kind}`)}</option>`)}</select>`;
  const common = {
    id,
    'aria-invalid': remarks.some((remark) => remark.stops) ? 'true' : undefined,
    'aria-describedby': remarks.length ? `${id}-remark` : undefined,
  };
  return html`<span class="with-unit field"><${Field} about=${about} value=${now} set=${set} common=${common} />
      ${(!isTyped || now.kind === 'none') && kinds}</span>
    <button class="plain remove" aria-label="${t('settings.remove')}: ${name}" title=${t('settings.remove')} onClick=${() => set(null)}>×</button>`;
}

/** Instead of a field: what holds without the setting, or what it was before somebody has removed it. */
function Missing({ name, about, value, below, set }) {
  const action = t(value ? 'settings.keep' : 'settings.set');
  const first = value ?? below ?? { kind: about.kind ?? 'text', text: '' };
  const Former = value ? 'del' : 'span';
  return html`<span class="with-unit"><${Former} class="quiet"><${Value} value=${value ?? below} unit=${about.unit} /><//>
    <button class="plain" aria-label="${action}: ${name}" onClick=${() => set(first)}>${action}</button></span>`;
}

function Field({ about, value, set, common }) {
  const { kind, text } = value;
  const [isLong] = useState(text.length > LONG_TEXT); // once: another element would not have the focus
  const type = (event) => set({ kind, text: event.target.value });
  if (kind === 'none') return html`<span class="quiet">${t('settings.null')}</span>`;
  if (kind === 'switch') {
    const turn = (event) => set({ kind, text: event.target.checked ? 'yes' : '' });
    return html`<label class="switch"><input ...${common} type="checkbox" role="switch" checked=${!!text} onChange=${turn} /><i></i>
      ${t(text ? 'settings.yes' : 'settings.no')}</label>`;
  }
  if (about.choices.length) {
    const choices = about.choices.some((choice) => isSame(choice, value)) ? about.choices : [value, ...about.choices];
    return html`<select ...${common} onChange=${(event) => set(choices[event.target.selectedIndex])}>
      ${choices.map((choice) => html`<option selected=${isSame(choice, value)}>${choice.text}</option>`)}</select>`;
  }
  if (kind === 'number') {
    return html`<input ...${common} inputmode="decimal" value=${text} onInput=${type} autocomplete="off" />${about.unit}
      ${about.limits.length > 0 && html`<small>${tell(about.limits)}</small>`}`;
  }
  const lines = text.split('\n').length;
  if (kind === 'text' && lines === 1 && !isLong) {
    return html`<input ...${common} class="long" value=${text} onInput=${type} autocomplete="off" />`;
  }
  const height = Math.min(MAX_LINES, Math.max(2, lines, Math.ceil(text.length / LONG_TEXT)));
  return html`<textarea ...${common} class=${kind === 'json' ? 'mono' : ''} rows=${height} value=${text} onInput=${type}
    spellcheck=${kind === 'text'}></textarea>`;
}

/** Adds a setting that neither the release nor a model has. */
export function Adding({ isKnown, add }) {
  const [path, setPath] = useState('');
  const name = path.trim();
  const submit = (event) => {
    event.preventDefault();
    if (!name || isKnown(name)) return;
    add(name);
    setPath('');
  };
  return html`<form class="adding" onSubmit=${submit}><label>${t('settings.add-name')}<input class="mono" placeholder="db.pool_size" value=${path}
    onInput=${(event) => setPath(event.target.value)} autocomplete="off" spellcheck=${false} /></label>
    <button disabled=${!name || isKnown(name)}>${t('settings.add')}</button></form>`;
}
