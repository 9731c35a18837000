// Settings: which release is in force, who runs it, and how to publish the next one.
import { html, useEffect, useRef, useState } from '../ui.js';
import { address, read } from '../connection.js';
import { useDraft } from '../drafts.js';
import { Plain, Tag, Title, notify, useCurrentInView } from '../parts.js';
import { href } from '../route.js';
import { clock, names, number, t } from '../text/text.js';
import { changesOf } from './settings/draft.js';
import { Band, Trial } from './settings/instances.js';
import { NewApplication, Tools } from './settings/management.js';
import { Review, usePreview } from './settings/review.js';
import { Settings, useRows } from './settings/rows.js';

const MANY = 20;
const MAX_LISTED = 200;

export function Screen({ view, ...tools }) {
  if (!view.apps.length)
    return html`<div class="stage"><${Title} title=${view.title} /><p class="lead">${t('settings.begin')}</p>
      <${NewApplication} view=${view} isFirst ...${tools} /></div>`;
  return html`<${Applications} apps=${view.apps} thing=${view.thing} at=${tools.at}>
    <${NewApplication} view=${view} ...${tools} /><//><${Application} key=${view.thing} view=${view} ...${tools} />`;
}

function stateOf({ release, trial }) {
  if (release === null) return ''; // it did not exist yet
  if (trial) return t('settings.trying', release, trial);
  return release ? t('settings.release', release) : t('settings.no-release-yet');
}

function Applications({ apps, thing, at, children }) {
  const list = useCurrentInView(thing);
  const [text, setText] = useState('');
  const found = apps.filter((each) => each.thing.toLowerCase().includes(text.trim().toLowerCase()));
  const filter = t('settings.filter-applications', apps.length);
  return html`<aside class="side"><h2>${t('settings.applications')}</h2>
    ${
      apps.length > MANY &&
      html`<input type="search" class="narrow-down" placeholder=${filter} aria-label=${filter} value=${text}
      onInput=${(event) => setText(event.target.value)} />`
    }
    <ul class="things" ref=${list}>${found.slice(0, MAX_LISTED).map(
      (each) => html`<li key=${each.thing}>
      <a href=${href('settings', each.thing, at)} aria-current=${each.thing === thing ? 'true' : undefined}>
        <b><${Plain} text=${each.app} />${each.env && html` <span>${t('settings.env', each.env)}</span>`}</b><small>${stateOf(each)}</small>
        <${Band} groups=${each.band.map(([release, count]) => ({ release, count, names: [] }))} thin /></a></li>`,
    )}</ul>
    ${found.length > MAX_LISTED && html`<p class="quiet">${t('settings.listed', MAX_LISTED, found.length)}</p>`}${children}</aside>`;
}

/** Say who could not use the release in force, and why. */
function Trouble({ trouble: [name, instances, count, why] }) {
  const who =
    count > instances.length
      ? t('settings.and-more', instances.join(', '), count - instances.length)
      : names(instances);
  return html`<p class="stuck"><b>${t(name, who, count)}</b> <${Plain} text=${why} /></p>`;
}

const Unreadable = ({ what, why, children }) => html`<div class="stuck"><p><b>${what}</b> ${children}</p>
  <p class="quiet"><${Plain} text=${why} /></p></div>`;

