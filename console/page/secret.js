// Hides a value that looks like a secret until the user reveals it. Python decides which values do.
import { html, useState } from './ui.js';
import { t } from './text/text.js';

export const DOTS = '••••••••';

/** Show `masked`, or dots, in place of the children. A revealed secret is hidden again when `name` changes. */
export function Secret({ isSecret, name, masked = null, children = null }) {
  const [revealed, setRevealed] = useState(null);
  if (!isSecret) return children;
  const isRevealed = revealed === name;
  const verb = isRevealed ? 'secret.hide' : 'secret.reveal';
  const toggle = (event) => {
    event.stopPropagation(); // the row around the button may be clickable too
    setRevealed(isRevealed ? null : name);
  };
  return html`${isRevealed ? children : (masked ?? html`<span class="masked">${DOTS}</span>`)}
    <button type="button" class="plain reveal" aria-label=${t(`${verb}-name`, name)} onClick=${toggle}>${t(verb)}</button>`;
}
