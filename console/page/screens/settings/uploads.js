// The form in which the user types settings or chooses a file, and says how to read them.
import { html, useLayoutEffect, useRef, useState } from '../../ui.js';
import { CodeEditor, useSyntaxProblem } from '../../editor/editor.js';
import { Plain } from '../../parts.js';
import { size, t } from '../../text/text.js';
import { FORMATS, Select, TextField } from './forms.js';

const MAX_BYTES = 4_000_000; // MAX_FILE_BYTES in Python
const ENCODINGS = [
  ['gb18030', 'GBK / GB18030'],
  ['big5', 'Big5'],
  ['shift_jis', 'Shift JIS'],
  ['euc-kr', 'EUC-KR'],
  ['cp1252', 'Windows-1252 / Latin-1'],
  ['cp1251', 'Windows-1251'],
];
const OPTIONS = ['encoding', 'profile', 'dotted_names', 'placeholders'];
const READABLE = [...FORMATS, ['jsonc', 'JSONC'], ['ini', 'INI']];
const DEFAULTS = { name: '', file: '', format: 'yaml', encoding: '', profile: '', dotted_names: '', placeholders: '' };

/** The state of an `UploadForm`. `fields` is what the server needs to parse it. */
export function useUpload() {
  const [state, setState] = useState({ ...DEFAULTS, text: '' });
  return {
    ...state,
    fields: { ...state, text: state.name ? '' : state.text },
    isBlank: !state.name && !state.text.trim(),
    update: (changes) => setState((before) => ({ ...before, ...changes })),
    setText: (text) => setState({ ...DEFAULTS, text }),
  };
}

/** Files are sent as bytes, so that the server detects their encoding as the CLI does. */
const toBase64 = (file) =>
  new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).replace(/^[^,]*,?/, ''));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(file);
  });

/** `invalid` is the field that the server rejected, if any. The children are extra buttons. */
export function UploadForm({ upload, invalid, children = null }) {
  const { name, text, format, update } = upload;
  const picker = useRef();
  const [failure, setFailure] = useState('');
  const choose = async () => {
    const [file] = picker.current.files;
    if (!file) return;
    try {
      if (file.size > MAX_BYTES) return setFailure(t('manage.too-large', file.name, size(file.size)));
      update({ ...DEFAULTS, name: file.name, file: await toBase64(file), format: '' });
      setFailure('');
    } catch (error) {
      setFailure(t('manage.file-unreadable', file.name, error.message));
    } finally {
      if (picker.current) picker.current.value = ''; // so that a corrected file can be chosen again
    }
  };
  const formats = name ? [['', t('manage.format-from-name')], ...READABLE] : READABLE;
  return html`<div class="manage-row">
      <${Select} label=${t('manage.format')} value=${format} options=${formats} isInvalid=${invalid === 'format'}
        onChange=${(chosen) => update({ format: chosen })} />
      <button type="button" onClick=${() => picker.current.click()}>${t('manage.choose-file')}</button>${children}
      <input type="file" hidden ref=${picker} onChange=${choose} /></div>
    ${failure && html`<p class="is-bad" role="alert"><${Plain} text=${failure} /></p>`}
    ${
      name
        ? html`<p class="manage-file"><b class="mono"><${Plain} text=${name} /></b>
          <button type="button" class="plain" onClick=${() => upload.setText(text)}>${t('manage.remove-file')}</button></p>`
        : html`<${Editor} upload=${upload} isInvalid=${invalid === 'content'} />`
    }
    <${Options} upload=${upload} invalid=${invalid} />`;
}

function Editor({ upload: { text, format, update }, isInvalid }) {
  const language = ['yaml', 'json'].includes(format) ? format : 'text';
  // The preview already parses the text. A second request is only needed to locate an error.
  const { problem } = useSyntaxProblem(text, isInvalid ? language : 'text');
  return html`<${CodeEditor} value=${text} onInput=${(typed) => update({ text: typed })} language=${language}
    label=${t('manage.content')} problem=${problem} />`;
}

/** The options that few files need. They unfold when the server asks for one. */
function Options({ upload, invalid }) {
  const details = useRef();
  useLayoutEffect(() => {
    if (OPTIONS.includes(invalid)) details.current.open = true;
  }, [invalid]);
  const field = (name) => ({ label: t(`manage.option.${name}`), value: upload[name], isInvalid: invalid === name });
  const dots = ['', 'nest', 'keep'].map((each) => [each, t(`manage.dots.${each || 'auto'}`)]);
  const placeholders = ['', 'keep'].map((each) => [each, t(`manage.placeholders.${each || 'reject'}`)]);
  return html`<details ref=${details}><summary>${t('manage.options')}</summary><div class="manage-row">
    <${TextField} ...${field('profile')} onInput=${(profile) => upload.update({ profile })} />
    <${Select} ...${field('dotted_names')} options=${dots} onChange=${(chosen) => upload.update({ dotted_names: chosen })} />
    <${Select} ...${field('placeholders')} options=${placeholders} onChange=${(chosen) => upload.update({ placeholders: chosen })} />
    ${
      upload.name &&
      html`<${Select} ...${field('encoding')} options=${[['', 'UTF-8 / UTF-16'], ...ENCODINGS]}
        onChange=${(encoding) => upload.update({ encoding })} />`
    }</div></details>`;
}
