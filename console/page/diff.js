// The lines of a value or of a diff, with trailing whitespace made visible.
import { html } from './ui.js';
import { Plain } from './parts.js';
import { t } from './text/text.js';

const CLASSES = { '+': 'new', '-': 'old' };
const SIGNS = { '+': '+', '-': '−' };
const WHITESPACE = { ' ': 'spaces', '\t': 'tabs', '\r': 'returns' };

/** `lines` are `[sign, text]` pairs, where the sign is '+', '-' or ' '. */
export const Lines = ({ lines, label }) =>
  html`<pre class="value-text" tabindex="0" aria-label=${label}>${lines.map(
    ([sign, text]) =>
      html`<span class="line ${CLASSES[sign] ?? ''}"><i>${SIGNS[sign] ?? ''}</i><span>${content(text, sign in SIGNS)}</span></span>`,
  )}</pre>`;

function content(text, isChanged) {
  if (!text) return isChanged ? marker('newline', '') : ' ';
  // Whitespace at the end of a changed JSON string is as easy to miss as at the end of a line.
  const quote = isChanged && /[^:\s][ \t]+"$/.test(text.slice(-200)) ? '"' : '';
  const end = text.length - quote.length;
  let start = end;
  while (start > 0 && text[start - 1] in WHITESPACE) start -= 1;
  const runs = text.slice(start, end).match(/ +|\t+|\r+/g) ?? [];
  return html`<${Plain} text=${text.slice(0, start)} />${runs.map((run) => marker(WHITESPACE[run[0]], run))}${quote}`;
}

/** The stylesheet draws the marker, so copying a line yields its real characters. */
function marker(kind, run) {
  const label = t(`diff.${kind}`, run.length);
  return html`<span class="whitespace is-${kind}" role="img" aria-label=${label} title=${label}>${run}</span>`;
}
