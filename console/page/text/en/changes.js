import { many } from './words.js';

const stretch = (seconds) =>
  seconds >= 3600 ? 'hour' : seconds >= 90 ? `${Math.round(seconds / 60)} minutes` : `${Math.max(seconds, 2)} seconds`;
const happened = (what, keys, times) =>
  !keys ? `${many(times, 'change')}` : keys > 1 ? `${keys} keys ${what}` : times > 1 ? `${what} ${times} times` : what;
const rate = (n) =>
  n >= 60
    ? `${Math.round(n / 60)} per second`
    : n >= 1
      ? `${Math.round(n)} per minute`
      : `${Math.max(1, Math.round(n * 60))} per hour`;

export default {
  'changes.reading': 'Reading recent changes…',
  'changes.without': 'Keys that change continuously are summarized below.',
  'changes.lately': (n, seconds, past) =>
    `${n ? many(n, 'change') : 'No changes'} in the ${past ? 'preceding' : 'last'} ${stretch(seconds)}.`,
  'changes.since': (n, since, past) =>
    `${n ? many(n, 'change') : 'No changes'} ${past ? `from revision ${since} to ${past}` : `since revision ${since}`}.`,
  'changes.happened': happened,
  'changes.mark': (name, ...what) => `${name}: ${happened(...what)}`,
  'changes.only': 'Filter by key',
  'changes.pause': 'Pause',
  'changes.go-on': 'Resume',
  'changes.new': (n) => `${many(n, 'new change')}`,
  'changes.list': 'Changes, newest first',
  'changes.earlier': 'Earlier',
  'changes.none': 'No changes match the filter.',
  'changes.shown': (n, all) => `Showing the latest ${n} of ${all}.`,
  'changes.looked': (when) => `The list starts ${when}. Drag the timeline to see earlier changes.`,
  'changes.steady': 'Changing continuously:',
  'changes.rate': rate,
};
