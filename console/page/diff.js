// The lines of a value or of a diff.
import { html } from './ui.js';
import { Plain } from './parts.js';

/** A value's lines, each with its sign if two are compared. */
export const Lines = ({ lines, label }) =>
  html`<pre class="value-text" tabindex="0" aria-label=${label}>${lines.map(
    ([sign, line]) =>
      html`<span class="line ${{ '+': 'new', '-': 'old' }[sign] ?? ''}"><i>${{ '+': '+', '-': '−' }[sign] ?? ''}</i><span><${Plain} text=${line || ' '} /></span></span>`,
  )}</pre>`;
