// The form fields of settings. Each field preserves the type of its value.
import { html, useState } from '../../ui.js';
import { CodeEditor, useSyntaxProblem } from '../../editor/editor.js';
import { t, tell } from '../../text/text.js';
import { isSame } from './draft.js';
import { Dots, Value, isReference } from './value.js';

const LONG_TEXT = 60;
const MAX_LINES = 12;
const KINDS = ['text', 'number', 'switch', 'lines', 'json', 'none'];

/**
 * The controls that edit, remove or set a setting. `value` is its value in the draft, or null if it has none.
 * `isSecret` is undefined while the preview has not yet judged a changed value.
 */
export function Editor({ id, row, value, isSecret, remarks, set }) {
  const [isRevealed, setRevealed] = useState(false);
  const { path, about } = row;
  const name = about.label || path;
  const hasText = value !== null && !['switch', 'none'].includes(value.kind) && !about.choices.length;
  // A value that the user did not type, such as one from a rollback, stays masked until it has been judged
  const isMaskable = (isSecret ?? !isRevealed) && hasText && !isReference(value);
  const edit = (next) => {
    // Do not hide a field under the user's hands when its text starts to look like a secret
    if (!isSecret && !isMaskable) setRevealed(true);
    set(next);
  };
  if (!value) return html`<${Unset} name=${name} row=${row} set=${edit} />`;
  const attributes = {
    id,
    'aria-invalid': remarks.some((remark) => remark.stops) ? 'true' : undefined,
    'aria-describedby': remarks.length ? `${id}-remark` : undefined,
  };
  const verb = isRevealed ? 'secret.hide' : 'secret.reveal';
  return html`<div class="with-unit field">
      <${Field} name=${name} about=${about} value=${value} isMasked=${isMaskable && !isRevealed} set=${edit} attributes=${attributes} />
      ${isMaskable && html`<button class="plain reveal" aria-label=${t(`${verb}-name`, name)} onClick=${() => setRevealed(!isRevealed)}>${t(verb)}</button>`}
      ${(!about.kind || value.kind === 'none') && html`<${KindSelect} name=${name} value=${value} set=${edit} />`}</div>
    <button class="plain remove" aria-label=${t('settings.remove-name', name)} title=${t('settings.remove')} onClick=${() => set(null)}>×</button>`;
}

/** Return the value that a setting starts with when the user sets it. */
export function initialValue({ about, value, inherited }) {
  return value ?? inherited ?? about.default ?? about.choices[0] ?? { kind: about.kind ?? 'text', text: '' };
}

/** A setting without a value in the draft. Shows the value that was removed, or else the one that applies instead. */
function Unset({ name, row, set }) {
  const { about, value, inherited, secret } = row;
  const verb = value ? 'settings.keep' : 'settings.set';
  return html`<span class="with-unit"><span class="quiet ${value ? 'removed' : ''}">
      <${Value} value=${value ?? inherited ?? about.default} unit=${about.unit} isSecret=${secret} name=${name} /></span>
    <button class="plain" aria-label=${t(`${verb}-name`, name)} onClick=${() => set(initialValue(row))}>${t(verb)}</button></span>`;
}

function KindSelect({ name, value, set }) {
  const convert = (kind) => {
    if (kind === 'switch') return { kind, text: /^(true|yes|on|1)$/i.test(value.text) ? 'yes' : '' };
    return { kind, text: value.kind === 'switch' ? String(value.text !== '') : value.text };
  };
  return html`<select class="kind" aria-label=${t('settings.kind-of', name)} value=${value.kind} onChange=${(event) => set(convert(event.target.value))}>
    ${KINDS.map((kind) => html`<option value=${kind}>${t(`settings.kind-${kind}`)}</option>`)}</select>`;
}

function Field({ name, about, value, isMasked, set, attributes }) {
  const { kind, text } = value;
  const [isLong] = useState(text.length > LONG_TEXT); // decided once, because a new element would lose the focus
  const setText = (next) => set({ kind, text: next });
  const onInput = (event) => setText(event.target.value);
  if (kind === 'none') return html`<span class="quiet">null</span>`;
  if (kind === 'switch') {
    return html`<label class="switch"><input ...${attributes} type="checkbox" role="switch" checked=${!!text}
      onChange=${(event) => setText(event.target.checked ? 'yes' : '')} /><i></i>${t(text ? 'settings.yes' : 'settings.no')}</label>`;
  }
  if (about.choices.length) {
    const choices = about.choices.some((choice) => isSame(choice, value)) ? about.choices : [value, ...about.choices];
    return html`<select ...${attributes} onChange=${(event) => set(choices[event.target.selectedIndex])}>
      ${choices.map((choice) => html`<option selected=${isSame(choice, value)}>${choice.text}</option>`)}</select>`;
  }
  // Browsers ignore autocomplete="off" on password fields, and would fill in the user's own login
  const input = {
    ...attributes,
    type: isMasked ? 'password' : 'text',
    autocomplete: isMasked ? 'new-password' : 'off',
    value: text,
    onInput,
  };
  if (kind === 'number') {
    return html`<input ...${input} inputmode="decimal" />${about.unit}
      ${about.limits.length > 0 && html`<small>${tell(about.limits)}</small>`}`;
  }
  const lines = text.split('\n').length;
  if (kind === 'text' && lines === 1 && (isMasked || !isLong)) {
    return html`<input ...${input} class="long" spellcheck=${false} onPaste=${(event) => pasteLines(event, setText)} />`;
  }
  if (isMasked) return html`<${Dots} />`; // a password field cannot hold line breaks
  if (kind === 'json') return html`<${JsonField} name=${name} text=${text} setText=${setText} />`;
  const height = Math.min(MAX_LINES, Math.max(2, lines, Math.ceil(text.length / LONG_TEXT)));
  return html`<textarea ...${attributes} rows=${height} value=${text} onInput=${onInput} spellcheck=${false}></textarea>`;
}

/** Paste text of several lines, such as a PEM key, whose line breaks an input element would drop. */
function pasteLines(event, setText) {
  const pasted = event.clipboardData.getData('text');
  if (!pasted.trim().includes('\n')) return;
  event.preventDefault();
  const { value, selectionStart, selectionEnd } = event.target;
  setText(value.slice(0, selectionStart) + pasted + value.slice(selectionEnd));
}

function JsonField({ name, text, setText }) {
  const [initial] = useState(text); // a release may have many JSON settings, so check only the edited ones
  const { problem } = useSyntaxProblem(text, text === initial ? 'text' : 'json');
  return html`<${CodeEditor} value=${text} onInput=${setText} language="json" label=${name} problem=${problem} />`;
}

/** The form that adds a setting by its path. */
export function AddSetting({ exists, add }) {
  const [text, setText] = useState('');
  const path = text.trim();
  const isDuplicate = exists(path);
  const submit = (event) => {
    event.preventDefault();
    add(path);
    setText('');
  };
  return html`<form class="add-setting" onSubmit=${submit}><label>${t('settings.new-setting')}<input class="mono" placeholder="db.pool_size" value=${text}
    onInput=${(event) => setText(event.target.value)} autocomplete="off" spellcheck=${false} /></label>
    <button disabled=${!path || isDuplicate}>${t('settings.add')}</button>
    <p class="quiet" aria-live="polite">${isDuplicate && t('settings.duplicate')}</p></form>`;
}
