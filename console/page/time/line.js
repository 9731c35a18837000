// The timeline at the bottom of every screen. It runs from the oldest uncompacted revision to now.
import { html, useEffect, useLayoutEffect, useRef, useState } from '../ui.js';
import { ago, clock, isTimed, number, span, t, tell } from '../text/text.js';
import { firstRevision, latestRevision, now, revisionAt, timeOf } from './clock.js';
import { draw, laneAt, textOf } from './draw.js';
import { makeScale } from './scale.js';

/** @type {[number, string, number][]} the amount, the unit and the age in milliseconds of each tick */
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
const MAX_NAMED_LANES = 5;
const NAME_TAIL_LENGTH = 12;
const SNAP_PX = 6;

const shortWindow = matchMedia('(max-height: 719px)');

/** Return a comparator for moments. Revisions come first, because two changes can have the same position. */
const comparator = (scale) => (a, b) => {
  if (a === null || b === null) return Number(a === null) - Number(b === null);
  return (a.revision ?? 0) - (b.revision ?? 0) || scale.place(a) - scale.place(b);
};

/** Go to the previous (-1) or next (1) change. The step after the last change returns to now. */
export function step(direction, marks, at, setAt) {
  const compare = comparator(makeScale());
  const moments = marks.map((mark) => momentOf(mark.position)).sort(compare);
  const earlier = moments.filter((moment) => compare(moment, at) < 0);
  if (direction > 0) setAt(moments.find((moment) => compare(moment, at) > 0) ?? null);
  else if (earlier.length) setAt(earlier.pop());
}

/** Convert a position, which is a revision or a time, to a moment. */
export const momentOf = (position) =>
  typeof position === 'number' ? { revision: position } : { revision: revisionAt(position.time), ...position };

/** Return whether the timeline is collapsed, and a toggle. Until the user chooses, the window's height decides. */
function useCollapsed() {
  const [choice, setChoice] = useState(() => localStorage.getItem('timeline'));
  const isCollapsed = choice ? choice === 'collapsed' : shortWindow.matches;
  const toggle = () => {
    const next = isCollapsed ? 'expanded' : 'collapsed';
    localStorage.setItem('timeline', next);
    setChoice(next);
  };
  return { isCollapsed, toggle };
}

/** @param {{ timeline: Record<string, any>, [name: string]: any }} props */
export function Timeline({ timeline, at, setAt, hasHint, lost, isLeaderless, isPolling }) {
  const { isCollapsed, toggle } = useCollapsed();
  const [, rerender] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => rerender((n) => n + 1), REDRAW_MS); // The clock and the canvas move with time.
    return () => clearInterval(timer);
  }, []);

  const scale = makeScale();
  const marks = timeline.marks ?? [];
  const hasPrevious = marks.some((mark) => comparator(scale)(momentOf(mark.position), at) < 0);
  const toggleLabel = t(isCollapsed ? 'timeline.expand' : 'timeline.collapse');
  return html`<section class="dock ${isCollapsed ? 'is-collapsed' : ''}" aria-label=${t('timeline')}>
    <div class="dock-side">
      ${!isCollapsed && html`<${LaneNames} timeline=${timeline} />`}
      <div class="readout">
        <${Readout} at=${at} lost=${lost} isLeaderless=${isLeaderless} isPolling=${isPolling} />
        <div class="steps">
          <button aria-label=${t('timeline.previous')} title="${t('timeline.previous')}  ←" disabled=${!hasPrevious}
            onClick=${() => step(-1, marks, at, setAt)}>←</button>
          <button aria-label=${t('timeline.next')} title="${t('timeline.next')}  →" disabled=${at === null}
            onClick=${() => step(1, marks, at, setAt)}>→</button>
        </div>
      </div>
    </div>
    <${Rail} timeline=${timeline} scale=${scale} at=${at} setAt=${setAt} lost=${lost} hasHint=${hasHint} isCollapsed=${isCollapsed} />
    <button class="dock-toggle" aria-label=${toggleLabel} title=${toggleLabel} aria-expanded=${!isCollapsed} onClick=${toggle}>
      <svg width="12" height="8" viewBox="0 0 12 8" aria-hidden="true"><path d="M1 1.5l5 5 5-5" /></svg></button>
  </section>`;
}

