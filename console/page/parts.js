// Small parts that several screens share.
import { html, useEffect, useLayoutEffect, useRef, useState } from './ui.js';
import { t, tell } from './text/text.js';
import { Refused, act } from './connection.js';

export const capital = (name) => name.charAt(0).toUpperCase() + name.slice(1);

export const Wheel = ({
  size = 20,
  turning = false,
}) => html`<svg class="wheel ${turning ? 'turning' : ''}" width=${size} height=${size}
  viewBox="-12 -12 24 24" aria-hidden="true"><g>${[0, 90, 180, 270].map((angle) => html`<path d="M0 0V-11.5L7-7z" transform="rotate(${angle})" />`)}</g></svg>`;

/** The sentence at the top of a screen: the state in bold, then what is notable. */
export const Title = ({ title }) => html`<h1>${tell(title?.[0])} <span>${tell(title?.[1])}</span></h1>`;

// A release always has the same colour and always shows its number: colour is never the only sign.
export const Tag = ({ release }) => html`<span class="tag r${release % 5}">${release}</span>`;

/** What is left of a lease, as a ring that empties and is filled again when the program renews it. */
export function Ring({ left, of, label }) {
  const round = 2 * Math.PI * 6;
  const share = Math.max(0, Math.min(1, left / of));
  return html`<svg class="ring" width="16" height="16" viewBox="-8 -8 16 16" role="img" aria-label=${label}>
    <circle r="6" /><circle class="full" r="6" transform="rotate(-90)" stroke-dasharray="${share * round} ${round}" /></svg>`;
}

const ODD = /[\u0000-\u0008\u000b-\u001f\u007f-\u00a0\u00ad\u200b-\u200f\u2028-\u202f\u2060-\u206f\ufeff]/;

/** Text of others, with what cannot be seen, or turns the order of letters around, as `\u202e`. */
export function Plain({ text }) {
  if (!ODD.test(text)) return text;
  return [...text].map((letter) =>
    ODD.test(letter) ? html`<i class="odd">\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}</i>` : letter,
  );
}

/** Return a reference for a list that scrolls, and keep its current entry in view. */
export function useCurrentInView(current) {
  const list = useRef();
  useEffect(() => {
    list.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }, [current]);
  return list;
}

let lists = 0;

/** A list of which only the rows in view exist in the page, so that 100,000 cost as much as 50. */
export function Rows({ rows, height = 28, row, selected = -1, onSelect, onOpen, onNear, label, role = 'listbox' }) {
  const box = useRef();
  const [top, setTop] = useState(0);
  const [view, setView] = useState(600);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => setView(box.current ? box.current.clientHeight : 600));
    observer.observe(box.current);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    if (selected < 0) return;
    const { scrollTop, clientHeight } = box.current;
    const y = selected * height;
    if (y < scrollTop) box.current.scrollTop = y;
    else if (y + height > scrollTop + clientHeight) box.current.scrollTop = y + height - clientHeight;
  }, [selected]);
  const [own] = useState(() => (lists += 1)); // the rows' ids are this list's own
  const first = Math.max(0, Math.floor(top / height) - 8);
  const shown = rows.slice(first, first + Math.ceil(view / height) + 16);
  useEffect(() => onNear?.(shown));
  const keys = (event) => {
    const page = Math.max(1, Math.floor(view / height) - 1);
    const to = {
      ArrowDown: selected + 1,
      ArrowUp: selected - 1,
      PageDown: selected + page,
      PageUp: selected - page,
      Home: 0,
      End: rows.length - 1,
    }[event.key];
    const opens = ['Enter', 'ArrowRight', 'ArrowLeft'].includes(event.key) && selected >= 0;
    if (to === undefined && !opens) return;
    event.preventDefault();
    event.stopPropagation();
    if (opens) onOpen?.(selected, event.key);
    else onSelect(Math.max(0, Math.min(rows.length - 1, to)));
  };
  return html`<div class="rows" ref=${box} role=${role} tabindex="0" aria-label=${label} aria-activedescendant=${selected >= 0 ? `row-${own}-${selected}` : undefined}
      onScroll=${(event) => setTop(event.currentTarget.scrollTop)} onKeyDown=${keys}>
    <div class="rows-all" role="presentation" style=${{ height: `${rows.length * height}px` }}>
      ${shown.map((each, k) => {
        const i = first + k;
        return html`<div key=${i} id="row-${own}-${i}" role=${role === 'tree' ? 'treeitem' : 'option'} aria-selected=${i === selected}
          aria-setsize=${rows.length} aria-posinset=${i + 1} aria-level=${role === 'tree' ? each.depth + 1 : undefined}
          aria-expanded=${each.folder ? !!each.open : undefined} class="row ${i === selected ? 'selected' : ''}"
          style=${{ top: `${i * height}px`, height: `${height}px` }}
          onClick=${() => {
            onSelect(i);
            onOpen?.(i, 'click');
          }}>${row(each, i)}</div>`;
      })}
    </div></div>`;
}

