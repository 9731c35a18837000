// The frame around all screens: the header, the timeline, routing and keyboard shortcuts.
import { html, render, useEffect, useLayoutEffect, useRef, useState } from './ui.js';
import { read } from './connection.js';
import { explain } from './errors.js';
import { Finder } from './finder.js';
import { Header } from './header.js';
import { Login } from './login.js';
import { Notices } from './notices.js';
import { Wheel } from './parts.js';
import { href, readRoute } from './route.js';
import { t } from './text/text.js';
import { Timeline, step } from './time/line.js';
import { useView } from './view.js';
import * as changes from './screens/changes.js';
import * as client from './screens/client.js';
import * as keys from './screens/keys.js';
import * as locks from './screens/locks.js';
import * as overview from './screens/overview.js';
import * as services from './screens/services.js';
import * as settings from './screens/settings.js';
import * as users from './screens/users.js';

const SCREENS = { overview, settings, keys, services, changes, locks, client, users };
const EMPTY_TIMELINE = {};

/** Move the focus to the next or previous link or button in a list. */
function moveFocus(event) {
  const list = event.target.closest?.('ul, ol, .ifs');
  if (!list) return;
  const items = [...list.querySelectorAll('a, button')];
  const next = items[items.indexOf(event.target) + (event.key === 'ArrowDown' ? 1 : -1)];
  if (!next) return;
  event.preventDefault();
  next.focus();
}

/** The page of an authenticated user. `place` is the response of `api/console`. */
function App({ place, restart }) {
  const [route, setRoute] = useState(readRoute);
  const [isFinding, setFinding] = useState(false);
  const [, rerender] = useState(0);
  const name = Object.hasOwn(SCREENS, route.screen) ? route.screen : 'overview';
  const screen = SCREENS[name];
  const { at, thing, options } = route;
  const { view, isPartial, isPolling, trouble, lost } = useView(name, thing, at, options);
  const timeline = view?.timeline ?? EMPTY_TIMELINE;
  const isPast = at !== null;
  const latest = useRef();
  latest.current = { route, name, marks: timeline.marks ?? [], isFinding };

  // These listeners are layout effects: a passive effect runs after the first paint and would miss early input.
  useLayoutEffect(() => {
    const onHashChange = () => setRoute(readRoute());
    addEventListener('hashchange', onHashChange);
    return () => removeEventListener('hashchange', onHashChange);
  }, []);

  const go = (toScreen, toThing = '', moment = latest.current.route.at, toOptions = {}) => {
    location.hash = href(toScreen, toThing, moment, toOptions);
  };
  /** Show another moment. During a drag on the timeline, the URL is not updated. */
  const setAt = (moment, isDragging = false) => {
    const next = { ...latest.current.route, at: moment };
    setRoute(next);
    if (!isDragging) history.replaceState(null, '', href(latest.current.name, next.thing, moment, next.options));
  };
  const setOptions = (changed) => {
    const next = { ...latest.current.route, options: { ...latest.current.route.options, ...changed } };
    setRoute(next);
    history.replaceState(null, '', href(latest.current.name, next.thing, next.at, next.options));
  };

  useLayoutEffect(() => {
    const onKeyDown = (event) => {
      const [target] = event.composedPath(); // Unlike event.target, this reaches into a shadow root.
      const isTyping = target.isContentEditable || target.closest?.('input, textarea, select, dialog');
      const { route: current, marks } = latest.current;
      if (isTyping || latest.current.isFinding || event.altKey || event.ctrlKey || event.metaKey) return;
      if (event.key === '/') {
        event.preventDefault();
        setFinding(true);
      } else if (event.key === 'Escape' && current.at !== null) setAt(null);
      else if (event.key === 'ArrowLeft') step(-1, marks, current.at, setAt);
      else if (event.key === 'ArrowRight') step(1, marks, current.at, setAt);
      else if (['ArrowDown', 'ArrowUp'].includes(event.key)) moveFocus(event);
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);

  document.documentElement.dataset.when = isPast ? 'past' : 'now';
  document.title = `${t(name)}${thing ? ` · ${thing}` : ''} · ${place.name}`;

  if (trouble?.kind === 'login') return html`<${Login} onLogin=${restart} />`;
  const props = { place, thing, at, isPast, options, go, setAt, setOptions, canWrite: place.write && !isPast && !lost };
  return html`
    <${Header} place=${place} screens=${Object.keys(SCREENS)} name=${name} at=${at} setAt=${setAt} find=${() => setFinding(true)} rerender=${() => rerender((n) => n + 1)} isLive=${!isPast && !lost} />
    <main class="screen-${name} ${thing ? 'has-thing' : ''}">
      ${trouble && html`<p class="error-banner" role="status">${explain({ trouble }, { isRetrying: true })}</p>`}
      ${isPartial && !trouble && html`<p class="error-banner">${t('partly')}</p>`}
      ${view ? html`<${screen.Screen} key=${name} view=${view} ...${props} />` : !trouble && html`<p class="waiting">${t('waiting')}</p>`}
    </main>
    <${Notices} />
    <${Timeline} timeline=${timeline} lost=${lost} isLeaderless=${trouble?.cause === 'no-leader'} isPolling=${isPolling} at=${at} setAt=${setAt} hasHint=${name === 'overview'} />
    ${isFinding && html`<${Finder} close=${() => setFinding(false)} go=${go} at=${at} />`}`;
}

/** Load the console's configuration, then show the app, the login form or the error. */
function Root() {
  const [session, setSession] = useState(null);
  const start = async () => {
    try {
      setSession({ place: await read('api/console'), startedAt: Date.now() });
    } catch (error) {
      setSession({ error });
    }
  };
  useEffect(() => {
    start();
  }, []);
  if (!session) return null;
  if (session.place) return html`<${App} key=${session.startedAt} place=${session.place} restart=${start} />`;
  if (session.error.trouble?.kind === 'login') return html`<${Login} onLogin=${start} />`;
  return html`<main class="outside"><${Wheel} size=${40} /><h1 class="startup-error">${explain(session.error)}</h1>
    <p><button onClick=${start}>${t('again')}</button></p></main>`;
}

render(html`<${Root} />`, document.body);
