// The cluster diagram. Dots show writes flowing from the clients to the leader, and from the leader to the followers.
import { html, useEffect, useLayoutEffect, useRef, useState } from '../../ui.js';
import { t, tell } from '../../text/text.js';
import { layoutOf } from './layout.js';

const SPEED = 95; // pixels per second
const GAP = 9; // pixels between queued dots
const MAX_DOTS = 240;
const MAX_QUEUED = 16;
const FROZEN_SECONDS = 1000; // the animation time that is shown when the dots do not move

const narrow = matchMedia('(max-width: 760px)');
const short = matchMedia('(max-height: 939px)');
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');

const windowShape = () => (narrow.matches ? 'narrow' : short.matches ? 'short' : 'wide');

/** Return the dots per second for a write rate. There are few levels, so that the animation rarely jumps. */
const paceOf = (rate) => (!rate ? 0 : rate < 10 ? 1 : rate < 100 ? 2.4 : 4);

/** Return the number of dots queued in front of a lagging member, on a logarithmic scale. */
const queueLength = (behind) =>
  behind ? Math.min(MAX_QUEUED, 3 + Math.round(4 * Math.log10(Math.max(behind, 1000) / 1000))) : 0;

function line(from, to, start, end) {
  const [dx, dy] = [to[0] - from[0], to[1] - from[1]];
  const whole = Math.hypot(dx, dy);
  const point = (distance) => [
    from[0] + (dx / whole) * (start + distance),
    from[1] + (dy / whole) * (start + distance),
  ];
  return { length: Math.max(whole - start - end, 0), point };
}

/** Return the positions of the dots at an animation time in seconds. */
function dots({ layout, members, leader, works }, pace, clock) {
  const { clients, radius } = layout;
  const positions = [];
  const running = members.map((member, n) => ({ ...member, at: layout.members[n] })).filter((member) => member.is_here);
  const first = running.find((member) => member.name === leader);
  if (!works && running.length) {
    // Rejected writes pile up in front of the cluster
    const { length, point } = line(clients, running[0].at, 20, radius + 6);
    for (let distance = length; distance > 0; distance -= GAP + 3) positions.push(point(distance));
  }
  if (!works || !first) return positions;
  const inbound = line(clients, first.at, 20, radius + 4);
  const outs = running
    .filter((member) => member !== first)
    .map((member) => {
      const out = line(first.at, member.at, radius + 4, radius + 6);
      const queue = queueLength(member.behind);
      return { ...out, queue, free: Math.max(0, out.length - queue * GAP) };
    });
  for (const { queue, length, point } of outs) {
    const step = (clock * pace) % 1; // the queue advances one dot at a time
    for (let n = 0; n < queue; n += 1) positions.push(point(Math.max(0, length - (n + 1 - step) * GAP)));
  }
  if (!pace) return positions;
  const longest = (inbound.length + Math.max(0, ...outs.map((out) => out.free))) / SPEED;
  for (let n = Math.floor(clock * pace); clock - n / pace < longest; n -= 1) {
    const distance = (clock - n / pace) * SPEED;
    if (distance < inbound.length) positions.push(inbound.point(distance));
    else
      for (const out of outs)
        if (distance - inbound.length < out.free) positions.push(out.point(distance - inbound.length));
  }
  return positions;
}

