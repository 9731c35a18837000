// All settings of a release: read, compared with another one, or in fields.
import { html, useEffect, useRef, useState } from '../../ui.js';
import { address, read } from '../../connection.js';
import { Plain } from '../../parts.js';
import { number, t, tell } from '../../text/text.js';
import { fieldsOf, isSame } from './draft.js';
import { Adding, Editor } from './fields.js';
import { Value } from './value.js';

const RETRY_MS = 2000;
const MANY = 30;
const MAX_SHOWN = 200;
const UNKNOWN = { label: '', help: '', unit: '', kind: null, choices: [], limits: [], default: null };

/**
 * Return the `rows` of a release, compared with another one unless that is 0, or the `trouble` with it. They may be
 * long and never change, so they are read once, apart from the view. Meanwhile there are the former ones: `isOld`.
 */
export function useRows(thing, release, other, at) {
  const wanted = address('settings', 'rows', thing, at && { revision: at.revision }, { release, with: other });
  const [found, setFound] = useState({ of: '', rows: null, trouble: '' });
  const latest = useRef();
  latest.current = wanted;
  useEffect(() => {
    let timer;
    const ask = async () => {
      try {
        const answer = await read(wanted);
        if (latest.current === wanted) setFound({ ...answer, of: wanted });
      } catch {
        if (latest.current === wanted) timer = setTimeout(ask, RETRY_MS); // the view says what is wrong
      }
    };
    ask();
    return () => clearTimeout(timer);
  }, [wanted]);
  return { ...found, isOld: found.of !== wanted };
}

export function Settings({ rows, isOld, isEditing, draft, setDraft, remarks, isCompared }) {
  const [text, setText] = useState('');
  if (!rows) return null;
  const byPath = new Map(rows.map((row) => [row.path, { ...row, about: row.about ?? UNKNOWN }]));
  for (const path of isEditing ? Object.keys(draft.changes) : []) {
    if (!byPath.has(path)) byPath.set(path, { path, about: UNKNOWN, value: null, before: null, inherited: null });
  }
  const change = (path, value) => {
    const { [path]: _, ...others } = draft.changes;
    const isBack = isSame(value, byPath.get(path)?.value ?? null);
    setDraft({ ...draft, changes: isBack ? others : { ...others, [path]: fieldsOf(value) } });
  };
  const wanted = text.trim().toLowerCase();
  const found = [...byPath.values()].filter(({ path, about }) =>
    `${path} ${about.label}`.toLowerCase().includes(wanted),
  );
  const filter = t('settings.filter', number(byPath.size));
  return html`${
    byPath.size > MANY &&
    html`<input type="search" class="long narrow-down" placeholder=${filter} aria-label=${filter} value=${text}
      onInput=${(event) => setText(event.target.value)} />`
  }
    <dl aria-busy=${isOld ? 'true' : undefined}>${found.slice(0, MAX_SHOWN).map((row) => {
      const about = remarks.filter((remark) => remark.path === row.path);
      return isEditing
        ? html`<${Edited} key=${row.path} row=${row} changes=${draft.changes} remarks=${about} set=${(value) => change(row.path, value)} />`
        : html`<${Shown} key=${row.path} row=${row} isCompared=${isCompared} />`;
    })}</dl>
    ${!byPath.size && html`<p class="quiet">${t('settings.nothing')}</p>`}
    ${found.length > MAX_SHOWN && html`<p class="quiet">${t('settings.listed', MAX_SHOWN, number(found.length))}</p>`}
    ${isEditing && html`<${Adding} isKnown=${(path) => byPath.has(path)} add=${(path) => change(path, { kind: 'text', text: '' })} />`}`;
}

const Name = ({ row: { path, about }, id }) => html`<dt>
  <label for=${id} class=${about.label ? '' : 'mono'}><${Plain} text=${about.label || path} /></label>
  ${about.label && html`<small class="mono"><${Plain} text=${path} /></small>`}</dt>`;

const Help = ({ about }) => about.help && html`<p class="quiet"><${Plain} text=${about.help} /></p>`;

function Shown({ row, isCompared }) {
  const { about, value, before, inherited } = row;
  const below = inherited ?? about.default;
  const differs = isCompared && !isSame(value, before);
  const isBelow = !value && !differs && below;
  return html`<div class="value ${differs ? 'differs' : ''}"><${Name} row=${row} /><dd>
    ${differs && html`<del><${Value} value=${before} unit=${about.unit} /></del> `}
    ${
      isBelow
        ? html`<span class="quiet"><${Value} value=${below} unit=${about.unit} />, ${t(inherited ? 'settings.inherited' : 'settings.default')}</span>`
        : html`<${Value} value=${value} unit=${about.unit} />`
    }<${Help} about=${about} /></dd></div>`;
}

function Edited({ row, changes, remarks, set }) {
  const isChanged = row.path in changes;
  const sent = isChanged ? changes[row.path] : fieldsOf(row.value);
  const now = sent && { kind: sent[0], text: sent[1] };
  const id = `setting-${row.path}`;
  return html`<div class="value editable ${isChanged ? 'differs' : ''}"><${Name} row=${row} id=${now ? id : undefined} /><dd>
    <${Editor} id=${id} row=${row} now=${now} remarks=${remarks} set=${set} />
    ${
      remarks.length > 0 &&
      html`<div id="${id}-remark">${remarks.map(
        (remark) => html`<p class=${remark.stops ? 'is-bad' : 'is-warn'}>${tell(remark.text)}</p>`,
      )}</div>`
    }
    <${Help} about=${row.about} /></dd></div>`;
}
