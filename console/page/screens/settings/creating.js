// The dialog that creates an application, or adds an environment to one.
import { html, useState } from '../../ui.js';
import { address, read } from '../../connection.js';
import { t } from '../../text/text.js';
import { TextField, useLiveResult } from './forms.js';
import { PublishDialog, useReview } from './replacing.js';
import { UploadForm, useUpload } from './uploads.js';

/** With `app`, add an environment to that application. */
export function Create({ app = '', close, go }) {
  const [typedApp, setApp] = useState(app);
  const [typedEnv, setEnv] = useState(app ? '' : 'default');
  const layer = { app: app || typedApp.trim(), env: typedEnv.trim() };
  const upload = useUpload();
  const kind = app ? 'environment' : 'application';
  const review = useReview('create', layer.app && layer.env ? { kind, ...layer, ...upload.fields } : null);
  const invalid = review.problem?.field;
  const defaults = useLiveResult((fields) => read(address('settings', 'defaults', fields.app)), { app: layer.app });
  const canUseDefaults = upload.isBlank && defaults.isCurrent && Boolean(defaults.result?.text);
  return html`<${PublishDialog} title=${app ? t('manage.add-env-title', app) : t('manage.new-app')}
      verb=${t(app ? 'manage.add-env' : 'manage.create')} review=${review} hint=${t('manage.enter-names')}
      defaultComment=${t('manage.create-comment')} close=${close} done=${() => go('settings', `${layer.app}/${layer.env}`, null)}>
    <div class="manage-row">
      ${!app && html`<${TextField} label=${t('manage.app')} value=${typedApp} onInput=${setApp} isInvalid=${invalid === 'app'} />`}
      <${TextField} label=${t('manage.env')} value=${typedEnv} onInput=${setEnv} isInvalid=${invalid === 'env'} /></div>
    <p class="quiet">${t(layer.env === 'default' ? 'manage.about-default' : 'manage.about-env')}</p>
    <${UploadForm} upload=${upload} invalid=${invalid}>
      ${canUseDefaults && html`<button type="button" onClick=${() => upload.setText(defaults.result.text)}>${t('manage.use-defaults')}</button>`}
    <//><//>`;
}
