// The picture of the members: changes go from the programs to the one that leads, and from there to the others.
import { html, useEffect, useLayoutEffect, useRef, useState } from '../../ui.js';
import { t, tell } from '../../text/text.js';
import { places } from './places.js';

const SPEED = 95; // pixels a second
const GAP = 9; // pixels between waiting dots
const MAX_DOTS = 240;
const MAX_WAITING = 16;
const QUIET = 1000; // a moment at which the dots stand still

const small = matchMedia('(max-width: 760px)');
const calm = matchMedia('(prefers-reduced-motion: reduce)');

/** Return how many dots a second stand for so many changes: a few steps, so that they seldom jump. */
const paceOf = (rate) => (!rate ? 0 : rate < 10 ? 1 : rate < 100 ? 2.4 : 4);

/** Return how many dots wait in front of a member: each is worth more than the one before. */
const waiting = (behind) =>
  behind ? Math.min(MAX_WAITING, 3 + Math.round(4 * Math.log10(Math.max(behind, 1000) / 1000))) : 0;

function line(from, to, start, end) {
  const [dx, dy] = [to[0] - from[0], to[1] - from[1]];
  const whole = Math.hypot(dx, dy);
  const point = (distance) => [
    from[0] + (dx / whole) * (start + distance),
    from[1] + (dy / whole) * (start + distance),
  ];
  return { length: Math.max(whole - start - end, 0), point };
}

/** Return where the dots are at a time, in seconds. */
function dots({ place, members, leader, works }, pace, clock) {
  const { programs, radius } = place;
  const found = [];
  const here = members.map((member, n) => ({ ...member, at: place.members[n] })).filter((member) => member.is_here);
  const first = here.find((member) => member.name === leader);
  if (!works && here.length) {
    // changes wait in front of the door
    const { length, point } = line(programs, here[0].at, 20, radius + 6);
    for (let distance = length; distance > 0; distance -= GAP + 3) found.push(point(distance));
  }
  if (!works || !first) return found;
  const inbound = line(programs, first.at, 20, radius + 4);
  const outs = here
    .filter((member) => member !== first)
    .map((member) => {
      const out = line(first.at, member.at, radius + 4, radius + 6);
      const queue = waiting(member.behind);
      return { ...out, queue, free: Math.max(0, out.length - queue * GAP) };
    });
  for (const { queue, length, point } of outs) {
    const step = (clock * pace) % 1; // they move up, one after the other
    for (let n = 0; n < queue; n += 1) found.push(point(Math.max(0, length - (n + 1 - step) * GAP)));
  }
  if (!pace) return found;
  const longest = (inbound.length + Math.max(0, ...outs.map((out) => out.free))) / SPEED;
  for (let n = Math.floor(clock * pace); clock - n / pace < longest; n -= 1) {
    const distance = (clock - n / pace) * SPEED;
    if (distance < inbound.length) found.push(inbound.point(distance));
    else
      for (const out of outs)
        if (distance - inbound.length < out.free) found.push(out.point(distance - inbound.length));
  }
  return found;
}

export function Picture({ picture, rate, isPast, toggle, children }) {
  const [isSmall, setSmall] = useState(small.matches);
  const circles = useRef();
  const latest = useRef();
  const { members, leader, works } = picture;
  const place = places(members.length, isSmall);
  latest.current = { place, ...picture, pace: paceOf(rate), isStill: isPast };

  useEffect(() => {
    const resize = () => setSmall(small.matches);
    small.addEventListener('change', resize);
    return () => small.removeEventListener('change', resize);
  }, []);
  // Other effects end only after the next frame, in which the circles are gone already
  useLayoutEffect(() => {
    let frame;
    const draw = (milliseconds) => {
      frame = requestAnimationFrame(draw);
      const { pace, isStill } = latest.current;
      const found = dots(latest.current, pace, isStill || calm.matches ? QUIET : QUIET + milliseconds / 1000);
      [...circles.current.children].forEach((circle, n) => {
        circle.setAttribute('cx', found[n]?.[0].toFixed(1) ?? -9999);
        circle.setAttribute('cy', found[n]?.[1].toFixed(1) ?? 0);
      });
    };
    frame = requestAnimationFrame(draw);
    return () => cancelAnimationFrame(frame);
  }, []);

  const at = Object.fromEntries(members.map((member, n) => [member.name, place.members[n]]));
  const here = members.filter((member) => member.is_here);
  const links =
    works && leader
      ? [
          [place.programs, at[leader]],
          ...here.filter(({ name }) => name !== leader).map(({ name }) => [at[leader], at[name]]),
        ]
      : here.slice(0, works ? here.length : 1).map(({ name }) => [place.programs, at[name]]);
  return html`<figure class="picture ${isPast ? 'still' : ''}">
    <svg viewBox="0 0 ${place.size.join(' ')}" role="img" aria-label=${t('overview.picture')}>
      ${links.map(([from, to]) => html`<line class="link" x1=${from[0]} y1=${from[1]} x2=${to[0]} y2=${to[1]} />`)}
      <g class="dots" ref=${circles}>${Array.from({ length: MAX_DOTS }, () => html`<circle r="2.5" cx="-9999" cy="0" />`)}</g>
      <g class="programs" transform="translate(${place.programs.join(' ')})">
        <rect x="-14" y="-14" width="28" height="28" rx="6" />${[-5, 0, 5].map((y) => html`<path d="M-6 ${y}h${y === 5 ? 7 : 12}" />`)}
        <text y=${isSmall ? 5 : 34} x=${isSmall ? 24 : -14}>${t('overview.programs')}</text>
      </g>
      ${members.map((member, n) => html`<${Member} key=${member.name} member=${member} place=${place} n=${n} isSmall=${isSmall} toggle=${toggle} />`)}
    </svg>
    <figcaption aria-live="polite">${children}</figcaption></figure>`;
}

function Member({ member, place, n, isSmall, toggle }) {
  const { name, what, is_here: isHere, leads, behind } = member;
  const { radius, members, size } = place;
  const [x, y] = members[n];
  const round = 2 * Math.PI * (radius - 4);
  const has = 1 - Math.min(0.6, waiting(behind) / 20);
  const isBeside = !isSmall && (members.length === 2 || (members.length === 3 && n > 0));
  const isAbove = !isSmall && members.length > 3 && y < size[1] / 2 - 10;
  const isNotable = leads || behind > 0 || !isHere || members.length < 6; // of many only what is not as usual is said
  const top = isAbove ? -radius - (isNotable ? 29 : 12) : radius + (isSmall ? 18 : 22);
  const classes = ['member', leads && 'leads', behind && 'late', !isHere && 'gone'].filter(Boolean).join(' ');
  return html`<g class=${classes} transform="translate(${x} ${y})" onClick=${() => toggle(name)}>
    <circle class="ground" r=${radius + 5} /><circle class="disc" r=${radius} />
    ${isHere && !leads && html`<circle class="has" r=${radius - 4} transform="rotate(-90)" stroke-dasharray="${has * round} ${round}" />`}
    ${leads && html`<g class="vane" transform="scale(${radius / 46})"><g>${[0, 90, 180, 270].map((angle) => html`<path d="M0 0V-24L14.5-14.5z" transform="rotate(${angle})" />`)}</g></g>`}
    ${
      isBeside
        ? html`<text class="who" x=${radius + 14} y="-2">${name}</text><text x=${radius + 14} y="17">${tell(what)}</text>`
        : html`<text class="who" y=${top} text-anchor="middle">${name}</text>${isNotable && html`<text y=${top + 17} text-anchor="middle">${tell(what)}</text>`}`
    }
  </g>`;
}
