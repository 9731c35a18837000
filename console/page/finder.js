// The Find dialog: one search of settings, instances, members and keys, which reports what it has covered.
import { html, useEffect, useRef, useState } from './ui.js';
import { address, read } from './connection.js';
import { explain, isTransient } from './errors.js';
import { Dialog, Plain, Rows } from './parts.js';
import { t, tell } from './text/text.js';

const DEBOUNCE_MS = 150;
const POLL_MS = 150;
const RETRY_MS = 3000;
const ROW_HEIGHT = 48;
const CODE_KINDS = ['setting', 'prefix', 'key'];

/**
 * Poll for the results of `text`, and return `{ text, view, trouble }` of the latest response. The server searches only
 * while a request is open, so changing the text or closing the dialog cancels the search.
 */
function useSearch(text, at) {
  const [latest, setLatest] = useState({ text: '', view: null, trouble: null });
  const hasCatalog = useRef(false);
  useEffect(() => {
    if (!text) return undefined;
    const controller = new AbortController();
    const poll = async (restart) => {
      const url = address('find', '', text, at, restart ? { restart } : {});
      const { view, trouble } = await read(url, { signal: controller.signal }).catch((error) => error);
      if (controller.signal.aborted) return;
      setLatest({ text, view, trouble: view ? null : trouble });
      hasCatalog.current ||= Boolean(view);
      if (view && !view.done) timer = setTimeout(poll, POLL_MS);
      else if (!view && isTransient(trouble)) timer = setTimeout(poll, RETRY_MS, restart);
    };
    let timer = setTimeout(poll, DEBOUNCE_MS, hasCatalog.current ? 'keys' : 'all');
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [text, JSON.stringify(at)]);
  return text ? latest : { text, view: null, trouble: null };
}

export function Finder({ close, go, at }) {
  const [typed, setTyped] = useState('');
  const [selected, setSelected] = useState(0);
  const text = typed.trim();
  const latest = useSearch(text, at);
  const isCurrent = latest.text === text;
  const results = latest.view?.found ?? [];
  const isEnterPending = useRef(false); // The user pressed Enter before the results arrived.
  const open = (index) => {
    const result = results[index];
    if (!result) return;
    close();
    // A member in the Overview screen's URL would simulate its failure.
    go(result.screen, result.kind === 'member' ? '' : result.thing, at, result.options);
  };
  useEffect(() => {
    if (isEnterPending.current && isCurrent) open(0);
  });
  const onKeyDown = (event) => {
    if (event.isComposing) return; // Enter and the arrow keys belong to the input method.
    const direction = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (direction) {
      event.preventDefault();
      setSelected((index) => Math.max(0, Math.min(results.length - 1, index + direction)));
    } else if (event.key === 'Enter') {
      event.preventDefault();
      if (isCurrent && results.length) open(selected);
      else isEnterPending.current = true;
    }
  };
  const onInput = (event) => {
    isEnterPending.current = false;
    setTyped(event.target.value);
    setSelected(0);
  };
  return html`<${Dialog} close=${close} class="finder" aria-label=${t('find')}>
    <input type="search" placeholder=${t('find.placeholder')} aria-label=${t('find')} value=${typed} maxlength="500"
      onInput=${onInput} onKeyDown=${onKeyDown} spellcheck=${false} />
    <${Rows} rows=${results} height=${ROW_HEIGHT} selected=${Math.min(selected, results.length - 1)} onSelect=${setSelected}
      label=${t('find.results')} row=${(result) => html`<${Result} ...${result} />`}
      onOpen=${(index, how) => (how === 'click' || how === 'Enter') && open(index)} />
    <div class="find-report">
      <p role="status" class=${isCurrent && latest.trouble ? 'is-bad' : ''}>${text ? summary(latest, isCurrent) : t('find.hint')}</p>
      ${latest.view && html`<${Coverage} view=${latest.view} isCurrent=${isCurrent} />`}
    </div>
  <//>`;
}

function summary({ view, trouble }, isCurrent) {
  if (!isCurrent) return t('find.searching');
  if (trouble) return explain({ trouble }, { isRetrying: true });
  if (!view.done) return t('find.so-far', view.found.length);
  return t(view.full || view.unlisted ? 'find.first' : 'find.count', view.found.length);
}

const Excerpt = ({ parts: [before, match, after] }) =>
  html`<span><${Plain} text=${before} /></span><mark><${Plain} text=${match} /></mark><span><${Plain} text=${after} /></span>`;

function Result({ kind, name, thing, options, detail, matched, excerpt }) {
  const match = html`<${Excerpt} parts=${excerpt} />`;
  const facts = [
    thing !== name && html`<${Plain} text=${thing} />`,
    options.release && t('find.canary', options.release),
    matched === 'name'
      ? detail && html`<span class="mono"><${Plain} text=${detail} /></span>`
      : html`${t(`find.matched.${matched}`)}${match}`,
  ].filter(Boolean);
  return html`<div class="find-result">
    <div class="find-name ${CODE_KINDS.includes(kind) ? 'mono' : ''}">${matched === 'name' ? match : html`<span><${Plain} text=${name} /></span>`}</div>
    <em>${t(`find.kind.${kind}`)}</em>
    ${facts.length > 0 && html`<small>${facts.map((fact, index) => [index > 0 && ' · ', fact])}</small>`}
  </div>`;
}

/** The report of what was searched. It keeps its space while it is out of date, so that typing does not move the list. */
const Coverage = ({ view, isCurrent }) => html`<dl class=${isCurrent ? '' : 'is-outdated'}>
  ${view.searched.map(
    ({ name, state, text, progress }) => html`<dt>${t(`find.scope.${name}`)}</dt>
    <dd class=${['full', 'limit', 'skipped'].includes(state) ? 'is-warn' : ''}>${t(`find.state.${state}`, tell(text))}
      ${progress !== null && html` <progress value=${progress} aria-label=${t(`find.scope.${name}`)}></progress>`}</dd>`,
  )}
  <dt>${t('find.not-searched')}</dt><dd>${t('find.list', view.not_searched.map(tell))}</dd>
</dl>`;
