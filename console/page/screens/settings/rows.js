// The settings of a release as rows: read-only, compared with another release, or editable.
import { html, useEffect, useLayoutEffect, useRef, useState } from '../../ui.js';
import { address, read } from '../../connection.js';
import { Plain, useCurrentInView } from '../../parts.js';
import { t, tell } from '../../text/text.js';
import { fieldsOf, isSame } from './draft.js';
import { AddSetting, Editor, initialValue } from './fields.js';
import { BeforeAndAfter, Value } from './value.js';

const RETRY_MS = 2000;
const FILTER_THRESHOLD = 30;
const MAX_ROWS = 200;
const NO_METADATA = { label: '', help: '', unit: '', kind: null, choices: [], limits: [], default: null };

/**
 * Load the `rows` of a release, compared with the release `other` unless that is 0. `trouble` is the error if it cannot
 * be read. Rows may be large and never change, so they are fetched once instead of with the live view. While they load,
 * the previous rows are returned with `isStale`.
 */
export function useRows(thing, release, other, at) {
  const url = address('settings', 'rows', thing, at && { revision: at.revision }, { release, with: other });
  const [loaded, setLoaded] = useState({ url: '', rows: null, trouble: '' });
  const latest = useRef();
  latest.current = url;
  useEffect(() => {
    let timer;
    const load = async () => {
      try {
        const response = await read(url);
        if (latest.current === url) setLoaded({ ...response, url });
      } catch {
        if (latest.current === url) timer = setTimeout(load, RETRY_MS); // the live view reports the error
      }
    };
    load();
    return () => clearTimeout(timer);
  }, [url]);
  return { ...loaded, isStale: loaded.url !== url };
}

const newRow = (path) => ({ path, about: NO_METADATA, value: null, before: null, inherited: null, secret: false });

/** The rows are editable unless `draft` is null. `highlighted` is the path that a search result links to. */
export function Settings({ rows, isStale, draft, setDraft, preview, isCompared, highlighted }) {
  const list = useCurrentInView(rows && highlighted);
  const [query, setQuery] = useState('');
  const [added, setAdded] = useState(null);
  useLayoutEffect(() => {
    if (added) document.getElementById(`setting-${added.path}`)?.focus();
  }, [added]);
  if (!rows) return null;
  const changes = new Map(Object.entries(draft?.changes ?? {}));
  const byPath = new Map(rows.map((row) => [row.path, { ...row, about: row.about ?? NO_METADATA }]));
  for (const path of changes.keys()) if (!byPath.has(path)) byPath.set(path, newRow(path));

  const draftValue = (path) => {
    const fields = changes.has(path) ? changes.get(path) : fieldsOf(byPath.get(path)?.value);
    return fields && { kind: fields[0], text: fields[1] };
  };
  const change = (path, value) => {
    const next = new Map(changes).set(path, fieldsOf(value));
    if (isSame(value, byPath.get(path)?.value ?? null)) next.delete(path);
    setDraft({ ...draft, changes: Object.fromEntries(next) });
  };
  const add = (path) => {
    change(path, initialValue(byPath.get(path) ?? newRow(path)));
    setQuery('');
    setAdded({ path });
  };
  const wanted = query.trim().toLowerCase();
  const found = [...byPath.values()].filter(({ path, about }) =>
    `${path} ${about.label}`.toLowerCase().includes(wanted),
  );
  const shown = found.filter((row, i) => i < MAX_ROWS || [added?.path, highlighted].includes(row.path));
  const label = t('settings.filter', byPath.size);
  return html`${
    (byPath.size > FILTER_THRESHOLD || query) &&
    html`<input type="search" class="list-filter" placeholder=${label} aria-label=${label} value=${query}
      onInput=${(event) => setQuery(event.target.value)} />`
  }
    <dl ref=${list} aria-busy=${isStale ? 'true' : undefined}>${shown.map((row) =>
      draft
        ? html`<${EditableRow} key=${row.path} row=${row} value=${draftValue(row.path)} isChanged=${changes.has(row.path)}
          preview=${preview} set=${(value) => change(row.path, value)} />`
        : html`<${ReadOnlyRow} key=${row.path} row=${row} isCompared=${isCompared} isHighlighted=${row.path === highlighted} />`,
    )}</dl>
    ${!byPath.size && html`<p class="quiet no-settings">${t(draft ? 'settings.add-first' : 'settings.no-settings')}</p>`}
    ${found.length > shown.length && html`<p class="quiet">${t('settings.truncated', shown.length, found.length)}</p>`}
    ${draft && html`<${AddSetting} exists=${(path) => draftValue(path) !== null} add=${add} />`}`;
}

const Name = ({ row: { path, about }, id }) => html`<dt>
  <label for=${id} class=${about.label ? '' : 'mono'}><${Plain} text=${about.label || path} /></label>
  ${about.label && html`<small class="mono"><${Plain} text=${path} /></small>`}</dt>`;

const Help = ({ about }) => about.help && html`<p class="quiet"><${Plain} text=${about.help} /></p>`;

function ReadOnlyRow({ row, isCompared, isHighlighted }) {
  const { path, about, value, before, inherited, secret } = row;
  const { label, unit } = about;
  const differs = isCompared && !isSame(value, before);
  const fallback = value ? null : (inherited ?? about.default);
  const text = html`<${Value} value=${value ?? fallback} unit=${unit} isSecret=${secret} name=${label || path} />`;
  const single = fallback
    ? html`<span class="quiet">${text} ${t(inherited ? 'settings.inherited' : 'settings.default')}</span>`
    : text;
  return html`<div class="value ${differs ? 'differs' : ''}" aria-current=${isHighlighted ? 'true' : undefined}><${Name} row=${row} /><dd>
    ${differs ? html`<${BeforeAndAfter} change=${{ path, label, unit, before, after: value, secret }} />` : single}
    <${Help} about=${about} /></dd></div>`;
}

function EditableRow({ row, value, isChanged, preview, set }) {
  const id = `setting-${row.path}`;
  const remarks = preview?.remarks.filter((remark) => remark.path === row.path) ?? [];
  const verdict = preview && Object.hasOwn(preview.secrets, row.path) ? preview.secrets[row.path] : undefined;
  return html`<div class="value editable ${isChanged ? 'differs' : ''}"><${Name} row=${row} id=${value ? id : undefined} /><dd>
    <${Editor} id=${id} row=${row} value=${value} isSecret=${row.secret || (isChanged && verdict)} remarks=${remarks} set=${set} />
    ${
      remarks.length > 0 &&
      html`<div id="${id}-remark">${remarks.map(
        (remark) => html`<p class=${remark.stops ? 'is-bad' : 'is-warn'}>${tell(remark.text)}</p>`,
      )}</div>`
    }
    <${Help} about=${row.about} /></dd></div>`;
}
