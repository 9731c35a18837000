export default {
  // The frame
  now: 'Now',
  just: 'just now',
  time: 'Time',
  revision: 'revision',
  'at-revision': (r) => `at revision ${r}`,
  'with-revision': (when, r) => `${when}, revision ${r}`,
  between: (begin, end) => `between ${begin} and ${end}`,
  'no-time': 'time unknown',
  earlier: 'Change before',
  later: 'Change after',
  begins: 'History begins',
  'begins.at': (r) => `History begins at revision ${r}`,
  lost: 'No connection',
  'lost.since': (when) => `As it was at ${when}. Trying again.`,
  reading: (percent) => `Reading the history: ${percent} %`,
  back: 'Back to now',
  find: 'Find',
  dark: 'Dark',
  light: 'Light',
  production: 'production',
  screens: 'Screens',
  waiting: 'One moment…',
  again: 'Try again',
  pull: 'Drag this line to look back',
  undo: 'Undo',
  edit: 'Edit',
  save: 'Save',
  cancel: 'Cancel',
  delete: 'Delete',
  overview: 'Overview',
  settings: 'Settings',
  keys: 'Keys',
  services: 'Services',
  changes: 'Changes',
  locks: 'Locks',
  client: 'Client',
  users: 'Users',

  // Trouble
  'trouble.enter': 'Open the address that pinwheel console has printed.',
  'trouble.login': 'etcd wants to know who you are.',
  'trouble.denied': (text) => `You may not see this. (${text})`,
  'trouble.compacted': 'The history does not go back so far: it was compacted.',
  'trouble.wrong': (text) => `This cannot be asked for: ${text}`,
  'trouble.refused': (text) => `etcd has refused it: ${text}`,
  'trouble.away': (text) => `etcd does not answer. Trying again. ${text ? `(${text})` : ''}`,

  // Login
  login: 'Log in',
  'login.title': 'Who are you?',
  'login.user': 'User of etcd',
  'login.password': 'Password',
  'login.wrong': 'etcd does not know this name with this password.',

  // Find
  'find.what': 'A setting, a key, a service',
  'find.results': 'Results',
  'find.type': 'Type a part of a name.',
  'find.looked': (found, looked, count, isDone, isFull) =>
    `${isFull ? `More than ${found}` : found === '0' ? 'Nothing' : found} found. Looked through ${isDone && !isFull ? `all settings, services and members, and the names of all ${count} keys` : `settings, services and members, and ${looked} of ${count} names of keys`}.`,
  'find.looking': 'Looking…',

  // Deletion
  'delete.title': (n) => (n === 1 ? 'Delete this key?' : `Delete these ${n} keys?`),
  'delete.more': (n) => `and ${n} more`,
  'delete.means': (n) =>
    `Programs will no longer find ${n === 1 ? 'it' : 'them'}. You can bring ${n === 1 ? 'it' : 'them'} back for as long as the history is kept.`,
  'delete.word': (word) => `This is production. Type ${word} to go on.`,

  // Changes of keys, as marks on the line
  'change.created': 'Created',
  'change.changed': 'Changed',
  'change.deleted': 'Deleted',
  'change.created-many': (n) => `${n} keys created`,
  'change.changed-many': (n) => `${n} keys changed`,
  'change.deleted-many': (n) => `${n} keys deleted`,
};
