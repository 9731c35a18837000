// The Settings screen: the active release, the instances that run it, and publishing.
import { html, useEffect, useRef } from '../ui.js';
import { address, read } from '../connection.js';
import { useDraft } from '../drafts.js';
import { Plain, Title, notify, notifyError } from '../parts.js';
import { href } from '../route.js';
import { names, t } from '../text/text.js';
import { Applications } from './settings/applications.js';
import { ReleaseBar } from './settings/bar.js';
import { Canaries } from './settings/canary.js';
import { changesOf } from './settings/draft.js';
import { Instances } from './settings/instances.js';
import { NewApplication, Tools } from './settings/management.js';
import { Releases, republishVerb } from './settings/releases.js';
import { Review, usePreview } from './settings/review.js';
import { Settings, useRows } from './settings/rows.js';
import { Message } from './settings/value.js';

export function Screen({ view, ...tools }) {
  if (!view.apps.length)
    return html`<div class="stage"><${Title} title=${view.title} /><p class="lead">${t('settings.empty-help')}</p>
      <${NewApplication} view=${view} isFirst ...${tools} /></div>`;
  return html`<${Applications} apps=${view.apps} isTruncated=${view.is_truncated} thing=${view.thing} at=${tools.at}>
    <${NewApplication} view=${view} ...${tools} /><//><${Application} key=${view.thing} view=${view} ...${tools} />`;
}

/** The instances that have an error or use a fallback. */
function Problem({ problem: [name, instances, count, error], masked }) {
  const who =
    count > instances.length
      ? t('settings.and-more', instances.join(', '), count - instances.length)
      : names(instances);
  return html`<p class="stuck"><b><${Plain} text=${t(name, who, count)} /></b>${' '}
    <${Message} text=${error} masked=${masked} name=${t('settings.error-of', who)} /></p>`;
}

const Unreadable = ({ title, error, children }) => html`<div class="stuck"><p><b>${title}</b> ${children}</p>
  <p class="quiet"><${Plain} text=${error} /></p></div>`;

/** The warning for an environment without a release, whose name may be a misspelling of another. */
function UnknownEnvironment({ view: { thing, apps, release, present, trials, trouble } }) {
  const [app, env] = thing.split('/');
  if (release || present || trials.length || trouble || env === 'default') return null;
  const others = apps.filter((each) => each.app === app && each.release).map((each) => each.thing.split('/')[1]);
  if (others.every((each) => each === 'default')) return null;
  return html`<p class="stuck"><${Plain} text=${t('settings.unknown-env', env, names(others))} /></p>`;
}

/** The state of the rollout: the release bar, the canaries, and any problems. */
const Rollout = ({ view, canWrite, showInstances }) => html`
  <${UnknownEnvironment} view=${view} />
  <${ReleaseBar} groups=${view.groups} select=${showInstances} />
  <${Canaries} key=${`${view.thing} ${canWrite}`} view=${view} canWrite=${canWrite} />
  ${view.troubles.map((each) => html`<${Problem} key=${each[0] + each[3]} problem=${each} masked=${view.masked} />`)}
  ${
    view.trouble &&
    html`<${Unreadable} title=${t('settings.pointer-unreadable')} error=${view.trouble}>
    <a href=${href('keys', `settings/${view.thing}/current`)}>${t('settings.pointer-history')}</a><//>`
  }`;

/** Return a ref for the element that takes the focus when editing starts or ends, which removes the focused button. */
function useFocusFallback(isEditing) {
  const element = useRef();
  const wasEditing = useRef(isEditing);
  useEffect(() => {
    if (wasEditing.current !== isEditing && document.activeElement === document.body) element.current.focus();
    wasEditing.current = isEditing;
  }, [isEditing]);
  return element;
}

function Application({ view, at, isPast, place, canWrite, options, setOptions, go }) {
  const { thing, release, present } = view;
  const [draft, setDraft] = useDraft('settings', thing);
  const isEditing = draft !== null && !isPast;
  const selected = isEditing ? 0 : Number(options.release) || 0;
  const shown = isEditing ? draft.base : selected || release;
  const compared = selected && selected !== release ? release : 0;
  const { rows, trouble, isStale } = useRows(thing, shown, compared, at);
  const { preview, isCurrent } = usePreview(thing, isEditing ? draft : null, present);
  const mayWrite = place.write && view.may_write;
  const heading = useFocusFallback(isEditing);

  /** Start a draft. If it replaces unpublished changes, the user can undo that. */
  const startDraft = (fields) => {
    setDraft({ base: present, canaries: isPast ? [] : view.trials.map((each) => each.release), ...fields });
    if (draft && Object.keys(draft.changes).length) notify(t('settings.draft-replaced'), () => setDraft(draft));
    go('settings', thing, null);
  };
  /** Load another release into a draft, so that the user reviews the rollback before it is published. */
  const republish = async (number) => {
    const url = address('settings', 'rows', thing, null, { release: number, with: present });
    const found = await read(url).catch(notifyError);
    if (!found) return;
    if (found.trouble) {
      notify(found.trouble);
      return;
    }
    const changes = changesOf(found.rows);
    const rollback = number < present ? { to: number, changes } : null;
    startDraft({ changes, rollback, comment: t(`${republishVerb(number, present)}-to`, number) });
  };
  const showInstances = (selection) => setOptions({ instances: String(selection), filter: '' });
  const canRepublish = mayWrite && !isEditing && (selected || isPast) && shown > 0 && shown !== present && !trouble;
  const canEdit = mayWrite && canWrite && !isEditing && !selected && !view.trouble;
  const title = isEditing
    ? t('settings.editing', ...thing.split('/'))
    : selected
      ? t('settings.compared', selected, compared)
      : t('settings');

  return html`<div class="stage settings"><${Title} title=${view.title} />
    <${Rollout} view=${view} canWrite=${mayWrite && canWrite} showInstances=${showInstances} />
    <div class="columns"><section class="values">
        <div class="bar wrap"><h2 ref=${heading} tabindex="-1"><${Plain} text=${title} /></h2>
          ${selected > 0 && html`<button onClick=${() => setOptions({ release: '' })}>${t('settings.close')}</button>`}
          ${!isEditing && html`<${Tools} view=${view} release=${shown} place=${place} at=${at} canWrite=${mayWrite && canWrite} go=${go} />`}
          ${canRepublish && html`<button class="main" onClick=${() => republish(shown)}>${t(republishVerb(shown, present))}</button>`}
          ${canEdit && html`<button class="main" onClick=${() => startDraft({ changes: {}, comment: '' })}>${t('settings.edit')}</button>`}</div>
        ${
          trouble
            ? html`<${Unreadable} title=${t('settings.unreadable')} error=${trouble} />`
            : html`<${Settings} rows=${rows} isStale=${isStale} draft=${isEditing ? draft : null} setDraft=${setDraft}
          preview=${preview} isCompared=${compared > 0} highlighted=${options.setting} />`
        }
        ${!view.checked && rows?.length > 0 && html`<p class="quiet">${t('settings.no-model')}</p>`}</section>
      ${
        isEditing
          ? html`<${Review} view=${view} draft=${draft} setDraft=${setDraft} preview=${preview} isCurrent=${isCurrent} canWrite=${canWrite} />`
          : html`<${Releases} view=${view} selected=${selected} select=${(n) => setOptions({ release: n || '' })}
          showInstances=${showInstances} republish=${mayWrite && republish} />`
      }</div>
    ${options.instances && html`<${Instances} view=${view} isPast=${isPast} options=${options} setOptions=${setOptions} />`}</div>`;
}
