// Keys, with a time machine: what is there, what was there, and how to get it back.
import { html, useEffect, useRef, useState } from '../ui.js';
import { address } from '../connection.js';
import { useDraft } from '../drafts.js';
import { Lines } from '../diff.js';
import { Deletion, Plain, Title, perform } from '../parts.js';
import { href } from '../route.js';
import { latestRevision } from '../time/clock.js';
import { clock, number, size, t, tell } from '../text/text.js';
import { Editor } from './keys/editor.js';
import { Import, NewKey } from './keys/exchange.js';
import { Tree } from './keys/tree.js';

export function Screen({ view, ...tools }) {
  const { thing, at, go } = tools;
  const stage = useRef();
  // On a narrow screen the tree disappears with the focus in it
  useEffect(() => {
    if (thing && document.activeElement === document.body) stage.current.focus();
  }, [thing]);
  const Shown = { all: Everything, folder: Folder, key: Key, begins: Begins }[view.kind];
  return html`<${Tree} thing=${thing} at=${at} count=${view.kind === 'all' ? view.count : undefined} go=${go} enter=${() => stage.current.focus()} />
    <div class="stage key-stage" ref=${stage} tabindex="-1">${thing && html`<button class="up-link" onClick=${() => go('keys', '')}>← ${t('keys.back')}</button>`}
      <${Shown} key=${view.name} view=${view} ...${tools} /></div>`;
}

function Everything({ view, ...tools }) {
  return html`<${Title} title=${view.title} /><p class="lead">${t('keys.pull')}</p>
    <div class="bar left"><${Exchange} folder="" count=${view.count} may=${view.may} ...${tools} /></div>`;
}

function Name({ name }) {
  const cut = name.replace(/\/$/, '').lastIndexOf('/') + 1;
  return html`<h1 class="key-name"><span><${Plain} text=${name.slice(0, cut)} /></span><${Plain} text=${name.slice(cut)} /></h1>`;
}

/** What was before the history, or before a key, and the way to where it begins. */
const Begins = ({ view, setAt }) => html`<${Name} name=${view.name} /><p class="lead">${tell(view.lead)}</p>
  ${view.begins && html`<div class="bar left"><button class="main" onClick=${() => setAt({ revision: view.begins })}>${t('keys.go-there')}</button></div>`}`;

/** New keys, and a folder as a file. */
function Exchange({ folder, count, may, at, go, canWrite }) {
  const [asked, ask] = useState('');
  const close = () => ask('');
  return html`${
    canWrite &&
    may.includes('write') &&
    html`<button onClick=${() => ask('new')}>${t('keys.new')}</button>
      <button onClick=${() => ask('import')}>${t('keys.import')}</button>`
  }
    ${count > 0 && html`<a class="button" href=${address('keys', 'export', folder, at)} download>${t('keys.export')}</a>`}
    ${asked === 'new' && html`<${NewKey} folder=${folder} close=${close} go=${go} />`}
    ${asked === 'import' && html`<${Import} close=${close} />`}`;
}

function Folder({ view, ...tools }) {
  const { at, isPast, canWrite, setAt, place } = tools;
  const [isAsking, ask] = useState(false);
  const { name, count, missing, back, before, lost = [], may } = view;
  const isGone = lost.length > 0 && !count;
  const list = isGone ? lost : view.keys;
  const bringBack = async () => {
    if (await perform('keys', 'bring-back', { folder: name, ...back })) setAt(null);
  };
  const remove = (word) => perform('keys', 'delete', { folder: name, known: latestRevision(), word });
  return html`<${Name} name=${name} /><p class="lead">${tell(view.lead)}</p>
    ${
      missing > 0 &&
      html`<div class="bar left">
      ${place.write && may.includes('write') && html`<button class="main" onClick=${bringBack}>${t('keys.bring-back', missing)}</button>`}
      ${!isPast && html`<button onClick=${() => setAt({ revision: before })}>${t('keys.look-before')}</button>`}</div>`
    }
    ${
      isAsking &&
      html`<${Deletion} names=${view.keys.map(([key]) => key)} count=${count} word=${place.production ? place.name : ''}
      close=${() => ask(false)} yes=${remove} />`
    }
    <div class="bar wrap"><h2>${t(isGone ? 'keys.will-be' : 'keys')}</h2><${Exchange} folder=${name} count=${count} may=${may} ...${tools} />
      ${canWrite && may.includes('write') && count > 0 && html`<button onClick=${() => ask(true)}>${t('keys.delete-all', count)}</button>`}</div>
    <ul class="contents">${list.map(
      ([key, value]) => html`<li key=${key}><a href=${href('keys', key, at)}>
      <span class="mono"><${Plain} text=${key.slice(name.length)} /></span><span><${Plain} text=${value.replace(/\n/g, ', ')} /></span></a></li>`,
    )}</ul>
    ${list.length < (isGone ? missing : count) && html`<p class="quiet">${t('keys.listed', number(list.length), number(isGone ? missing : count))}</p>`}`;
}

