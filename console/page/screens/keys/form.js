// The form dialog of the Keys screen.
import { html, useState } from '../../ui.js';
import { Dialog } from '../../parts.js';
import { t } from '../../text/text.js';

/**
 * A dialog whose `action` button calls `submit(word)`, and is enabled while `isReady`.
 * If there is a `word`, the production cluster's name, the user must type it first.
 */
export function FormDialog({ title, action, isReady, word = '', isWide = false, close, submit, children }) {
  const [typed, setTyped] = useState('');
  const canSubmit = isReady && (!word || typed === word);
  const onSubmit = (event) => {
    event.preventDefault();
    if (canSubmit) submit(word);
  };
  return html`<${Dialog} close=${close} class="ask-dialog key-dialog ${isWide ? 'wide' : ''}" aria-label=${title}><form onSubmit=${onSubmit}>
    <h3>${title}</h3>
    ${children}
    ${word && html`<label>${t('confirm.word', word)}<input value=${typed} onInput=${(event) => setTyped(event.target.value)} autocomplete="off" spellcheck=${false} /></label>`}
    <div class="buttons"><button class="main" disabled=${!canSubmit}>${action}</button><button type="button" onClick=${close}>${t('cancel')}</button></div>
  </form><//>`;
}

/** A text field for the name of a key or prefix. */
export const NameField = ({ label, value, onInput }) =>
  html`<label>${label}<input class="mono" value=${value} onInput=${(event) => onInput(event.target.value)} autocomplete="off" spellcheck=${false} /></label>`;

/** A checkbox, or a radio button if it has the `name` of a group. */
export const Option = ({ name = undefined, checked, onChange, children }) =>
  html`<label class="key-option"><input type=${name ? 'radio' : 'checkbox'} name=${name} checked=${checked}
    onChange=${(event) => onChange(event.target.checked)} /><span>${children}</span></label>`;
