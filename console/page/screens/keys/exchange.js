// New keys, and folders from files.
import { html, useState } from '../../ui.js';
import { Refused, act } from '../../connection.js';
import { draftOf, keepDraft } from '../../drafts.js';
import { Dialog, Plain, explain, perform } from '../../parts.js';
import { number, size, t } from '../../text/text.js';

const MAX_BYTES = 5 << 20; // as Base64 a request has a third more, and may have 8 MB

/** Ask for a name; the value is written in the same editor as any other. */
export function NewKey({ folder, close, go }) {
  const [name, setName] = useState(folder);
  const isWhole = name !== '' && !name.endsWith('/');
  const [trouble, setTrouble] = useState('');
  const submit = async (event) => {
    event.preventDefault();
    if (!isWhole) return;
    try {
      const found = await act('keys', 'new-name', { folder, typed: name });
      if (found.exists) return setTrouble(t('keys.exists', found.name));
      if (!draftOf('keys', found.name)) keepDraft('keys', found.name, { text: '', before: '', known: 0 });
      close();
      go('keys', found.name);
    } catch (error) {
      setTrouble(error instanceof Refused ? explain(error) : t('lost'));
    }
  };
  return html`<${Dialog} close=${close} class="ask-dialog" aria-labelledby="new-title"><form onSubmit=${submit}>
    <h3 id="new-title">${t('keys.new-title')}</h3>
    <label>${t('keys.name')}<input class="mono" value=${name} onInput=${(event) => setName(event.target.value)} autocomplete="off" spellcheck=${false} /></label>
    <p class=${trouble ? 'is-warn' : 'quiet'} role="status">${trouble || t('keys.name-how')}</p>
    <div class="buttons"><button class="main" disabled=${!isWhole}>${t('keys.write-value')}</button><button type="button" onClick=${close}>${t('cancel')}</button></div>
  </form><//>`;
}

const inBase64 = (file) =>
  new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).replace(/^.*?,/, ''));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(file);
  });

/** Choose a file, see what it would change, and only then write it. */
export function Import({ close }) {
  const [file, setFile] = useState('');
  const [preview, setPreview] = useState(null);
  const [trouble, setTrouble] = useState('');
  const choose = async (event) => {
    const [chosen] = event.target.files;
    setPreview(null);
    setTrouble('');
    if (!chosen) return;
    if (chosen.size > MAX_BYTES) return setTrouble(t('keys.too-large', size(MAX_BYTES)));
    try {
      const content = await inBase64(chosen);
      setPreview(await act('keys', 'import-preview', { file: content }));
      setFile(content);
    } catch (error) {
      setTrouble(error instanceof Refused ? explain(error) : String(error));
    }
  };
  const submit = (event) => {
    event.preventDefault();
    close();
    perform('keys', 'import', { file, known: preview.known });
  };
  const count = preview ? preview.new + preview.changed : 0;
  return html`<${Dialog} close=${close} class="ask-dialog import" aria-labelledby="import-title"><form onSubmit=${submit}>
    <h3 id="import-title">${t('keys.import-title')}</h3>
    <label>${t('keys.file')}<input type="file" accept=".json,application/json" onChange=${choose} /></label>
    <div role="status">${trouble && html`<p class="is-warn">${trouble}</p>`}
      ${preview && html`<p>${t('keys.import-counts', number(preview.new), number(preview.changed), number(preview.same))}</p>`}</div>
    ${
      count > 0 &&
      html`<ul class="will-change" tabindex="0" aria-label=${t('keys.what-changed')}>${preview.rows.map(
        ([key, before, after]) => html`<li key=${key}>
      <span class="mono"><${Plain} text=${key} /></span>${before !== null && html`<del><${Plain} text=${before.replace(/\n/g, ', ')} /></del>`}
      <ins><${Plain} text=${after.replace(/\n/g, ', ')} /></ins></li>`,
      )}</ul>
      ${preview.rows.length < count && html`<p class="quiet">${t('keys.listed', number(preview.rows.length), number(count))}</p>`}`
    }
    <div class="buttons"><button class="main" disabled=${!count}>${count ? t('keys.import-now', count) : t('keys.import-none')}</button>
      <button type="button" onClick=${close}>${t('cancel')}</button></div>
  </form><//>`;
}