function Application({ view, at, isPast, place, canWrite, options, setOptions, go }) {
  const { thing, release, present } = view;
  const [draft, setDraft] = useDraft('settings', thing);
  const isEditing = draft !== null && !isPast;
  const chosen = isEditing ? 0 : Number(options.release) || 0;
  const shown = isEditing ? draft.base : chosen || release;
  const other = chosen && chosen !== release ? release : 0;
  const { rows, trouble, isOld } = useRows(thing, shown, other, at);
  const { preview, isCurrent } = usePreview(thing, isEditing ? draft : null, present);
  const mayWrite = place.write && view.may_write;
  const heading = useRef();
  const wasEditing = useRef(isEditing);
  useEffect(() => {
    // The button that had the focus is gone
    if (wasEditing.current !== isEditing && document.activeElement === document.body) heading.current.focus();
    wasEditing.current = isEditing;
  }, [isEditing]);

  /** Begin to edit. What somebody has typed before can be had back. */
  const begin = (changes, comment) => {
    setDraft({ base: present, changes, comment });
    if (draft && Object.keys(draft.changes).length) notify(t('settings.replaced'), () => setDraft(draft));
    go('settings', thing, null);
  };
  /** Put the settings of another release into the fields: nothing is published before somebody has seen it. */
  const restore = async () => {
    const url = address('settings', 'rows', thing, null, { release: shown, with: present });
    const found = await read(url).catch(() => ({ trouble: t('lost') }));
    if (found.trouble) notify(found.trouble);
    else begin(changesOf(found.rows), t('settings.back-to', shown));
  };
  const canRestore = mayWrite && !isEditing && (chosen || isPast) && shown && shown !== present && !trouble;
  const canChange = mayWrite && canWrite && !isEditing && !chosen && !view.trouble;
  const title = isEditing ? t('settings.change') : chosen ? t('settings.release-of', chosen) : t('settings');

  return html`<div class="stage settings"><${Title} title=${view.title} />
    <${Band} groups=${view.groups} />
    ${view.trials.map(
      (trial, i) => html`<${Trial} key=${trial.release} trial=${trial} view=${view} canWrite=${mayWrite && canWrite}
      isFirst=${i === 0} />`,
    )}
    ${view.troubles.map((each) => html`<${Trouble} trouble=${each} />`)}
    ${
      view.trouble &&
      html`<${Unreadable} what=${t('settings.no-pointer')} why=${view.trouble}>
      <a href=${href('keys', `settings/${thing}/current`)}>${t('settings.see-key')}</a><//>`
    }
    <div class="columns"><section class="values">
        <div class="bar"><h2 ref=${heading} tabindex="-1">${title}</h2>
          ${chosen > 0 && html`<button onClick=${() => setOptions({ release: '' })}>${t('settings.close')}</button>`}
          ${canRestore && html`<button class="main" onClick=${restore}>${t('settings.restore')}</button>`}
          ${!isEditing && html`<${Tools} view=${view} release=${shown} place=${place} at=${at} canWrite=${mayWrite && canWrite} go=${go} />`}
          ${canChange && html`<button class="main" onClick=${() => begin({}, '')}>${t('settings.change')}</button>`}</div>
        ${
          trouble
            ? html`<${Unreadable} what=${t('settings.unreadable')} why=${trouble} />`
            : html`<${Settings} rows=${rows} isOld=${isOld}
          isEditing=${isEditing} draft=${draft} setDraft=${setDraft} remarks=${preview?.remarks ?? []} isCompared=${other > 0} />`
        }
        ${!view.checked && rows?.length > 0 && html`<p class="quiet">${t('settings.not-checked')}</p>`}</section>
      ${
        isEditing
          ? html`<${Review} view=${view} draft=${draft} setDraft=${setDraft} preview=${preview} isCurrent=${isCurrent} canWrite=${canWrite} />`
          : html`<${Releases} view=${view} chosen=${chosen} choose=${(n) => setOptions({ release: n || '' })} />`
      }</div></div>`;
}

function Releases({ view, chosen, choose }) {
  const tried = new Set(view.trials.map((trial) => trial.release));
  const about = ({ number: n, author, seconds, revision }) => {
    const state = n === view.release ? t('settings.in-force') : tried.has(n) && t('settings.on-trial');
    const when = clock(seconds === null ? { revision } : { time: seconds * 1000 });
    return [author, when, state].filter(Boolean).join(t('settings.comma'));
  };
  const comment = (release) => release.comment || t(release.trouble ? 'settings.unreadable' : 'settings.no-comment');
  const press = (n) => choose(chosen === n || n === view.release ? 0 : n);
  return html`<section class="releases"><h2>${t('settings.releases')}</h2>
    <ol>${view.releases.map(
      (each) => html`<li key=${each.number}>
      <button aria-pressed=${chosen === each.number} onClick=${() => press(each.number)}><${Tag} release=${each.number} />
        <span><b><${Plain} text=${comment(each)} /></b><small><${Plain} text=${about(each)} /></small></span></button></li>`,
    )}</ol>
    ${view.earlier > 0 && html`<p class="quiet">${t('settings.earlier', number(view.earlier))}</p>`}</section>`;
}
