// The dialogs that import and export an environment's settings as a file.
import { html, useState } from '../../ui.js';
import { address, read } from '../../connection.js';
import { Plain } from '../../parts.js';
import { t } from '../../text/text.js';
import { Checkbox, FORMATS, FormDialog, Problem, Select, Warnings, useLiveResult } from './forms.js';
import { PublishDialog, useReview } from './replacing.js';
import { UploadForm, useUpload } from './uploads.js';

const KEEP_URL_MS = 60_000; // Safari reads the URL some time after the click

export function Import({ app, env, close, go }) {
  const thing = `${app}/${env}`;
  const upload = useUpload();
  const [isMerge, setMerge] = useState(false);
  const fields = { thing, mode: isMerge ? 'merge' : 'replace', ...upload.fields };
  const review = useReview('import', upload.isBlank ? null : fields);
  return html`<${PublishDialog} title=${t('manage.import-title', thing)} verb=${t('manage.publish')} review=${review}
      hint=${t('manage.enter-settings')} defaultComment=${t('manage.import-comment', upload.name)} close=${close}
      done=${() => go('settings', thing, null)}>
    <${UploadForm} upload=${upload} invalid=${review.problem?.field} />
    <${Checkbox} label=${t('manage.merge')} checked=${isMerge} onChange=${setMerge} /><//>`;
}

export function Export({ app, env, release, isPast, close }) {
  const thing = `${app}/${env}`;
  const [format, setFormat] = useState('yaml');
  const [withInherited, setInherited] = useState(false);
  const options = { release, format, inherited: withInherited ? '1' : '' };
  const live = useLiveResult((fields) => read(address('settings', 'export', thing, null, fields)), options);
  const file = live.isCurrent ? live.result : null;
  const download = () => {
    if (!file) return;
    save(file);
    close();
  };
  const footer = html`<div class="buttons"><button class="main" disabled=${!file}>${t('manage.download')}</button>
    <button type="button" onClick=${close}>${t('cancel')}</button></div>`;
  return html`<${FormDialog} title=${t('manage.export-title', thing, release)} close=${close} submit=${download} footer=${footer}>
    <div class="manage-form"><${Select} label=${t('manage.format')} value=${format} options=${FORMATS} onChange=${setFormat} />
      ${!isPast && html`<${Checkbox} label=${t('manage.with-inherited')} checked=${withInherited} onChange=${setInherited} />`}</div>
    <div class="manage-status" role="status" aria-busy=${live.isPending || undefined}>
      <${Problem} live=${live} />
      ${live.result ? html`<${Contents} file=${live.result} />` : !live.problem && html`<p class="quiet">${t('manage.loading')}</p>`}</div><//>`;
}

const Contents = ({ file: { name, count, warnings, secrets, secret_count: secretCount } }) =>
  html`<p><b class="mono">${name}</b> <small>${t('manage.setting-count', count)}</small></p>
    ${secretCount > 0 && html`<p class="is-warn"><${Plain} text=${t('manage.has-secrets', secrets, secretCount - secrets.length)} /></p>`}
    <${Warnings} warnings=${warnings} />`;

function save({ name, text }) {
  const link = document.createElement('a');
  // With a text type, browsers would append .txt to names such as app.env.
  link.href = URL.createObjectURL(new Blob([text], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), KEEP_URL_MS);
}
