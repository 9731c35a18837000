// Conversion between revisions and times. etcd has no timestamps, so the console records them (see notes.py).
//
// A moment is a revision, or an object with a `time` (milliseconds since 1970), a `revision`, or both.

let clockOffset = 0; // How far the console's clock is ahead of the browser's
let first = 1; // The oldest uncompacted revision
let latest = 0; // The latest revision, or 0 until it is known
let notes = []; // [revision, time, whether a gap precedes the note], in chronological order

export const now = () => Date.now() + clockOffset;
export const firstRevision = () => first;
export const latestRevision = () => latest;

/** Update the revisions and times from a message. */
export function setClock(message) {
  if (message.now) clockOffset = message.now - Date.now();
  if (message.clock) ({ first, revision: latest } = message.clock);
  if (message.notes) ({ notes } = message);
  else if (message.now && !message.trouble && latest >= notes.at(-1)?.[0]) notes.push([latest, message.now, 0]);
}

/** Return the note before the first one that matches, and that match. The present acts as a final note. */
function around(matches) {
  let low = 0;
  let high = notes.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (matches(notes[middle])) high = middle;
    else low = middle + 1;
  }
  return [notes[low - 1], notes[low] ?? [latest, now(), 0]];
}

const aroundRevision = (moment) => around(([revision]) => revision >= (moment.revision ?? moment));

/** Interpolate a moment's time, even within a gap. Return null before the first note. */
export function guessTime(moment) {
  if (moment === null) return now();
  if (moment.time) return moment.time;
  const [before, [r1, t1]] = aroundRevision(moment);
  if (!before) return null;
  const [r0, t0] = before;
  const revision = moment.revision ?? moment;
  return revision >= r1 ? t1 : t0 + ((t1 - t0) * (revision - r0)) / (r1 - r0);
}

/** Return the start and the end of the gap that contains a revision, or null if there is none. */
export function gapOf(moment) {
  if (moment === null || moment.time) return null;
  const [before, [, end, isGap]] = aroundRevision(moment);
  return before && isGap ? [before[1], end] : null;
}

/** Return a moment's time, or null if it is unknown. */
export const timeOf = (moment) => (gapOf(moment) ? null : guessTime(moment));

/** Interpolate the fractional revision at a time. Return null before the first note. */
export function progressAt(time) {
  const [before, [r1, t1]] = around(([, noted]) => noted > time);
  if (!before) return null;
  const [r0, t0] = before;
  return time >= t1 ? r1 : r0 + ((r1 - r0) * (time - t0)) / (t1 - t0);
}

/** Estimate the latest revision at a time. Return null before the first note. */
export function revisionAt(time) {
  const progress = progressAt(time);
  return progress === null ? null : Math.floor(progress);
}

/** Return whether a time lies in a gap during which the revision advanced. */
export function isInGap(time) {
  const [before, [revision, , isGap]] = around(([, noted]) => noted > time);
  return Boolean(before && isGap && revision > before[0]);
}

/** Return the earliest moment with a known time. */
export const knownSince = () =>
  notes.length ? { revision: notes[0][0], time: notes[0][1] } : { revision: latest, time: now() };
