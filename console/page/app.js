// The frame around all screens: names at the top, the line of time at the bottom, and an address for every view.
import { html, render, useEffect, useLayoutEffect, useRef, useState } from './ui.js';
import { Refused, read, useView } from './connection.js';
import { Finder } from './finder.js';
import { Header } from './header.js';
import { LogIn } from './login.js';
import { Notice, Wheel } from './parts.js';
import { href, readRoute } from './route.js';
import { t } from './text/text.js';
import { TimeLine, step } from './time/line.js';
import * as changes from './screens/changes.js';
import * as client from './screens/client.js';
import * as keys from './screens/keys.js';
import * as locks from './screens/locks.js';
import * as overview from './screens/overview.js';
import * as services from './screens/services.js';
import * as settings from './screens/settings.js';
import * as users from './screens/users.js';

const SCREENS = { overview, settings, keys, services, changes, locks, client, users };
const NOTHING = {};

function App({ place, enter }) {
  const [route, setRoute] = useState(readRoute);
  const [isFinding, setFinding] = useState(false);
  const [, again] = useState(0);
  const name = Object.hasOwn(SCREENS, route.screen) ? route.screen : 'overview';
  const screen = SCREENS[name];
  const { at, thing, options } = route;
  const { view, isPartial, trouble, lost } = useView(name, thing, at, options);
  const timeline = view?.timeline ?? NOTHING;
  const isPast = at !== null;
  const latest = useRef();
  latest.current = { route, name, marks: timeline.marks ?? [], isFinding };

  // These listeners are layout effects: a passive effect runs after the first paint and would miss early input.
  useLayoutEffect(() => {
    const follow = () => setRoute(readRoute());
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);

  const go = (to, what = '', moment = latest.current.route.at, more = {}) => {
    location.hash = href(to, what, moment, more);
  };
  /** Show another moment. While the line is being dragged, the address waits. */
  const setAt = (moment, isDragging = false) => {
    const next = { ...latest.current.route, at: moment };
    setRoute(next);
    if (!isDragging) history.replaceState(null, '', href(latest.current.name, next.thing, moment, next.options));
  };
  const setOptions = (more) => {
    const next = { ...latest.current.route, options: { ...latest.current.route.options, ...more } };
    setRoute(next);
    history.replaceState(null, '', href(latest.current.name, next.thing, next.at, next.options));
  };

  useLayoutEffect(() => {
    const press = (event) => {
      const isTyping = event.target.closest?.('input, textarea, select, dialog');
      const list = event.target.closest?.('ul, ol, .ifs');
      const { route: here, marks, isFinding: isOpen } = latest.current;
      if (isTyping || isOpen || event.altKey || event.ctrlKey || event.metaKey) return;
      if (event.key === '/') {
        event.preventDefault();
        setFinding(true);
      } else if (event.key === 'Escape' && here.at !== null) setAt(null);
      else if (event.key === 'ArrowLeft') step(-1, marks, here.at, setAt);
      else if (event.key === 'ArrowRight') step(1, marks, here.at, setAt);
      else if (list && ['ArrowDown', 'ArrowUp'].includes(event.key)) {
        const all = [...list.querySelectorAll('a, button')];
        const next = all[all.indexOf(event.target) + (event.key === 'ArrowDown' ? 1 : -1)];
        if (next) {
          event.preventDefault();
          next.focus();
        }
      }
    };
    addEventListener('keydown', press);
    return () => removeEventListener('keydown', press);
  }, []);

  document.documentElement.dataset.when = isPast ? 'past' : 'now';
  document.title = `${t(name)}${thing ? ` · ${thing}` : ''} · ${place.name}`;

  if (trouble?.kind === 'login') return html`<${LogIn} done=${enter} />`;
  const tools = { place, thing, at, isPast, options, go, setAt, setOptions, canWrite: place.write && !isPast && !lost };
  return html`
    <${Header} place=${place} screens=${Object.keys(SCREENS)} name=${name} at=${at} setAt=${setAt} find=${() => setFinding(true)} redraw=${() => again((n) => n + 1)} turning=${!isPast && !lost} />
    <main class="screen-${name} ${thing ? 'has-thing' : ''}">
      ${trouble && html`<p class="trouble" role="status">${t(`trouble.${trouble.kind}`, trouble.text)}</p>`}
      ${isPartial && !trouble && html`<p class="trouble">${t('partly')}</p>`}
      ${view ? html`<${screen.Screen} key=${name} view=${view} ...${tools} />` : !trouble && html`<p class="waiting">${t('waiting')}</p>`}
    </main>
    <${TimeLine} timeline=${timeline} lost=${lost} at=${at} setAt=${setAt} hint=${name === 'overview' && t('pull')} />
    <${Notice} />
    ${isFinding && html`<${Finder} close=${() => setFinding(false)} go=${go} at=${at} />`}`;
}

/** Ask what this console is, and whether it knows this browser; then show it. */
function Start() {
  const [found, setFound] = useState(null);
  const enter = async () => {
    try {
      setFound({ place: await read('api/console'), since: Date.now() });
    } catch (error) {
      setFound({ trouble: error instanceof Refused ? error.trouble : { kind: 'between', text: '' } });
    }
  };
  useEffect(() => {
    enter();
  }, []);
  if (!found) return null;
  if (found.place) return html`<${App} key=${found.since} place=${found.place} enter=${enter} />`;
  if (found.trouble.kind === 'login') return html`<${LogIn} done=${enter} />`;
  return html`<main class="outside"><${Wheel} size=${40} /><h1>${t(`trouble.${found.trouble.kind}`, found.trouble.text)}</h1>
    <p><button onClick=${enter}>${t('again')}</button></p></main>`;
}

render(html`<${Start} />`, document.body);