/** The name of each lane, or one caption if there are too many. */
function LaneNames({ timeline: { lanes = [], label } }) {
  const isNamed = lanes[0]?.label && lanes.length <= MAX_NAMED_LANES;
  return html`<div class="lane-names">
    ${isNamed ? lanes.map((lane) => html`<${LaneName} name=${lane.label} />`) : html`<p class="lane-about">${tell(label)}</p>`}
  </div>`;
}

/** A long name is shortened in the middle, because hosts and instances tend to differ only at the end. */
function LaneName({ name }) {
  const characters = [...name];
  const tail = characters.length > 2 * NAME_TAIL_LENGTH ? characters.splice(-NAME_TAIL_LENGTH) : [];
  return html`<p class="lane-name" title=${name}><span>${characters.join('')}</span><span>${tail.join('')}</span></p>`;
}

/** The selected moment in words, or the time of the last update if the connection is lost. */
function Readout({ at, lost, isLeaderless, isPolling }) {
  if (at === null && lost) {
    return html`<div class="moment"><strong aria-live="polite" class="is-warn">${t(isLeaderless ? 'leaderless' : 'lost')}</strong>
      <small>${t('timeline.stale-since', clock({ time: lost }, true))}</small></div>`;
  }
  if (at === null) {
    const polling =
      isPolling && html`<em class="polling" title=${t('timeline.polling-why')}>${t('timeline.polling')}</em>`;
    return html`<div class="moment"><strong aria-live="polite"><i class="pulse"></i>${t('now')}${polling}</strong>
      <small>${clock(null, true)}${revisionSuffix(latestRevision())}</small></div>`;
  }
  // Without a known time, clock() already shows the revision.
  return html`<div class="moment"><strong aria-live="polite">${clock(at)}</strong>
    <small>${isTimed(at) ? ago(at) : t('timeline.unknown-time')}${timeOf(at) !== null && revisionSuffix(at.revision)}</small></div>`;
}

const revisionSuffix = (revision) =>
  revision > 0 && html` · ${t('revision')} <span class="num">${number(revision)}</span>`;

