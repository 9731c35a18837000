// Remaining TTLs of leases. Each costs a request, so only the visible rows are polled.
import { html, useEffect, useState } from './ui.js';
import { address, read } from './connection.js';
import { Ring } from './parts.js';
import { t } from './text/text.js';

const POLL_MS = 2500;
const TICK_MS = 1000;
const MAX_LEASES = 36;

/** Return the lease IDs of the visible rows, which have them in `data-lease`. */
function visibleLeases() {
  const rows = [.../** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('main [data-lease]'))];
  const visible = rows.filter((row) => {
    const { top, bottom, height } = row.getBoundingClientRect();
    const stage = row.closest('.stage').getBoundingClientRect();
    return height > 0 && bottom > Math.max(stage.top, 0) && top < Math.min(stage.bottom, innerHeight);
  });
  return [...new Set(visible.map((row) => row.dataset.lease))].filter(Boolean).slice(0, MAX_LEASES);
}

/** Poll the visible leases. Returns a function from a lease ID to `{ left, of }` in seconds, or undefined if unknown. */
export function useTimesLeft(screen, isEnabled) {
  const [times, setTimes] = useState({});
  const [, redraw] = useState(0);
  useEffect(() => {
    if (!isEnabled) return undefined;
    let isStopped = false;
    let polled = {}; // the result of the last poll, with null for a lease that was not found
    let polledAt = 0;
    const poll = async (leases) => {
      polledAt = Date.now();
      polled = Object.fromEntries(leases.map((lease) => [lease, null]));
      try {
        const found = leases.length ? await read(address(screen, 'left', '', null, { leases: leases.join() })) : {};
        polled = { ...polled, ...found };
      } catch {
        // the screen's own view reports the error
      }
      const known = Object.entries(polled).filter(([, time]) => time);
      if (!isStopped)
        setTimes(
          Object.fromEntries(known.map(([lease, [left, of]]) => [lease, { end: Date.now() + left * 1000, of }])),
        );
    };
    const tick = () => {
      redraw((n) => n + 1);
      const leases = document.hidden ? [] : visibleLeases();
      if (Date.now() - polledAt > POLL_MS || leases.some((lease) => !(lease in polled))) poll(leases);
    };
    tick();
    const timer = setInterval(tick, TICK_MS);
    return () => {
      isStopped = true;
      clearInterval(timer);
    };
  }, [screen, isEnabled]);
  return (lease) => times[lease] && { left: Math.max(0, (times[lease].end - Date.now()) / 1000), of: times[lease].of };
}

/** A lease's remaining TTL as a ring, followed by the children. */
export const TimeLeft = ({ left, of, children }) =>
  html`<${Ring} left=${left} of=${of} label=${t('leases.left', Math.ceil(left))} />${children}`;
