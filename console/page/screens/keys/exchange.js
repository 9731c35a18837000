// Exporting a prefix to a file, and importing such a file.
import { html, useState } from '../../ui.js';
import { address, act, read } from '../../connection.js';
import { Plain, explain, notifyError } from '../../parts.js';
import { size, t } from '../../text/text.js';
import { reviewOf, run } from './actions.js';
import { FormDialog, Option } from './form.js';
import { isRisky } from './review.js';
import { Summary } from './summary.js';

const MAX_BYTES = 5 << 20; // Base64 adds a third, and a request may have 8 MB.

const download = (url) => Object.assign(document.createElement('a'), { href: url, download: '' }).click();

/** A download link that first asks about leased keys, if there may be any. */
export function Export({ prefix, at }) {
  const [summary, setSummary] = useState(null);
  const [isChecking, setChecking] = useState(false);
  const [withLeased, setWithLeased] = useState(true);
  const url = (options) => address('keys', 'export', prefix, at, options);
  const check = async (event) => {
    event.preventDefault();
    if (isChecking) return;
    setChecking(true);
    try {
      const found = await read(address('keys', 'export-summary', prefix, at));
      if (found.leased || found.checked < found.count) setSummary(found);
      else download(url({ leased: 1 })); // A key may have been leased since the check.
    } catch (error) {
      notifyError(error);
    }
    setChecking(false);
  };
  const close = () => setSummary(null);
  const submit = () => {
    close();
    download(url(withLeased ? { leased: 1 } : {}));
  };
  return html`<a class="button" href=${url({ leased: 1 })} download aria-busy=${isChecking} onClick=${check}>${t('keys.export')}</a>
    ${
      summary &&
      html`<${FormDialog} title=${t('keys.export-title')} action=${t('keys.export')} isReady close=${close} submit=${submit}>
      <p><b>${t('keys.export-leased', summary.leased, summary.checked, summary.count)}</b> ${t('keys.export-hint')}</p>
      <${Option} checked=${withLeased} onChange=${setWithLeased}>${t('keys.include-leased')}<//><//>`
    }`;
}

const toBase64 = (file) =>
  new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).replace(/^.*?,/, ''));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(file);
  });

/** Choose a file and preview its changes before importing it. */
export function Import({ place, close }) {
  const [preview, setPreview] = useState(null);
  const [problem, setProblem] = useState('');
  const choose = async (event) => {
    const [chosen] = event.target.files;
    setPreview(null);
    setProblem('');
    if (!chosen) return;
    if (chosen.size > MAX_BYTES) return setProblem(t('keys.too-large', size(MAX_BYTES)));
    try {
      const file = await toBase64(chosen);
      const changes = await act('keys', 'import-preview', { file });
      const fields = { file, known: changes.known };
      setPreview({ ...changes, fields, review: await reviewOf('import', fields) });
    } catch (error) {
      setProblem(explain(error));
    }
  };
  const submit = () => {
    close();
    run(place, 'import', preview.fields, preview.review);
  };
  const count = preview ? preview.new + preview.changed : 0;
  const needsChoices = preview && isRisky(preview.review);
  return html`<${FormDialog} title=${t('keys.import-title')} action=${needsChoices ? t('keys.continue') : t('keys.action.import', count)} isReady=${count > 0} isWide close=${close} submit=${submit}>
    <label>${t('keys.file')}<input type="file" accept=".json,application/json" onChange=${choose} /></label>
    <div role="status">${problem && html`<p class="is-warn">${problem}</p>`}
      ${preview && html`<p>${t('keys.import-counts', preview.new, preview.changed, preview.same)}</p>`}
      ${needsChoices && html`<p class="is-warn">${t('keys.import-risky')}</p>`}
      ${preview?.leased_omitted > 0 && html`<p class="is-warn">${t('keys.import-omitted', preview.leased_omitted)}</p>`}</div>
    ${count > 0 && html`<${Changes} rows=${preview.rows} count=${count} />`}
  <//>`;
}

const Changes = ({ rows, count }) => html`<ul class="will-change" tabindex="0" aria-label=${t('keys.diff')}>${rows.map(
  ([key, before, after]) => html`<li key=${key}><span class="mono"><${Plain} text=${key} /></span>
    ${before !== null && html`<del><${Summary} text=${before} /></del>`}<ins><${Summary} text=${after} /></ins></li>`,
)}</ul>
  ${rows.length < count && html`<p class="quiet">${t('keys.listed', rows.length, count)}</p>`}`;
