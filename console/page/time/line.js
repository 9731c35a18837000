// The line of time. It is the same one on every screen: the right end is now, the left end the first revision left.
import { html, useEffect, useLayoutEffect, useRef, useState } from '../ui.js';
import { ago, clock, isTimed, number, span, t, tell } from '../text/text.js';
import { firstRevision, latestRevision, now, revisionAt, timeOf } from './clock.js';
import { draw, readColours } from './draw.js';
import { makeScale } from './scale.js';

/** @type {[number, string, number][]} */
const TICKS = [
  [1, 'minute', 60e3],
  [10, 'minute', 600e3],
  [1, 'hour', 3600e3],
  [6, 'hour', 21600e3],
  [1, 'day', 86400e3],
  [7, 'day', 604800e3],
  [30, 'day', 2592000e3],
];
const REDRAW_MS = 250;

/** Compare moments as `sort` does. Two changes may be so close to each other that only their revisions differ. */
const order = (scale) => (a, b) => {
  if (a === null || b === null) return Number(a === null) - Number(b === null);
  return (a.revision ?? 0) - (b.revision ?? 0) || scale.place(a) - scale.place(b);
};

/** Go to the change before or after the moment that is shown; after the last one comes the present. */
export function step(direction, marks, at, setAt) {
  const compare = order(makeScale());
  const moments = marks.map((mark) => momentOf(mark.position)).sort(compare);
  const before = moments.filter((moment) => compare(moment, at) < 0);
  if (direction > 0) setAt(moments.find((moment) => compare(moment, at) > 0) ?? null);
  else if (before.length) setAt(before.pop());
}

/** Return the moment of a mark: of a revision it is the state that it has made. */
export const momentOf = (position) =>
  typeof position === 'number' ? { revision: position } : { revision: revisionAt(position.time), ...position };

