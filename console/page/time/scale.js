// The timeline's scale: 0 is the oldest uncompacted revision, and 1 is now.
//
// Where times are known, the scale is logarithmic in time, so the last seconds and a whole week fit without zooming.
// Older revisions are placed by number, on the left.
import { firstRevision, guessTime, isInGap, knownSince, now, progressAt, revisionAt } from './clock.js';

const LINEAR_MS = 20000; // The scale is roughly linear up to this age
const MIN_SPAN_MS = 60000;

/** Return the scale for the current time. */
export function makeScale() {
  const present = now();
  const known = knownSince();
  const first = firstRevision();
  const span = Math.max(present - known.time, MIN_SPAN_MS);
  const full = Math.log(1 + span / LINEAR_MS);
  const untimed = known.revision - first; // The number of revisions without a known time
  // The shorter the recorded time, the more room the untimed revisions get.
  const left = untimed > 0 ? Math.max(0.2, 0.7 - 0.1 * Math.log(span / MIN_SPAN_MS)) : 0;
  const linearRevisions = Math.max(untimed / 50, 1);
  const fullUntimed = Math.log(1 + untimed / linearRevisions) || 1;

  const ofTime = (time) => left + (1 - left) * (1 - Math.log(1 + Math.max(0, present - time) / LINEAR_MS) / full);
  const ofRevision = (revision) =>
    left * (1 - Math.log(1 + Math.max(0, known.revision - revision) / linearRevisions) / fullUntimed);
  const timeAt = (x) => present - Math.min(span, LINEAR_MS * (Math.exp((1 - (x - left) / (1 - left)) * full) - 1));

  return {
    left,
    span,
    /** Return the position of a moment. Null means now. */
    place(moment) {
      if (moment === null || moment === undefined) return 1;
      const time = guessTime(moment);
      const position = time === null ? ofRevision(moment.revision ?? moment) : ofTime(time);
      return Math.min(1, Math.max(0, position));
    },
    /** Return the moment at a position. */
    momentAt(position) {
      const x = Math.min(1, Math.max(0, position));
      if (x < left) {
        const behind = linearRevisions * (Math.exp((1 - x / left) * fullUntimed) - 1);
        return { revision: Math.max(first, Math.round(known.revision - behind)) };
      }
      const time = timeAt(x);
      const revision = Math.max(first, revisionAt(time) ?? known.revision);
      return isInGap(time) ? { revision } : { revision, time: Math.round(time) };
    },
    /** Return the revisions per second between two positions, or null if the rate is unknown. */
    rate(from, to) {
      const [begin, end] = [timeAt(from), timeAt(to)];
      if (from < left || isInGap(begin) || isInGap(end)) return null;
      const revisions = (progressAt(end) ?? known.revision) - (progressAt(begin) ?? known.revision);
      return end > begin ? (revisions * 1000) / (end - begin) : 0;
    },
  };
}
