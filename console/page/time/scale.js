// Where a moment is on the line: 0 is the first revision that is left, 1 is now.
//
// As far as times are known, the scale is logarithmic in time: one line holds the last seconds and the whole week,
// without a zoom. What was before that is placed by revision, on the left.
import { firstRevision, guessTime, isInGap, knownSince, now, progressAt, revisionAt } from './clock.js';

const SOFT = 20000; // about here the scale turns from even to logarithmic
const SHORTEST = 60000;

/** Return the scale of this moment. */
export function makeScale() {
  const present = now();
  const known = knownSince();
  const first = firstRevision();
  const span = Math.max(present - known.time, SHORTEST);
  const full = Math.log(1 + span / SOFT);
  const before = known.revision - first; // revisions whose time nobody knows
  // The less is known, the more room have the revisions.
  const left = before > 0 ? Math.max(0.2, 0.7 - 0.1 * Math.log(span / SHORTEST)) : 0;
  const soft = Math.max(before / 50, 1);
  const fullBefore = Math.log(1 + before / soft) || 1;

  const ofTime = (time) => left + (1 - left) * (1 - Math.log(1 + Math.max(0, present - time) / SOFT) / full);
  const ofRevision = (revision) =>
    left * (1 - Math.log(1 + Math.max(0, known.revision - revision) / soft) / fullBefore);
  const timeAt = (x) => present - Math.min(span, SOFT * (Math.exp((1 - (x - left) / (1 - left)) * full) - 1));

  return {
    left,
    span,
    /** Return the position of a moment; null is now. */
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
        const behind = soft * (Math.exp((1 - x / left) * fullBefore) - 1);
        return { revision: Math.max(first, Math.round(known.revision - behind)) };
      }
      const time = timeAt(x);
      const revision = Math.max(first, revisionAt(time) ?? known.revision);
      return isInGap(time) ? { revision } : { revision, time: Math.round(time) };
    },
    /** Return how many revisions a second were made between two positions; null: nobody knows. */
    rate(from, to) {
      const [begin, end] = [timeAt(from), timeAt(to)];
      if (from < left || isInGap(begin) || isInGap(end)) return null;
      const made = (progressAt(end) ?? known.revision) - (progressAt(begin) ?? known.revision);
      return end > begin ? (made * 1000) / (end - begin) : 0;
    },
  };
}
