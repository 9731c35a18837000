// The heading of a key or prefix.
import { html } from '../../ui.js';
import { Plain } from '../../parts.js';
import { t, tell } from '../../text/text.js';

/** Return a name without its prefix. The key that equals the prefix ends with an escaped slash, and stays whole. */
export const nameUnder = (prefix, name) => (name.startsWith(prefix) && name.slice(prefix.length)) || name;

/** A name whose last segment is emphasized. */
export function Name({ name }) {
  const cut = name.replace(/\/$/, '').lastIndexOf('/') + 1;
  return html`<h1 class="key-name"><span><${Plain} text=${name.slice(0, cut)} /></span><${Plain} text=${name.slice(cut)} /></h1>`;
}

export const Heading = ({ view }) => html`<${Name} name=${view.name} /><p class="lead">${tell(view.lead)}</p>`;

/** The view of a revision before a key's creation or before the last compaction. */
export const BeforeHistory = ({ view, setAt }) => html`<${Heading} view=${view} />
  ${view.begins && html`<div class="bar left"><button class="main" onClick=${() => setAt({ revision: view.begins })}>${t('keys.go-to-revision')}</button></div>`}`;
