// Revisions and times. etcd numbers its changes and knows no times; the console notes both every ten seconds.
//
// A moment is a revision, or an object with a `time` (milliseconds since 1970), a `revision`, or both.

let ahead = 0; // how far the server's clock is ahead of this machine's
let first = 1; // the first revision that is left
let latest = 0; // etcd has not told it yet
let notes = []; // [revision, time, whether nobody has looked since the note before], in order

export const now = () => Date.now() + ahead;
export const firstRevision = () => first;
export const latestRevision = () => latest;

/** Take what a message says about revisions and times. */
export function setClock(message) {
  if (message.now) ahead = message.now - Date.now();
  if (message.clock) ({ first, revision: latest } = message.clock);
  if (message.notes) ({ notes } = message);
  else if (message.now && !message.trouble && latest >= notes.at(-1)?.[0]) notes.push([latest, message.now, 0]);
}

/** Return the first note for which `is` holds, and the one before it. After the last note comes the present. */
function around(is) {
  let low = 0;
  let high = notes.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (is(notes[middle])) high = middle;
    else low = middle + 1;
  }
  return [notes[low - 1], notes[low] ?? [latest, now(), 0]];
}

const aroundRevision = (moment) => around(([revision]) => revision >= (moment.revision ?? moment));

/** Return where a moment belongs in time, though nobody may have looked then; null: before the first note. */
export function guessTime(moment) {
  if (moment === null) return now();
  if (moment.time) return moment.time;
  const [before, [r1, t1]] = aroundRevision(moment);
  if (!before) return null;
  const [r0, t0] = before;
  const revision = moment.revision ?? moment;
  return revision >= r1 ? t1 : t0 + ((t1 - t0) * (revision - r0)) / (r1 - r0);
}

/** Return the two times between which a revision was made while nobody looked; null: it was not. */
export function gapOf(moment) {
  if (moment === null || moment.time) return null;
  const [before, [, end, isGap]] = aroundRevision(moment);
  return before && isGap ? [before[1], end] : null;
}

/** Return when a moment was; null: nobody knows. */
export const timeOf = (moment) => (gapOf(moment) ? null : guessTime(moment));

/** Return how far the revisions had come at a time, with a fraction; null: that is before the first note. */
export function progressAt(time) {
  const [before, [r1, t1]] = around(([, noted]) => noted > time);
  if (!before) return null;
  const [r0, t0] = before;
  return time >= t1 ? r1 : r0 + ((r1 - r0) * (time - t0)) / (t1 - t0);
}

/** Return about which revision was the latest at a time; null: that is before the first note. */
export function revisionAt(time) {
  const progress = progressAt(time);
  return progress === null ? null : Math.floor(progress);
}

/** Whether nobody looked at a time, and revisions were made meanwhile. */
export function isInGap(time) {
  const [before, [revision, , isGap]] = around(([, noted]) => noted > time);
  return Boolean(before && isGap && revision > before[0]);
}

/** Return the moment from which on times are known. */
export const knownSince = () =>
  notes.length ? { revision: notes[0][0], time: notes[0][1] } : { revision: latest, time: now() };
