// Loads a screen's view and keeps it up to date, with an event stream or by polling.
import { useEffect, useRef, useState } from './ui.js';
import { CONSOLE_UNREACHABLE, address, posts, read } from './connection.js';
import { isConnectionLoss, isTransient } from './errors.js';
import { holdSlot, releaseSlot } from './stream_slots.js';
import { now, setClock } from './time/clock.js';

const POLL_MS = 2000;
const SETTLE_MS = 250; // Lets the console's watches catch up with an action
const REQUEST_TIMEOUT_MS = 20000; // The console itself waits up to 10 seconds for etcd
const SILENCE_MS = 8000; // The console sends a heartbeat every 3 seconds
const DEBOUNCE_MS = 40; // Skips most of the moments that a drag on the timeline passes

/**
 * Subscribe to a view. Returns:
 * - `view`: the latest view, or null
 * - `isPartial`: whether the user's permissions hide part of it
 * - `isPolling`: whether this tab polls because it has no event stream
 * - `trouble`: the error that makes the view missing or out of date
 * - `lost`: the time at which the connection was lost, or null
 */
export function useView(screen, thing, at, options) {
  const key = JSON.stringify([screen, thing, at, options]);
  const [state, setState] = useState({ screen: null });
  const currentKey = useRef();
  currentKey.current = key;

  const receive = (message) => {
    if (currentKey.current !== key) return;
    setClock(message);
    const trouble = message.trouble ?? null;
    setState((previous) => {
      const previousView = previous.screen === screen && previous.thing === thing ? previous.view : null;
      return {
        screen,
        thing,
        view: 'view' in message ? message.view : previousView,
        isPartial: message.partly,
        isPolling: message.isPolled,
        trouble,
        lost: isConnectionLoss(trouble) ? (previous.lost ?? message.since ?? now()) : null,
      };
    });
  };

  useEffect(() => {
    const url = (name) => address(screen, name, thing, at, options);
    if (at === null) return whileVisible((signal) => followPresent(url, receive, signal));
    const controller = new AbortController();
    loadPast(url(''), receive, controller.signal);
    return () => controller.abort();
  }, [key]);

  return state.screen === screen ? state : { lost: state.lost, trouble: state.lost && state.trouble };
}

/** Run `work` whenever the tab is visible, and return a function that stops it. A hidden tab needs no connection. */
function whileVisible(work) {
  let controller = null;
  const stop = () => {
    controller?.abort();
    releaseSlot();
  };
  const update = () => {
    stop();
    controller = new AbortController();
    if (!document.hidden) work(controller.signal);
  };
  update();
  document.addEventListener('visibilitychange', update);
  return () => {
    document.removeEventListener('visibilitychange', update);
    stop();
  };
}

/** Load a view of the past. Repeat while its history is still loading, and after a transient error. */
async function loadPast(url, receive, signal) {
  await sleep(DEBOUNCE_MS);
  while (!signal.aborted) {
    const message = await fetchMessage(url, signal);
    if (signal.aborted) return;
    receive(message);
    const isLoading = typeof message.view?.timeline?.progress === 'number';
    if (!isLoading && !isTransient(message.trouble)) return;
    await sleep(POLL_MS);
  }
}

/** Stream the present view if a slot is free, and poll otherwise. After a failed stream, the poll finds the cause. */
async function followPresent(url, receive, signal) {
  while (!signal.aborted) {
    if (holdSlot() && (await stream(url('live'), receive, signal))) continue;
    const message = await fetchMessage(url(''), signal);
    if (signal.aborted) return;
    receive({ ...message, isPolled: true });
    await nextPoll();
  }
}

/** Receive messages until the stream ends. Resolve to false if it failed. */
function stream(url, receive, signal) {
  return new Promise((resolve) => {
    const source = new EventSource(url);
    let watchdog;
    const end = (isClean) => {
      clearTimeout(watchdog);
      signal.removeEventListener('abort', close);
      source.close();
      resolve(isClean);
    };
    const close = () => end(true);
    // A hung console or a network that drops all packets does not close the connection.
    const expectMessage = () => {
      clearTimeout(watchdog);
      watchdog = setTimeout(() => {
        receive({ trouble: CONSOLE_UNREACHABLE, since: now() - SILENCE_MS });
        end(false);
      }, SILENCE_MS);
    };
    source.onmessage = (event) => {
      const message = JSON.parse(event.data);
      expectMessage();
      if (message.now) receive(message);
      if (message.again || !holdSlot()) close();
    };
    source.onerror = () => end(false);
    signal.addEventListener('abort', close);
    expectMessage();
  });
}

/** Fetch a view once. A failure becomes a message with a `trouble`. */
async function fetchMessage(url, signal) {
  try {
    return await read(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]) });
  } catch (error) {
    return { trouble: error.trouble ?? CONSOLE_UNREACHABLE };
  }
}

const sleep = (ms) =>
  new Promise((resolve) => {
    setTimeout(resolve, ms);
  });

/** Wait for the polling interval, or until shortly after this tab has run an action. */
function nextPoll() {
  return new Promise((resolve) => {
    const onPost = () => setTimeout(resolve, SETTLE_MS);
    posts.addEventListener('done', onPost);
    setTimeout(() => {
      posts.removeEventListener('done', onPost);
      resolve();
    }, POLL_MS);
  });
}
