// One search for everything. It always says what it has looked through.
import { html, useEffect, useRef, useState } from './ui.js';
import { Refused, address, read } from './connection.js';
import { Dialog, Plain, Rows, explain } from './parts.js';
import { number, t } from './text/text.js';

const TYPING_MS = 120;
const AGAIN_MS = 100;
const RETRY_MS = 3000;

const pause = (ms) =>
  new Promise((resolve) => {
    setTimeout(resolve, ms);
  });

/** Poll for search results. The server pauses a search that no page is polling. */
function useSearch(text, at) {
  const [shown, setShown] = useState({ text: '' });
  useEffect(() => {
    const stopping = new AbortController();
    const ask = async () => {
      let isDone = !text;
      while (!isDone && !stopping.signal.aborted) {
        try {
          const { view, trouble } = await read(address('find', '', text, at), { signal: stopping.signal });
          if (view) setShown({ text, view });
          else setShown({ text, trouble });
          isDone = view?.done;
          await pause(view ? AGAIN_MS : RETRY_MS);
        } catch (error) {
          if (stopping.signal.aborted) return;
          setShown({ text, trouble: error instanceof Refused ? error.trouble : { kind: 'between', text: '' } });
          await pause(RETRY_MS);
        }
      }
    };
    const timer = setTimeout(ask, TYPING_MS);
    return () => {
      clearTimeout(timer);
      stopping.abort();
    };
  }, [text, JSON.stringify(at)]);
  return text ? shown : { text };
}

export function Finder({ close, go, at }) {
  const [typed, setTyped] = useState('');
  const [chosen, setChosen] = useState(0);
  const text = typed.trim();
  const shown = useSearch(text, at);
  const isCurrent = shown.text === text;
  const found = shown.view?.found ?? [];
  const isWaiting = useRef(false); // The user pressed Enter before the results arrived.
  const open = (i) => {
    const result = found[i];
    if (!result) return;
    close();
    go(result.screen, result.thing);
  };
  useEffect(() => {
    if (isWaiting.current && isCurrent && found.length) open(0);
  });
  const press = (event) => {
    const direction = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (direction) {
      event.preventDefault();
      setChosen((before) => Math.max(0, Math.min(found.length - 1, before + direction)));
    }
    if (event.key === 'Enter') {
      event.preventDefault();
      if (isCurrent) open(chosen);
      else isWaiting.current = true;
    }
  };
  const type = (event) => {
    isWaiting.current = false;
    setTyped(event.target.value);
    setChosen(0);
  };
  const row = (result) =>
    html`<span class=${result.screen === 'keys' ? 'mono' : ''}><${Plain} text=${result.thing} /></span><em>${t(result.screen)}</em>`;
  return html`<${Dialog} close=${close} class="finder" aria-label=${t('find')}>
    <input type="search" placeholder=${t('find.what')} aria-label=${t('find')} value=${typed} onInput=${type} onKeyDown=${press} spellcheck=${false} />
    <${Rows} rows=${found} height=${36} selected=${found.length ? chosen : -1} onSelect=${setChosen} label=${t('find.results')} row=${row}
      onOpen=${(i, how) => (how === 'click' || how === 'Enter') && open(i)} />
    <p class="quiet" role="status">${text ? about(shown, isCurrent) : t('find.type')}</p>
  <//>`;
}

function about({ view, trouble }, isCurrent) {
  if (!isCurrent) return t('find.looking');
  if (trouble) return explain({ trouble }, { isRetrying: true });
  return t('find.looked', number(view.found.length), number(view.looked), number(view.count), view.done, view.full);
}
