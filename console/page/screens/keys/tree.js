// The keys as a tree. Each open folder is read in pieces, when its rows come into view.
import { html, useEffect, useMemo, useRef, useState } from '../../ui.js';
import { address, read } from '../../connection.js';
import { Plain, Rows } from '../../parts.js';
import { latestRevision } from '../../time/clock.js';
import { number, t } from '../../text/text.js';

const REFRESH_MS = 3000;
const READING_MS = 500; // while the console still looks for deleted keys
const SHARE = 0.1; // of the time, at most, the tree is being read again
const FIRST_ENTRIES = 200;

/** Return the folders that a name is in, the outermost first: `a/b/c` is in `a/` and `a/b/`. */
export const foldersOf = (name) =>
  [...name.matchAll(/\//g)].map((slash) => name.slice(0, slash.index + 1)).filter((folder) => folder !== name);

/** Return the folder that a name is in. */
export const parentOf = (name) => foldersOf(name).pop() ?? '';

/**
 * Read the levels of the tree that are open, as of a moment. Returns them by folder, and how to read more of one.
 *
 * A level that was read in several pieces stays as it was read: rows must not move under somebody who scrolls.
 */
function useLevels(open, at) {
  const [levels, setLevels] = useState({});
  const moment = at?.revision ?? 0;
  const latest = useRef();
  const loading = useRef(new Set());

  const load = async (folder, begin = '') => {
    const name = `${moment} ${folder} ${begin}`;
    if (loading.current.has(name)) return;
    loading.current.add(name);
    try {
      // Whoever scrolls far gets more at once
      const most = begin ? latest.current.levels[folder].entries.length : FIRST_ENTRIES;
      const { entries, next, reading } = await read(address('keys', 'level', folder, at, { begin, most }));
      if (latest.current.moment !== moment) return;
      setLevels((all) => {
        const before = begin ? all[folder].entries : [];
        return { ...all, [folder]: { entries: [...before, ...entries], next, reading, moment, isLong: !!begin } };
      });
    } catch {
      // the view of the screen says what is wrong
    } finally {
      loading.current.delete(name);
    }
  };
  latest.current = { open, moment, levels, load };
  useEffect(() => {
    // While the line of time is being dragged, only the moment where it rests is read
    const timer = setTimeout(
      () => ['', ...open].filter((folder) => levels[folder]?.moment !== moment).forEach((folder) => load(folder)),
      moment ? 150 : 0,
    );
    return () => clearTimeout(timer);
  }, [open, moment]);
  useEffect(() => {
    let seen = latestRevision();
    let timer = null;
    const refresh = async () => {
      const began = performance.now();
      const now = latest.current;
      const isNews = now.moment === 0 && latestRevision() !== seen;
      const isDue = (level) => level?.moment !== now.moment || ((isNews || level.reading) && !level.isLong);
      seen = latestRevision();
      if (!document.hidden)
        await Promise.all(
          ['', ...now.open].filter((folder) => isDue(now.levels[folder])).map((folder) => now.load(folder)),
        );
      const pause = Object.values(latest.current.levels).some((level) => level.reading) ? READING_MS : REFRESH_MS;
      if (timer !== null) timer = setTimeout(refresh, Math.max(pause, (performance.now() - began) / SHARE));
    };
    timer = setTimeout(refresh, READING_MS);
    return () => {
      clearTimeout(timer);
      timer = null;
    };
  }, []);
  return [levels, load];
}

/** Return the rows of all open folders, one below the other. */
function rowsOf(levels, open, folder = '', depth = 0) {
  const level = levels[folder];
  if (!level) return [];
  const rows = level.entries.flatMap((entry) => {
    const isFolder = entry.name.endsWith('/');
    const isOpen = isFolder && open.has(entry.name);
    const row = {
      ...entry,
      depth,
      folder: isFolder,
      open: isOpen,
      label: entry.name.slice(folder.length) || entry.name,
    };
    return isOpen ? [row, ...rowsOf(levels, open, entry.name, depth + 1)] : [row];
  });
  return level.next ? [...rows, { name: `${folder} …`, depth, more: { folder, begin: level.next } }] : rows;
}

export function Tree({ thing, at, count, go, enter }) {
  const [open, setOpen] = useState(() => new Set(foldersOf(`${thing} `))); // a folder shows its keys
  useEffect(() => setOpen((before) => new Set([...before, ...foldersOf(thing)])), [thing]);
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
  const near = (shown) => shown.filter((row) => row.more).forEach((row) => load(row.more.folder, row.more.begin));
  const row = (each) =>
    each.more
      ? html`<span class="quiet">${t('keys.loading')}</span>`
      : html`<span class="branch ${each.is_gone ? 'gone' : ''}" style=${{ paddingLeft: `${each.depth * 16}px` }}><i class="twig ${each.folder ? (each.open ? 'open' : 'shut') : ''}"></i
        ><span class="leaf"><${Plain} text=${each.label} /></span>${each.is_gone ? html`<small>${t('keys.gone')}</small>` : each.folder && html`<small>${number(each.count)}</small>`}</span>`;
  // On a narrow screen the tree is all there is, and has the heading
  return html`<aside class="side tree">${!thing && html`<h1 class="unseen narrow">${t('keys.every')}</h1>`}<h2>${count === undefined ? t('keys') : t('keys.all', number(count))}</h2>
    <${Rows} rows=${rows} role="tree" label=${t('keys')} selected=${selected} onSelect=${select} onOpen=${act} onNear=${near} row=${row} />
  </aside>`;
}