/** @param {{ timeline?: Record<string, any>, [more: string]: any }} properties */
export function TimeLine({ timeline = {}, at, setAt, hint, lost }) {
  const { lanes = [], marks = [] } = timeline;
  const canvas = useRef();
  const rail = useRef();
  const isDragging = useRef(false);
  const latest = useRef();
  const [hover, setHover] = useState(null);
  const [isUsed, setUsed] = useState(() => !!localStorage.getItem('time-used'));
  const [, redraw] = useState(0);
  latest.current = at;

  useEffect(() => {
    const timer = setInterval(() => redraw((n) => n + 1), REDRAW_MS); // the clock and the canvas move with time
    return () => clearInterval(timer);
  }, []);
  useLayoutEffect(() => {
    readColours();
    if (canvas.current) draw(canvas.current, timeline, at, makeScale());
  });

  const scale = makeScale();
  const from = (event) => {
    const box = rail.current.getBoundingClientRect();
    const x = event.clientX - box.left;
    const near = marks
      .map((mark) => ({ mark, distance: Math.abs(scale.place(mark.position) * box.width - x) }))
      .filter((each) => each.distance < 6)
      .sort((a, b) => a.distance - b.distance)[0];
    const moment = x > box.width - 8 ? null : near ? momentOf(near.mark.position) : scale.momentAt(x / box.width);
    return { x, width: box.width, mark: near?.mark, moment };
  };
  const down = (event) => {
    localStorage.setItem('time-used', '1');
    setUsed(true);
    isDragging.current = true;
    rail.current.setPointerCapture(event.pointerId);
    setAt(from(event).moment, true);
  };
  const move = (event) => {
    const place = from(event);
    setHover(place);
    if (isDragging.current) setAt(place.moment, true);
  };
  const up = () => {
    if (!isDragging.current) return;
    isDragging.current = false;
    setAt(latest.current);
  };
  const keys = (event) => {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (direction) {
      event.preventDefault();
      event.stopPropagation();
      step(direction, marks, at, setAt);
    }
    if (event.key === 'Home') setAt({ revision: firstRevision() });
    if (event.key === 'End') setAt(null);
  };

  const left = scale.place(at);
  const tip = hover && (hover.mark || !isDragging.current) ? hover : null;
  const revision = at === null ? latestRevision() : timeOf(at) === null ? null : at.revision; // else it stands above
  const isPast = at !== null;
  const extent = extentOf(timeline);
  const ticks = TICKS.filter(([, , ms]) => ms < scale.span * 0.8).map(([n, unit, ms]) => ({
    text: span(n, unit),
    x: scale.place({ time: now() - ms }),
  }));

  return html`<section class="dock" aria-label=${t('time')}>
    <div class="dock-side">
      <div class="lane-names">
        ${
          lanes[0]?.label && lanes.length <= 5
            ? lanes.map((lane) => html`<span>${lane.label}</span>`)
            : html`<span class="lane-about">${tell(timeline.label)}</span>`
        }
      </div>
      <div class="readout">
        <div aria-live="polite">
          ${
            lost && !isPast
              ? html`<strong class="is-warn">${t('lost')}</strong><small>${t('lost.since', clock({ time: lost }, true))}</small>`
              : html`<strong>${isPast ? clock(at) : html`<i class="pulse"></i>${t('now')}`}</strong>
              <small>${isPast ? (isTimed(at) ? ago(at) : t('no-time')) : clock(null, true)}${revision > 0 && html` · ${t('revision')} <span class="num">${number(revision)}</span>`}</small>`
          }
        </div>
        <div class="steps">
          <button aria-label=${t('earlier')} title="${t('earlier')}  ←" disabled=${!marks.some((mark) => order(scale)(momentOf(mark.position), at) < 0)}
            onClick=${() => step(-1, marks, at, setAt)}>←</button>
          <button aria-label=${t('later')} title="${t('later')}  →" disabled=${!isPast} onClick=${() => step(1, marks, at, setAt)}>→</button>
        </div>
      </div>
    </div>
    <div class="rail" ref=${rail} role="slider" tabindex="0" aria-label=${t('time')} aria-valuemin="0" aria-valuemax="100"
      aria-valuenow=${Math.round(left * 100)} aria-valuetext=${isPast ? `${clock(at)}, ${ago(at)}` : t('now')}
      onPointerDown=${down} onPointerMove=${move} onPointerUp=${up} onPointerCancel=${up} onPointerLeave=${() => setHover(null)} onKeyDown=${keys}>
      <canvas ref=${canvas}></canvas>
      ${timeline.empty?.length > 0 && html`<p class="lanes-empty">${tell(timeline.empty)}</p>`}
      ${extent && html`<p class="lanes-reading">${extent}</p>`}
      ${lanes.length !== 1 && html`<div class="after" style=${{ left: `${left * 100}%` }}></div>`}
      <div class="head ${isPast ? '' : lost ? 'is-lost' : 'is-now'}" style=${{ left: `${left * 100}%` }}><b></b></div>
      ${tip && html`<div class="tip" style=${{ left: `${Math.min(Math.max(tip.x, 70), tip.width - 70)}px` }}>${tipText(tip)}</div>`}
      ${hint && !isUsed && !tip && !isPast && html`<div class="tip hint">${hint}</div>`}
      <div class="scale" aria-hidden="true">
        <span class="first">${scale.left ? `${t('revision')} ${number(firstRevision())}` : t('begins')}</span>
        ${ticks.map(({ text, x }, i) => html`<span class="tick-${i}" style=${{ left: `${x * 100}%` }}>${text}</span>`)}
        <span class="last">${t('now')}</span>
      </div>
    </div>
  </section>`;
}

/** Say how much of the history the lanes have, unless that is all of it. */
function extentOf(/** @type {Record<string, any>} */ { progress = null, since = 0 }) {
  if (progress !== null) return t('reading', Math.round(progress * 100));
  return since > firstRevision() && t('read-since', number(since));
}

function tipText({ x, mark, moment }) {
  if (x < 6) return t('begins.at', number(firstRevision()));
  if (mark) return `${tell(mark.text)}, ${ago(mark.position)}`;
  return moment ? ago(moment) : t('now');
}
