export default {
  'find.what': 'A setting, a key, a service',
  'find.results': 'Results',
  'find.type': 'Type a part of a name.',
  'find.looked': (found, looked, count, isDone, isFull) =>
    `${isFull ? `More than ${found}` : found === '0' ? 'Nothing' : found} found. Looked through ${isDone && !isFull ? `all settings, services and members, and the names of all ${count} keys` : `settings, services and members, and ${looked} of ${count} names of keys`}.`,
  'find.looking': 'Looking…',
};