export function Diagram({ picture, severities, rate, isPast, toggle, children }) {
  const [shape, setShape] = useState(windowShape);
  const isNarrow = shape === 'narrow';
  const circles = useRef();
  const latest = useRef();
  const { members, leader, works } = picture;
  const layout = layoutOf(members.length, shape);
  latest.current = { layout, ...picture, pace: paceOf(rate), isStill: isPast };

  useEffect(() => {
    const resize = () => setShape(windowShape());
    addEventListener('resize', resize);
    return () => removeEventListener('resize', resize);
  }, []);
  // A passive effect would be cleaned up after the next frame, when the circles are already gone
  useLayoutEffect(() => {
    let frame;
    const draw = (milliseconds) => {
      frame = requestAnimationFrame(draw);
      const { pace, isStill } = latest.current;
      const positions = dots(
        latest.current,
        pace,
        isStill || reducedMotion.matches ? FROZEN_SECONDS : FROZEN_SECONDS + milliseconds / 1000,
      );
      [...circles.current.children].forEach((circle, n) => {
        circle.setAttribute('cx', positions[n]?.[0].toFixed(1) ?? -9999);
        circle.setAttribute('cy', positions[n]?.[1].toFixed(1) ?? 0);
      });
    };
    frame = requestAnimationFrame(draw);
    return () => cancelAnimationFrame(frame);
  }, []);

  const at = Object.fromEntries(members.map((member, n) => [member.name, layout.members[n]]));
  const running = members.filter((member) => member.is_here);
  const links = leader
    ? [
        [layout.clients, at[leader]],
        ...running.filter(({ name }) => name !== leader).map(({ name }) => [at[leader], at[name]]),
      ]
    : running.slice(0, works ? running.length : 1).map(({ name }) => [layout.clients, at[name]]);
  return html`<figure class="picture ${isPast ? 'still' : ''} ${works ? '' : 'rejecting'}">
    <svg class=${layout.isShort ? 'is-short' : ''} viewBox="0 0 ${layout.size.join(' ')}" role="img" aria-label=${t('overview.picture')}>
      ${links.map(([from, to]) => html`<line class="link" x1=${from[0]} y1=${from[1]} x2=${to[0]} y2=${to[1]} />`)}
      <g class="dots" ref=${circles}>${Array.from({ length: MAX_DOTS }, () => html`<circle r="2.5" cx="-9999" cy="0" />`)}</g>
      <g class="clients" transform="translate(${layout.clients.join(' ')})">
        <rect x="-14" y="-14" width="28" height="28" rx="6" />${[-5, 0, 5].map((y) => html`<path d="M-6 ${y}h${y === 5 ? 7 : 12}" />`)}
        <text y=${isNarrow ? 5 : 34} x=${isNarrow ? 24 : -14}>${t('overview.clients')}</text>
      </g>
      ${members.map((member, n) => html`<${Member} key=${member.name} member=${member} severity=${severities[member.name]} layout=${layout} n=${n} isNarrow=${isNarrow} toggle=${toggle} />`)}
    </svg>
    <figcaption aria-live="polite">${children}</figcaption></figure>`;
}

function Member({ member, severity, layout, n, isNarrow, toggle }) {
  const { name, what, is_here: isHere, leads, behind } = member;
  const { radius, members, size } = layout;
  const [x, y] = members[n];
  const circumference = 2 * Math.PI * (radius - 4);
  const applied = 1 - Math.min(0.6, queueLength(behind) / 20);
  const isBeside = !isNarrow && (members.length === 2 || (members.length === 3 && n > 0));
  const isAbove = !isNarrow && members.length > 3 && y < size[1] / 2 - 10;
  const isNotable = leads || behind > 0 || !isHere || members.length < 6; // a large cluster has captions only for exceptions
  const top = isAbove ? -radius - (isNotable ? 29 : 12) : radius + (isNarrow ? 18 : 22);
  const classes = ['member', leads && 'leads', behind && 'late', !isHere && 'gone'].filter(Boolean).join(' ');
  return html`<g class=${classes} data-severity=${severity} transform="translate(${x} ${y})" onClick=${() => toggle(name)}>
    <circle class="ground" r=${radius + 5} /><circle class="disc" r=${radius} />
    ${isHere && !leads && html`<circle class="applied" r=${radius - 4} transform="rotate(-90)" stroke-dasharray="${applied * circumference} ${circumference}" />`}
    ${leads && html`<g class="vane" transform="scale(${radius / 46})"><g>${[0, 90, 180, 270].map((angle) => html`<path d="M0 0V-24L14.5-14.5z" transform="rotate(${angle})" />`)}</g></g>`}
    ${
      isBeside
        ? html`<text class="who" x=${radius + 14} y="-2">${name}</text><text x=${radius + 14} y="17">${tell(what)}</text>`
        : html`<text class="who" y=${top} text-anchor="middle">${name}</text>${isNotable && html`<text y=${top + 17} text-anchor="middle">${tell(what)}</text>`}`
    }
  </g>`;
}
