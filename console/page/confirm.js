// The confirmation dialog for destructive actions.
import { html, useState } from './ui.js';
import { Dialog } from './parts.js';
import { t } from './text/text.js';

/** Return the word that confirms a destructive action: the cluster's name in production, and otherwise nothing. */
export const wordOf = (place) => (place.production ? place.name : '');

/** Ask before calling `yes(word)`. If there is a `word`, the production cluster's name, the user must type it. */
export function Confirm({ title, action, word = '', close, yes, children = null }) {
  const [typed, setTyped] = useState('');
  const isConfirmed = typed === (word || '');
  const submit = (event) => {
    event.preventDefault();
    if (!isConfirmed) return;
    close();
    yes(typed);
  };
  return html`<${Dialog} close=${close} class="ask-dialog confirm" aria-labelledby="confirm-title"><form onSubmit=${submit}>
    <h3 id="confirm-title">${title}</h3>
    ${children}
    ${word && html`<label>${t('confirm.word', word)}<input value=${typed} onInput=${(event) => setTyped(event.target.value)} autocomplete="off" spellcheck=${false} /></label>`}
    <div class="buttons"><button class="main" disabled=${!isConfirmed}>${action}</button><button type="button" onClick=${close}>${t('cancel')}</button></div>
  </form><//>`;
}