/** The slider, with the lanes and the write rate on a canvas. Collapsed, it has no lanes. */
function Rail({ timeline, scale, at, setAt, lost, hasHint, isCollapsed }) {
  const { lanes = [], marks = [] } = timeline;
  const canvas = useRef();
  const isDragging = useRef(false);
  const latestAt = useRef();
  const [hover, setHover] = useState(null);
  const [wasUsed, setUsed] = useState(() => !!localStorage.getItem('time-used'));
  latestAt.current = at;
  useLayoutEffect(() => draw(canvas.current, timeline, at, scale, isCollapsed));

  const targetOf = (event) => {
    const box = canvas.current.getBoundingClientRect();
    const x = event.clientX - box.left;
    const nearest = marks
      .map((mark) => ({ mark, distance: Math.abs(scale.place(mark.position) * box.width - x) }))
      .filter((each) => each.distance < SNAP_PX)
      .sort((a, b) => a.distance - b.distance)[0];
    const moment = x > box.width - 8 ? null : nearest ? momentOf(nearest.mark.position) : scale.momentAt(x / box.width);
    const lane = isCollapsed ? undefined : laneAt(lanes, event.clientY - box.top);
    const share = x / box.width;
    const segment = lane?.segments.find(({ start, end }) => scale.place(start) <= share && share <= scale.place(end));
    const caption = [lane?.label, segment && textOf(segment)].filter(Boolean).join(' · ');
    return { x, share, mark: nearest?.mark, moment, caption };
  };
  const onPointerDown = (event) => {
    localStorage.setItem('time-used', '1');
    setUsed(true);
    isDragging.current = true;
    event.currentTarget.setPointerCapture(event.pointerId);
    setAt(targetOf(event).moment, true);
  };
  const onPointerMove = (event) => {
    const target = targetOf(event);
    setHover(target);
    if (isDragging.current) setAt(target.moment, true);
  };
  const onPointerUp = () => {
    if (!isDragging.current) return;
    isDragging.current = false;
    setAt(latestAt.current);
  };
  const onKeyDown = (event) => {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (direction) {
      event.preventDefault();
      event.stopPropagation();
      step(direction, marks, at, setAt);
    }
    if (event.key === 'Home') setAt({ revision: firstRevision() });
    if (event.key === 'End') setAt(null);
  };

  const isPast = at !== null;
  const percent = scale.place(at) * 100;
  const tip = hover && (hover.mark || !isDragging.current) ? hover : null;
  return html`<div class="rail" role="slider" tabindex="0" aria-label=${t('timeline')} aria-valuemin="0" aria-valuemax="100"
      aria-valuenow=${Math.round(percent)} aria-valuetext=${isPast ? `${clock(at)}, ${ago(at)}` : t('now')}
      onPointerDown=${onPointerDown} onPointerMove=${onPointerMove} onPointerUp=${onPointerUp} onPointerCancel=${onPointerUp}
      onPointerLeave=${() => setHover(null)} onKeyDown=${onKeyDown}>
    <canvas ref=${canvas}></canvas>
    ${!isCollapsed && html`<${LaneOverlays} timeline=${timeline} percent=${percent} />`}
    <div class="head ${isPast ? '' : lost ? 'is-lost' : 'is-now'}" style=${{ left: `${percent}%` }}><b></b></div>
    ${tip && html`<${Tip} target=${tip} />`}
    ${hasHint && !isCollapsed && !wasUsed && !tip && !isPast && html`<div class="tip hint">${t('timeline.hint')}</div>`}
    ${!isCollapsed && html`<${Ticks} scale=${scale} />`}
  </div>`;
}

/** The notes on top of the lanes, and the veil over everything after the selected moment. */
function LaneOverlays({ timeline: { lanes = [], empty = [], progress = null, since = 0 }, percent }) {
  const coverage =
    progress === null
      ? since > firstRevision() && t('timeline.truncated', number(since))
      : t('timeline.loading', Math.round(progress * 100));
  return html`
    ${empty.length > 0 && html`<p class="lanes-empty">${tell(empty)}</p>`}
    ${coverage && html`<p class="lanes-reading">${coverage}</p>`}
    ${lanes.length !== 1 && html`<div class="after" style=${{ left: `${percent}%` }}></div>`}`;
}

function Ticks({ scale }) {
  const ticks = TICKS.filter(([, , age]) => age < scale.span * 0.8);
  return html`<div class="scale" aria-hidden="true">
    <span class="first">${scale.left ? `${t('revision')} ${number(firstRevision())}` : t('timeline.start')}</span>
    ${ticks.map(
      ([amount, unit, age], i) =>
        html`<span class="tick-${i}" style=${{ left: `${scale.place({ time: now() - age }) * 100}%` }}>${span(amount, unit)}</span>`,
    )}
    <span class="last">${t('now')}</span>
  </div>`;
}

/** The tooltip. Shifting it by its own position keeps it within the rail at both ends. */
function Tip({ target }) {
  const percent = Math.min(1, Math.max(0, target.share)) * 100;
  return html`<div class="tip" style=${{ left: `${percent}%`, transform: `translateX(-${percent}%)` }}>
    ${target.caption && html`<b>${target.caption}</b>`}${describeTarget(target)}</div>`;
}

function describeTarget({ x, mark, moment }) {
  if (x < SNAP_PX) return t('timeline.start-revision', number(firstRevision()));
  if (mark) return `${tell(mark.text)}, ${ago(mark.position)}`;
  return moment ? ago(moment) : t('now');
}
