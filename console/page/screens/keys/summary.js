// A value's summary on a single line, for lists.
import { html } from '../../ui.js';
import { Plain } from '../../parts.js';

/** Join the lines with commas, except where punctuation already separates them. */
export function Summary({ text }) {
  const line = text
    .trim()
    .replace(/([,:[{]?)\s*\n\s*(?=([\]}]?))/g, (_, end, next) => (end || next ? `${end} ` : ', '));
  return html`<${Plain} text=${line} />`;
}
