// Small components that several screens share.
import { html, useEffect, useLayoutEffect, useRef, useState } from './ui.js';
import { tell } from './text/text.js';
import { DialogError } from './notices.js';

export { explain } from './errors.js';
export { notify, notifyError, perform } from './notices.js';

export const Wheel = ({
  size = 20,
  turning = false,
}) => html`<svg class="wheel ${turning ? 'turning' : ''}" width=${size} height=${size}
  viewBox="-12 -12 24 24" aria-hidden="true"><g>${[0, 90, 180, 270].map((angle) => html`<path d="M0 0V-11.5L7-7z" transform="rotate(${angle})" />`)}</g></svg>`;

/** A screen's headline: the state in bold, followed by an optional detail. */
export const Title = ({ title }) => html`<h1>${tell(title?.[0])} <span>${tell(title?.[1])}</span></h1>`;

/** A release's badge. It always shows the number, so color is never the only cue. */
export const Tag = ({ release }) => html`<span class="tag r${release % 5}">${release}</span>`;

/** A lease's remaining TTL, as a ring that drains until the next keep-alive. */
export function Ring({ left, of, label }) {
  const circumference = 2 * Math.PI * 6;
  const share = Math.max(0, Math.min(1, left / of));
  return html`<svg class="ring" width="16" height="16" viewBox="-8 -8 16 16" role="img" aria-label=${label}>
    <circle r="6" /><circle class="full" r="6" transform="rotate(-90)" stroke-dasharray="${share * circumference} ${circumference}" /></svg>`;
}

const INVISIBLE = /[\u0000-\u0008\u000b-\u001f\u007f-\u00a0\u00ad\u200b-\u200f\u2028-\u202f\u2060-\u206f\ufeff]/;

/** Untrusted text, with invisible and bidirectional control characters escaped as `\u202e`. */
export function Plain({ text }) {
  if (!INVISIBLE.test(text)) return text;
  return [...text].map((character) =>
    INVISIBLE.test(character)
      ? html`<i class="odd">\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}</i>`
      : character,
  );
}

/** Return a ref for a scrolling list, and keep the list's `aria-current` item in view. */
export function useCurrentInView(current) {
  const list = useRef();
  useEffect(() => {
    list.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }, [current]);
  return list;
}

let listCount = 0;

/** A virtualized list. Only the visible rows are in the DOM, so 100,000 rows cost as much as 50. */
export function Rows({ rows, height = 28, row, selected = -1, onSelect, onOpen, onNear, label, role = 'listbox' }) {
  const box = useRef();
  const [top, setTop] = useState(0);
  const [viewHeight, setViewHeight] = useState(600);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => setViewHeight(box.current ? box.current.clientHeight : 600));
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
  const [listId] = useState(() => (listCount += 1)); // Keeps the row IDs of two lists distinct
  const first = Math.max(0, Math.floor(top / height) - 8);
  const shown = rows.slice(first, first + Math.ceil(viewHeight / height) + 16);
  useEffect(() => onNear?.(shown));
  const onKeyDown = (event) => {
    const page = Math.max(1, Math.floor(viewHeight / height) - 1);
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
  return html`<div class="rows" ref=${box} role=${role} tabindex="0" aria-label=${label} aria-activedescendant=${selected >= 0 ? `row-${listId}-${selected}` : undefined}
      onScroll=${(event) => setTop(event.currentTarget.scrollTop)} onKeyDown=${onKeyDown}>
    <div class="rows-all" role="presentation" style=${{ height: `${rows.length * height}px` }}>
      ${shown.map((each, k) => {
        const i = first + k;
        return html`<div key=${i} id="row-${listId}-${i}" role=${role === 'tree' ? 'treeitem' : 'option'} aria-selected=${i === selected}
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

/** A modal dialog. It shows the errors of actions while it is open, and restores the focus when it closes. */
export function Dialog({ close, children, ...attributes }) {
  const dialog = useRef();
  useLayoutEffect(() => {
    // A passive effect would open it too late, and lose the user's next keystrokes.
    const opener = /** @type {HTMLElement | null} */ (document.activeElement);
    dialog.current.showModal();
    return () => opener?.focus?.();
  }, []);
  // The second click of the double click that opened the dialog must neither close nor confirm it.
  const wasClicked = useRef(false);
  const ignoreOpeningClick = (event) => {
    wasClicked.current ||= event.detail < 2;
    if (wasClicked.current) return;
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  return html`<dialog ref=${dialog} onClose=${close} onClickCapture=${ignoreOpeningClick} onClick=${(event) => event.target === dialog.current && close()} ...${attributes}>${children}<${DialogError} /></dialog>`;
}