function Key({ view, options, setOptions, setAt, isPast, canWrite, place }) {
  const { name, may, value, lines, revision } = view;
  const [draft, write] = useDraft('keys', name);
  const [isAsking, ask] = useState(false);
  const editing = useRef();
  const wasEditing = useRef(false);
  useEffect(() => {
    if (wasEditing.current && !draft) editing.current?.focus();
    wasEditing.current = !!draft;
  }, [!draft]);
  const begin = () => write({ text: value?.text ?? '', before: value?.text ?? '', known: value ? revision : 0 });
  if (draft && !isPast)
    return html`<${Name} name=${name} /><${Editor} view=${view} draft=${draft} write=${write} canWrite=${canWrite} />`;

  const edit =
    canWrite &&
    (may.includes('edit') || may.includes('create')) &&
    html`<button ref=${editing} onClick=${begin}>${t(may.includes('edit') ? 'edit' : 'keys.create')}</button>`;
  if (!revision) return html`<${Begins} view=${view} setAt=${setAt} /><div class="bar left">${edit}</div>`;
  const shown = options.with ?? '';
  const held = /^\d+$/.test(shown) ? { revision: Number(shown) } : null;
  const choice = (id, label, isOff) =>
    html`<button role="radio" aria-checked=${shown === id} disabled=${isOff} onClick=${() => setOptions({ with: id })}>${label}</button>`;
  const restore = async (at, known) => {
    if (await perform('keys', 'restore', { names: [name], at, known })) setAt(null);
  };
  const rows = shown && lines ? lines : (value?.text ?? '').split(/\r?\n/).map((line) => [' ', line]);
  return html`<${Name} name=${name} /><p class="lead">${tell(view.lead)}</p>
    <div class="bar wrap"><div class="choice" role="radiogroup" aria-label=${t('keys.show')}>
        ${choice('', t('keys.value'))}${choice('before', t('keys.what-changed'), !view.compare.before)}${isPast && choice('now', t('keys.with-now'), !view.compare.now)}
        ${held && choice(shown, t('keys.with', clock(held)))}</div>
      ${
        held
          ? html`<button onClick=${() => setOptions({ with: '' })}>${t('keys.stop-comparing')}</button>`
          : html`<button onClick=${() => setOptions({ with: String(revision) })}>${t('keys.compare')}</button>`
      }</div>
    ${held?.revision === revision && html`<p class="ask">${t('keys.compare-how')}</p>`}
    ${value || (shown && lines) ? html`<${Lines} lines=${rows} label=${t('keys.value')} />` : html`<p class="value-text quiet">${t('keys.no-value')}</p>`}
    ${
      value &&
      (value.is_cut || value.form === 'binary') &&
      html`<p class="quiet">${t(value.is_cut ? 'keys.cut' : 'keys.binary', size(value.size))}
      <a href=${address('keys', 'value', name, { revision })} download>${t('keys.download')}</a></p>`
    }
    ${value?.form === 'kubernetes' && html`<p class="quiet">${t('keys.kubernetes', name)} <a href=${address('keys', 'value', name, { revision })} download>${t('keys.download')}</a></p>`}
    <div class="bar left">
      ${isPast && place.write && may.includes('restore') && html`<button class="main" onClick=${() => restore(revision, latestRevision())}>${t('keys.value-back')}</button>`}
      ${edit}
      ${canWrite && may.includes('undo') && html`<button class=${shown === 'before' ? 'main' : ''} onClick=${() => restore(revision - 1, revision)}>${t('keys.undo')}</button>`}
      ${canWrite && may.includes('delete') && html`<button class="apart" onClick=${() => ask(true)}>${t('keys.delete')}</button>`}
    </div>
    ${
      isAsking &&
      html`<${Deletion} names=${[name]} word=${place.production ? place.name : ''} close=${() => ask(false)}
      yes=${(word) => perform('keys', 'delete', { name, known: revision, word })} />`
    }`;
}
