// The keys as a tree. The children of an open prefix are loaded in pages as they scroll into view.
import { html, useEffect, useMemo, useRef, useState } from '../../ui.js';
import { address, read } from '../../connection.js';
import { Plain, Rows } from '../../parts.js';
import { latestRevision } from '../../time/clock.js';
import { number, t } from '../../text/text.js';
import { nameUnder } from './heading.js';

const REFRESH_MS = 3000;
const READING_MS = 500; // while the server is still searching for deleted keys
const MAX_DUTY_CYCLE = 0.1; // the largest fraction of the time spent refreshing
const FIRST_ENTRIES = 200;

/** Return the prefixes of a name, shortest first: `a/` and `a/b/` for `a/b/c`. */
const prefixesOf = (name) =>
  [...name.matchAll(/\//g)].map((slash) => name.slice(0, slash.index + 1)).filter((prefix) => prefix !== name);

/** Return the longest prefix of a name. */
const parentOf = (name) => prefixesOf(name).pop() ?? '';

/**
 * Load the open levels of the tree at a revision. Returns the levels by prefix, and a function that loads another page.
 *
 * A level with several pages is not refreshed, so that its rows do not move while the user scrolls.
 */
function useLevels(open, at) {
  const [levels, setLevels] = useState({});
  const moment = at?.revision ?? 0;
  const latest = useRef();
  const loading = useRef(new Set());

  const load = async (prefix, begin = '') => {
    const name = `${moment} ${prefix} ${begin}`;
    if (loading.current.has(name)) return;
    loading.current.add(name);
    try {
      // Pages double in size as the user scrolls.
      const limit = begin ? latest.current.levels[prefix].entries.length : FIRST_ENTRIES;
      const { entries, next, reading } = await read(address('keys', 'level', prefix, at, { begin, most: limit }));
      if (latest.current.moment !== moment) return;
      setLevels((all) => {
        const before = begin ? all[prefix].entries : [];
        return { ...all, [prefix]: { entries: [...before, ...entries], next, reading, moment, hasPages: !!begin } };
      });
    } catch {
      // The screen's view reports the error.
    } finally {
      loading.current.delete(name);
    }
  };
  latest.current = { open, moment, levels, load };
  useEffect(() => {
    // The delay skips the revisions that the timeline is dragged across.
    const timer = setTimeout(
      () => ['', ...open].filter((prefix) => levels[prefix]?.moment !== moment).forEach((prefix) => load(prefix)),
      moment ? 150 : 0,
    );
    return () => clearTimeout(timer);
  }, [open, moment]);
  useEffect(() => {
    let seen = latestRevision();
    let timer = null;
    const refresh = async () => {
      const started = performance.now();
      const now = latest.current;
      const hasChanged = now.moment === 0 && latestRevision() !== seen;
      const isDue = (level) => level?.moment !== now.moment || ((hasChanged || level.reading) && !level.hasPages);
      seen = latestRevision();
      if (!document.hidden)
        await Promise.all(
          ['', ...now.open].filter((prefix) => isDue(now.levels[prefix])).map((prefix) => now.load(prefix)),
        );
      const delay = Object.values(latest.current.levels).some((level) => level.reading) ? READING_MS : REFRESH_MS;
      if (timer !== null) timer = setTimeout(refresh, Math.max(delay, (performance.now() - started) / MAX_DUTY_CYCLE));
    };
    timer = setTimeout(refresh, READING_MS);
    return () => {
      clearTimeout(timer);
      timer = null;
    };
  }, []);
  return [levels, load];
}

/** Flatten the open levels into rows. */
function rowsOf(levels, open, prefix = '', depth = 0) {
  const level = levels[prefix];
  if (!level) return [];
  const rows = level.entries.flatMap((entry) => {
    const isPrefix = entry.name.endsWith('/');
    const isOpen = isPrefix && open.has(entry.name);
    const row = {
      ...entry,
      depth,
      folder: isPrefix,
      open: isOpen,
      label: nameUnder(prefix, entry.name),
    };
    return isOpen ? [row, ...rowsOf(levels, open, entry.name, depth + 1)] : [row];
  });
  return level.next ? [...rows, { name: `${prefix} …`, depth, more: { prefix, begin: level.next } }] : rows;
}

export function Tree({ thing, at, count, go, enter }) {
  const [open, setOpen] = useState(() => new Set(prefixesOf(`${thing} `))); // The space opens a selected prefix too.
  useEffect(() => setOpen((before) => new Set([...before, ...prefixesOf(thing)])), [thing]);
  const [levels, load] = useLevels(open, at);
  const rows = useMemo(() => rowsOf(levels, open), [levels, open]);
  const selected = useMemo(() => rows.findIndex((each) => each.name === thing), [rows, thing]);
  const toggle = (name, isOpen = !open.has(name)) => {
    const next = new Set(open);
    if (isOpen) next.add(name);
    else next.delete(name);
    setOpen(next);
  };
  const act = (i, how) => {
    const row = rows[i];
    if (how === 'click' && row.folder) toggle(row.name, row.name === thing ? undefined : true);
    if (how === 'ArrowRight' && row.folder) toggle(row.name, true);
    if (how === 'Enter') enter();
    if (how !== 'ArrowLeft') return;
    if (row.folder && row.open) toggle(row.name, false);
    else if (parentOf(row.name)) go('keys', parentOf(row.name));
  };
  const select = (i) => (rows[i].more ? undefined : go('keys', rows[i].name));
  const near = (shown) => shown.filter((row) => row.more).forEach((row) => load(row.more.prefix, row.more.begin));
  const row = (each) =>
    each.more
      ? html`<span class="quiet">${t('keys.loading')}</span>`
      : html`<span class="branch ${each.is_gone ? 'gone' : ''}" style=${{ paddingLeft: `${each.depth * 16}px` }}><i class="twig ${each.folder ? (each.open ? 'open' : 'shut') : ''}"></i
        ><span class="leaf"><${Plain} text=${each.label} /></span>${each.is_gone ? html`<small>${t('keys.deleted-tag')}</small>` : each.folder && html`<small>${number(each.count)}</small>`}</span>`;
  // A narrow screen shows only the tree, which then needs the heading.
  return html`<aside class="side tree">${!thing && html`<h1 class="unseen narrow">${t('keys.every')}</h1>`}<h2>${count === undefined ? t('keys') : t('keys.all', number(count))}</h2>
    <${Rows} rows=${rows} role="tree" label=${t('keys')} selected=${selected} onSelect=${select} onOpen=${act} onNear=${near} row=${row} />
  </aside>`;
}