/** A dialog that gives the focus back when it closes. */
export function Dialog({ close, children, ...more }) {
  const dialog = useRef();
  useLayoutEffect(() => {
    // at once: people go on typing
    const before = /** @type {HTMLElement | null} */ (document.activeElement);
    dialog.current.showModal();
    return () => before?.focus?.();
  }, []);
  return html`<dialog ref=${dialog} onClose=${close} onClick=${(event) => event.target === dialog.current && close()} ...${more}>${children}</dialog>`;
}

/** Before anything is deleted: what, and in production the cluster's name, typed. */
export function Deletion({ names, count = names.length, word, close, yes }) {
  const [typed, setTyped] = useState('');
  const submit = (event) => {
    event.preventDefault();
    if (typed !== word) return;
    close();
    yes(typed);
  };
  return html`<${Dialog} close=${close} class="ask-dialog" aria-labelledby="ask-title"><form onSubmit=${submit}>
    <h3 id="ask-title">${t('delete.title', count)}</h3>
    <ul>${names.slice(0, 6).map((name) => html`<li class="mono">${name}</li>`)}${count > 6 && html`<li class="quiet">${t('delete.more', count - 6)}</li>`}</ul>
    <p>${t('delete.means', count)}</p>
    ${word && html`<label>${t('delete.word', word)}<input value=${typed} onInput=${(event) => setTyped(event.target.value)} autocomplete="off" spellcheck=${false} /></label>`}
    <div class="buttons"><button class="main" disabled=${typed !== word}>${t('delete')}</button><button type="button" onClick=${close}>${t('cancel')}</button></div>
  </form><//>`;
}

let show;
/** Say what has happened, and offer to undo it. */
export const notify = (text, undo) => show?.({ text, undo, id: Date.now() });

/** Do something on the server, say what has come of it, and offer to undo it. Returns whether it was done. */
export async function perform(screen, name, fields) {
  try {
    let done = await act(screen, name, fields);
    while (done.rest) {
      notify(tell(done.said));
      done = await act(screen, name, done.rest);
    }
    notify(tell(done.said), done.undo && (() => perform(screen, ...done.undo)));
    return true;
  } catch (error) {
    notify(error instanceof Refused ? explain(error) : t('lost'));
    return false;
  }
}

/** Return why something was refused, in words. */
export const explain = ({ cannot, trouble }) => (cannot ? tell(cannot) : t(`trouble.${trouble.kind}`, trouble.text));

const NOTICE_MS = 9000;

export function Notice() {
  const [note, setNote] = useState(null);
  show = setNote;
  useEffect(() => {
    if (!note) return undefined;
    const timer = setTimeout(() => setNote(null), NOTICE_MS);
    return () => clearTimeout(timer);
  }, [note]);
  const undo = () => {
    setNote(null);
    note.undo();
  };
  return html`<div class="notice-place" aria-live="polite">${
    note &&
    html`<div class="notice" key=${note.id}><span>${note.text}</span>
    ${note.undo && html`<button onClick=${undo}>${t('undo')}</button>`}</div>`
  }</div>`;
}
