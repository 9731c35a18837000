// The Changes screen. Rows never move while the list has the pointer or the focus.
import { html, useRef, useState } from '../ui.js';
import { Plain, Title } from '../parts.js';
import { href } from '../route.js';
import { timeOf } from '../time/clock.js';
import { clock, t, tell } from '../text/text.js';

const idOf = (line) => [line.folder, line.name, line.what, line.revision].join(' ');

/**
 * Freeze the view while `isFrozen`. Return the view to show, the number of pending changes, and a function that shows them.
 *
 * A new filter or revision applies immediately, because the user asked for it.
 */
function useHeld(view, isFrozen) {
  const shown = useRef(view);
  const [, redraw] = useState(0);
  if (!isFrozen || String(shown.current.scope) !== String(view.scope)) shown.current = view;
  const known = new Set(shown.current.lines.map(idOf));
  const waiting = view.lines.filter((line) => !known.has(idOf(line))).length;
  const release = () => {
    shown.current = view;
    redraw((n) => n + 1);
  };
  return [shown.current, waiting, release];
}

export function Screen({ view, options, setOptions, isPast }) {
  const [isPaused, pause] = useState(false);
  const [isIn, enter] = useState({ pointer: false, focus: false });
  const [shown, waiting, release] = useHeld(view, !isPast && (isPaused || isIn.pointer || isIn.focus));
  const { lines, lately, count, steady, since } = shown;
  const leave = (event) => !event.currentTarget.contains(event.relatedTarget) && enter({ ...isIn, focus: false });
  const isUntimed = lines.some((line) => timeOf(line.revision) === null);
  return html`<div class="stage full changes ${isUntimed ? 'untimed' : ''}"><${Title} title=${shown.title} />
    <div class="bar"><input type="search" placeholder=${t('changes.only')} aria-label=${t('changes.only')} value=${options.in ?? ''} spellcheck=${false}
        onInput=${(event) => setOptions({ in: event.target.value })} />
      ${!isPast && html`<button aria-pressed=${isPaused} onClick=${() => pause(!isPaused)}>${t(isPaused ? 'changes.go-on' : 'changes.pause')}</button>`}</div>
    <div class="stands-still" onPointerEnter=${() => enter({ ...isIn, pointer: true })} onPointerLeave=${() => enter({ ...isIn, pointer: false })}
        onFocusIn=${() => enter({ ...isIn, focus: true })} onFocusOut=${leave}>
      <div class="news" role="status">${waiting > 0 && html`<button class="main" onClick=${release}>${t('changes.new', waiting)}</button>`}</div>
      <${Log} lines=${lines.slice(0, lately)} label=${t('changes.list')} />
      ${lines.length > lately && html`<h2>${t('changes.earlier')}</h2><${Log} lines=${lines.slice(lately)} label=${t('changes.earlier')} />`}
    </div>
    ${options.in && !lines.length && html`<p class="quiet">${t('changes.none')}</p>`}
    ${steady.length > 0 && html`<p class="quiet">${t('changes.steady')} ${steady.map(({ name, rate }, i) => html`${i > 0 && ', '}<a class="mono" href=${href('keys', name)}><${Plain} text=${name} /></a> ${t('changes.rate', rate)}`)}</p>`}
    <p class="quiet">${count > lines.length && `${t('changes.shown', lines.length, count)} `}${tell(since)}</p></div>`;
}

const Log = ({ lines, label }) =>
  html`<ul class="log" aria-label=${label}>${lines.map((line) => {
    const thing = line.folder + line.name || ' ';
    return html`<li key=${idOf(line)}><a href=${href('keys', thing, line.moment ? { revision: line.moment } : null)}>
    <time>${clock(line.revision)}</time><span class="mono"><${Plain} text=${line.folder} /><b><${Plain} text=${line.name} /></b></span
    ><span>${t('changes.happened', line.what, line.keys, line.times)}</span></a></li>`;
  })}</ul>`;
