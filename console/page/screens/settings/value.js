// Read-only values, changes and messages, with their secrets masked.
import { html, useState } from '../../ui.js';
import { Plain } from '../../parts.js';
import { DOTS, Secret } from '../../secret.js';
import { t } from '../../text/text.js';

const MAX_COLLAPSED_LENGTH = 400;

/** Return whether a value is a `secret://` reference, which names a secret but does not contain it. */
export const isReference = (value) => value.kind === 'text' && /^secret:\/\/\S*$/.test(value.text);

/** Return whether a value of a secret setting has any content to hide. */
const isMaskable = (value) => Boolean(value?.text) && value.kind !== 'switch' && !isReference(value);

/** Return whether two values could look the same unless text is quoted, as 5 and "5" or "a" and "a " do. */
export const needQuotes = (one, other) =>
  Boolean(one && other) &&
  (one.kind !== other.kind ||
    (one.text !== other.text && [one, other].some(({ text }) => /^\s|\s$|\s\s|\t/.test(text))));

export const Dots = () => html`<span class="masked">${DOTS}</span>`;

/** A value, or "not set" for null. */
function Text({ value, unit, isMasked, isQuoted }) {
  const [isExpanded, setExpanded] = useState(false);
  if (!value) return html`<i>${t('settings.not-set')}</i>`;
  if (isMasked && isMaskable(value)) return html`<${Dots} />`;
  const { kind } = value;
  const hasQuotes = isQuoted && kind === 'text';
  const text = hasQuotes ? `"${value.text}"` : value.text;
  if (kind === 'none') return html`<i>null</i>`;
  if (kind === 'switch') return t(text ? 'settings.yes' : 'settings.no');
  if (!text) return html`<i>${t('settings.empty')}</i>`;
  const isCode = hasQuotes || kind === 'json' || isReference(value);
  const isCut = text.length > MAX_COLLAPSED_LENGTH && !isExpanded;
  return html`<span class="setting-text ${isCode ? 'mono' : ''}"><${Plain} text=${isCut ? text.slice(0, MAX_COLLAPSED_LENGTH) : text} /></span>${unit && ` ${unit}`}
    ${isCut && html`… <button class="plain" onClick=${() => setExpanded(true)}>${t('settings.show-all', text.length)}</button>`}`;
}

/** A value. With `isSecret`, it is masked and has a button that reveals the setting called `name`. */
export function Value({ value, unit, isSecret = false, isQuoted = false, name = '' }) {
  return html`<${Secret} isSecret=${isSecret && isMaskable(value)} name=${name} masked=${html`<${Dots} />`}>
    <${Text} value=${value} unit=${unit} isQuoted=${isQuoted} /><//>`;
}

/** An old and a new value. One button reveals both. */
export function BeforeAndAfter({ change: { path, label, unit, before, after, secret } }) {
  const isQuoted = needQuotes(before, after);
  const both = (isMasked) =>
    html`<del><${Text} value=${before} unit=${unit} isMasked=${isMasked} isQuoted=${isQuoted} /></del> <ins><${Text} value=${after} unit=${unit} isMasked=${isMasked} isQuoted=${isQuoted} /></ins>`;
  return html`<${Secret} isSecret=${secret && [before, after].some(isMaskable)} name=${label || path} masked=${both(true)}>${both(false)}<//>`;
}

export const Name = ({ change: { path, label } }) =>
  label ? html`<b>${label}</b>` : html`<b class="mono"><${Plain} text=${path} /></b>`;

/** A changed setting as a list item. */
export const Change = ({ change, children }) =>
  html`<li><${Name} change=${change} /><br /><${BeforeAndAfter} change=${change} />${children}</li>`;

/** A changed setting within a paragraph. */
export const InlineChange = ({ change }) =>
  html`<span class="inline-change"><${Name} change=${change} /> <${BeforeAndAfter} change=${change} /></span> `;

/** Return the masked form of a comment or error from the view's `masked`, or null if it contains no secret. */
export const maskedForm = (text, masked) => (Object.hasOwn(masked, text) ? masked[text] : null);

/** A message that may quote a secret. */
export function Message({ text, masked, name }) {
  const form = maskedForm(text, masked);
  return html`<${Secret} isSecret=${form !== null} name=${name} masked=${html`<${Plain} text=${form ?? ''} />`}>
    <${Plain} text=${text} /><//>`;
}
