// One key: its value or diff, its TTL, the recipe that owns it, and its actions.
import { html, useEffect, useRef, useState } from '../../ui.js';
import { address } from '../../connection.js';
import { Lines } from '../../diff.js';
import { useDraft } from '../../drafts.js';
import { useTimesLeft } from '../../leases.js';
import { href } from '../../route.js';
import { Secret } from '../../secret.js';
import { latestRevision } from '../../time/clock.js';
import { clock, size, t } from '../../text/text.js';
import { run } from './actions.js';
import { CopyButtons } from './copy.js';
import { Editor, draftFor } from './editor.js';
import { BeforeHistory, Heading, Name } from './heading.js';
import { SetTtl } from './set_ttl.js';
import { Ttl } from './ttl.js';

/** The screens that manage the keys of a recipe. */
const OWNER_SCREENS = {
  release: 'settings',
  pointer: 'settings',
  report: 'settings',
  registration: 'services',
  claim: 'locks',
  orphan: 'locks',
};

export function Key({ view, ...tools }) {
  const { setAt, isPast, canWrite, place } = tools;
  const { name, may, value, owner } = view;
  const [draft, setDraft] = useDraft('keys', name);
  const editButton = useRef();
  const wasEditing = useRef(false);
  useEffect(() => {
    if (wasEditing.current && !draft) editButton.current?.focus();
    wasEditing.current = !!draft;
  }, [!draft]);
  const ownerNote = owner && html`<${OwnerNote} owner=${owner} isDeleted=${!value} />`;
  if (draft && !isPast)
    return html`<${Name} name=${name} />${ownerNote}<${Editor} view=${view} draft=${draft} setDraft=${setDraft} canWrite=${canWrite} place=${place} />`;

  const editLabel = !may.includes('edit') ? 'keys.create' : view.masked ? 'keys.reveal-edit' : 'edit';
  const edit =
    canWrite &&
    (may.includes('edit') || may.includes('create')) &&
    html`<button ref=${editButton} onClick=${() => setDraft(draftFor(view))}>${t(editLabel)}</button>`;
  if (!view.revision) return html`<${BeforeHistory} view=${view} setAt=${setAt} /><div class="bar left">${edit}</div>`;
  return html`<${Heading} view=${view} />
    ${view.lease && html`<${Lease} lease=${view.lease} isPast=${isPast} />`}
    ${ownerNote}
    <${Value} view=${view} ...${tools} />
    <${Actions} view=${view} ...${tools}>${edit}<//>`;
}

function Lease({ lease, isPast }) {
  const time = useTimesLeft('keys', !isPast)(lease);
  return html`<p class="key-lease" data-lease=${lease}>
    ${!isPast && time && html`<b><${Ttl} time=${time} /></b>`}
    <span>${t('keys.lease')} <span class="mono">${lease}</span></span></p>`;
}

function OwnerNote({ owner: { kind, layer }, isDeleted }) {
  const screen = OWNER_SCREENS[kind];
  const hasLink = screen === 'settings' ? layer : screen;
  const isEnded = isDeleted && ['claim', 'job-claim'].includes(kind);
  return html`<p class="key-owner"><b>${t('keys.owner', kind)}</b> ${t(isEnded ? 'keys.claim-ended' : `keys.advice.${kind}`)}
    ${' '}${hasLink && html`<a href=${href(screen, layer)}>${t('keys.open-screen', t(screen))}</a>`}</p>`;
}

const unchanged = (text) => text.split(/\r?\n/).map((line) => [' ', line]);

/** The value, or its diff against another version. */
function Value({ view, options, setOptions, isPast }) {
  const { name, value, revision } = view;
  const mode = options.with ?? '';
  const pinned = /^\d+$/.test(mode) ? { revision: Number(mode) } : null;
  const choice = (id, label, isDisabled = false) =>
    html`<button role="radio" aria-checked=${mode === id} disabled=${isDisabled} onClick=${() => setOptions({ with: id })}>${label}</button>`;
  const isDiff = mode && view.lines;
  const lines = isDiff ? view.lines : value && unchanged(value.text);
  const masked = isDiff ? view.masked_lines : view.masked && unchanged(view.masked);
  const show = (rows) => html`<${Lines} lines=${rows} label=${t('keys.value')} />`;
  const note = value && downloadNote(name, value);
  return html`<div class="bar wrap"><div class="choice" role="radiogroup" aria-label=${t('keys.show')}>
        ${choice('', t('keys.value'))}${choice('before', t('keys.diff'), !view.compare.before)}${isPast && choice('now', t('keys.diff-now'), !view.compare.now)}
        ${pinned && choice(mode, t('keys.diff-with', clock(pinned)))}</div>
      <button onClick=${() => setOptions({ with: pinned ? '' : String(revision) })}>${t(pinned ? 'keys.stop-comparing' : 'keys.compare')}</button></div>
    ${pinned?.revision === revision && html`<p class="ask">${t('keys.compare-hint')}</p>`}
    ${
      lines
        ? html`<div class="key-value"><${Secret} isSecret=${!!masked} name=${name} masked=${masked && show(masked)}>${show(lines)}<//></div>`
        : html`<p class="value-text quiet">${t('keys.no-value')}</p>`
    }
    ${note && html`<p class="quiet">${note} <a href=${address('keys', 'value', name, { revision })} download>${t('keys.download')}</a></p>`}`;
}

/** Return the reason to offer a value as a download, or an empty string. */
function downloadNote(name, value) {
  if (value.form === 'kubernetes') return t('keys.kubernetes', name);
  if (value.is_cut) return t('keys.truncated', size(value.size));
  return value.form === 'binary' ? t('keys.binary', size(value.size)) : '';
}

function Actions({ view, options, setAt, go, isPast, canWrite, place, children }) {
  const { name, may, revision } = view;
  // The dialog keeps the version that the user saw, so that a concurrent change causes a conflict.
  const [ttlTarget, setTtlTarget] = useState(null);
  const can = (action) => canWrite && may.includes(action);
  const restore = async (at, known) => {
    if (await run(place, 'restore', { names: [name], at, known })) setAt(null);
  };
  // The second click of a double click would undo the undo.
  const undo = (event) => event.detail < 2 && restore(revision - 1, revision);
  return html`<div class="bar left wrap">
      ${isPast && place.write && may.includes('restore') && html`<button class="main" onClick=${() => restore(revision, latestRevision())}>${t('keys.restore-value')}</button>`}
      ${children}
      ${can('undo') && html`<button class=${options.with === 'before' ? 'main' : ''} onClick=${undo}>${t('keys.undo')}</button>`}
      ${can('set-ttl') && html`<button onClick=${() => setTtlTarget(view)}>${t(view.lease ? 'keys.change-ttl' : 'keys.set-ttl')}</button>`}
      ${can('duplicate') && html`<${CopyButtons} name=${name} place=${place} go=${go} />`}
      ${can('delete') && html`<button class="apart" onClick=${() => run(place, 'delete', { name, known: revision })}>${t('keys.delete')}</button>`}
    </div>
    ${ttlTarget && html`<${SetTtl} view=${ttlTarget} place=${place} close=${() => setTtlTarget(null)} />`}`;
}
