// How the page talks to the console. All addresses are relative, so that it works under any path.
import { useEffect, useRef, useState } from './ui.js';
import { now, setClock } from './time/clock.js';

const RETRY_MS = 3000;
const SILENT_MS = 8000; // the console says something every three seconds
const DRAG_MS = 40;
const AWAY = ['away', 'between', 'sign-on']; // troubles in which what is shown gets old

/** Return the address of something that a screen reads. */
export function address(screen, name, thing = '', at = null, options = {}) {
  const query = new URLSearchParams({ thing, ...options });
  if (at?.revision) query.set('at', at.revision);
  if (at?.time) query.set('time', at.time);
  return `api/${screen}${name ? `/${name}` : ''}?${query}`;
}

/** What the console has answered instead: `trouble` with its kind and etcd's words, or why something cannot be done. */
export class Refused extends Error {
  constructor(answer) {
    super(answer.trouble?.text ?? 'refused');
    this.trouble = answer.trouble;
    this.cannot = answer.cannot;
  }
}

async function answerOf(response) {
  const text = await response.text();
  let answer = null;
  try {
    answer = text ? JSON.parse(text) : {};
  } catch {
    // it is not the console that has answered
  }
  if (response.ok && answer) return answer;
  if (answer?.trouble || answer?.cannot) throw new Refused(answer);
  const isSignOn = response.type === 'opaqueredirect' || [401, 403].includes(response.status);
  throw new Refused({ trouble: { kind: isSignOn ? 'sign-on' : 'between', text: `HTTP ${response.status}` } });
}

/** Read something once. Only a sign-on in front of the console redirects. */
export const read = async (url, options) => answerOf(await fetch(url, { redirect: 'manual', ...options }));

/** Have the console do something. Throws Refused. */
export const act = (screen, name, fields) =>
  read(`api/${screen}${name ? `/${name}` : ''}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(fields),
  });

/**
 * Follow a view. Returns `{ view, isPartial, trouble, lost }`: the latest view, whether this person's rights hide a part
 * of it, why there is none or an old one, and of when it is then.
 */
export function useView(screen, thing, at, options) {
  const wanted = JSON.stringify([screen, thing, at, options]);
  const [shown, setShown] = useState({ screen: null });
  const current = useRef();
  current.current = wanted;
  const take = (message) => {
    if (current.current !== wanted) return;
    setClock(message);
    const trouble = message.trouble ?? null;
    setShown((before) => ({
      screen,
      thing,
      view: 'view' in message ? message.view : before.screen === screen && before.thing === thing ? before.view : null,
      isPartial: message.partly,
      trouble,
      lost: AWAY.includes(trouble?.kind) ? (message.since ?? before.lost ?? now()) : null,
    }));
  };
  const lose = (ago = 0) =>
    setShown((before) => ({ ...before, trouble: { kind: 'between', text: '' }, lost: before.lost ?? now() - ago }));
  useEffect(
    () =>
      at === null
        ? follow(address(screen, 'live', thing, null, options), take, lose)
        : once(address(screen, '', thing, at, options), take, lose),
    [wanted],
  );
  return shown.screen === screen ? shown : { lost: shown.lost, trouble: shown.lost && shown.trouble };
}

/**
 * Read a view, and again until there is an answer; return how to stop. While the line of time is being dragged, most
 * views are over before they are asked for.
 */
function once(url, take, lose) {
  const stopping = new AbortController();
  const ask = async () => {
    if (stopping.signal.aborted) return;
    try {
      const message = await read(url, { signal: stopping.signal });
      take(message);
      const isReading = typeof message.view?.timeline?.progress === 'number';
      if (isReading || AWAY.includes(message.trouble?.kind)) setTimeout(ask, RETRY_MS);
    } catch (error) {
      if (stopping.signal.aborted) return;
      if (error instanceof Refused) take({ trouble: error.trouble });
      else lose();
      setTimeout(ask, RETRY_MS);
    }
  };
  const timer = setTimeout(ask, DRAG_MS);
  return () => {
    clearTimeout(timer);
    stopping.abort();
  };
}

/** Follow a view while the page is visible: browsers allow six connections to a host, all tabs together. */
function follow(url, take, lose) {
  let source = null;
  let timer = null;
  const close = () => {
    clearTimeout(timer);
    source?.close();
    source = null;
  };
  const listen = () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      lose(SILENT_MS); // a console that hangs, or a network that drops everything, closes no connection
      open();
    }, SILENT_MS);
  };
  const open = () => {
    close();
    listen();
    source = new EventSource(url);
    source.onmessage = (event) => {
      const message = JSON.parse(event.data);
      if (message.again) return open();
      listen();
      if (message.now) take(message);
    };
    source.onerror = async () => {
      close();
      timer = setTimeout(open, RETRY_MS);
      try {
        await read('api/console'); // it says why
        lose();
      } catch (error) {
        if (error instanceof Refused) take({ trouble: error.trouble });
        else lose();
      }
    };
  };
  const see = () => (document.hidden ? close() : open());
  see();
  document.addEventListener('visibilitychange', see);
  return () => {
    document.removeEventListener('visibilitychange', see);
    close();
  };
}
