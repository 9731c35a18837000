// Remaining TTLs of leases. Each costs a request, so only the visible rows are polled.
import { html, useEffect, useRef, useState } from './ui.js';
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

/** Return the end time and the granted TTL of each lease that exists. The screen's own view reports errors. */
async function readTimes(screen, leases) {
  const found = await read(address(screen, 'left', '', null, { leases: leases.join() })).catch(() => ({}));
  return Object.fromEntries(
    Object.entries(found).map(([lease, [left, of]]) => [lease, { end: Date.now() + left * 1000, of }]),
  );
}

/** Poll the visible leases. Returns a function from a lease ID to `{ left, of }` in seconds, or undefined if unknown. */
export function useTimesLeft(screen, isEnabled) {
  const [times, setTimes] = useState({});
  const [, redraw] = useState(0);
  const poll = useRef({ leases: [], at: 0, isPending: false });
  useEffect(() => {
    if (!isEnabled) return undefined;
    const timer = setInterval(() => redraw((n) => n + 1), TICK_MS);
    return () => clearInterval(timer);
  }, [isEnabled]);
  // This runs after every render, so that a new lease does not wait for the next tick.
  useEffect(() => {
    const last = poll.current;
    if (!isEnabled || document.hidden || last.isPending) return;
    const leases = visibleLeases();
    const isFresh = Date.now() - last.at < POLL_MS;
    if (leases.every((lease) => isFresh && last.leases.includes(lease))) return;
    poll.current = { leases, at: Date.now(), isPending: true };
    readTimes(screen, leases).then((found) => {
      poll.current.isPending = false;
      setTimes(found);
    });
  });
  return (lease) => times[lease] && { left: Math.max(0, (times[lease].end - Date.now()) / 1000), of: times[lease].of };
}

/** A lease's remaining TTL as a ring, followed by the children. */
export const TimeLeft = ({ left, of, children }) =>
  html`<${Ring} left=${left} of=${of} label=${t('leases.left', Math.ceil(left))} />${children}`;
