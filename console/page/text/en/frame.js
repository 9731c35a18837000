import errors from './errors.js';
import { many } from './words.js';

export default {
  ...errors,

  // Header
  back: 'Back to now',
  find: 'Find',
  dark: 'Dark',
  light: 'Light',
  demo: 'demo',
  'demo.about': 'Outages in this demo are staged: one member stops about once a minute.',
  production: 'production',
  'read-only': 'read-only',
  screens: 'Screens',
  overview: 'Overview',
  settings: 'Settings',
  keys: 'Keys',
  services: 'Services',
  changes: 'Changes',
  locks: 'Locks',
  client: 'Client',
  users: 'Users',

  // Common buttons and states
  waiting: 'Loading…',
  partly: 'Your etcd user can read only some keys, so this view may be incomplete.',
  again: 'Try again',
  dismiss: 'Dismiss',
  undo: 'Undo',
  edit: 'Edit',
  save: 'Save',
  cancel: 'Cancel',

  // Times and revisions
  now: 'Now',
  just: 'just now',
  revision: 'revision',
  'at-revision': (revision) => `at revision ${revision}`,
  'with-revision': (when, revision) => `${when}, revision ${revision}`,
  'at-time': (time) => `at ${time}`,
  between: (start, end) => `between ${start} and ${end}`,

  // Timeline
  timeline: 'Timeline',
  'timeline.collapse': 'Collapse timeline',
  'timeline.expand': 'Expand timeline',
  'timeline.hint': 'Drag the timeline to view the past',
  'timeline.previous': 'Previous change',
  'timeline.next': 'Next change',
  'timeline.unknown-time': 'time unknown',
  'timeline.start': 'Start of history',
  'timeline.start-revision': (revision) => `History starts at revision ${revision}`,
  'timeline.loading': (percent) => `Loading history: ${percent}%`,
  'timeline.truncated': (revision) => `Too many changes; showing those since revision ${revision}`,
  'timeline.stale-since': (when) => `Last updated ${when}`,
  'timeline.polling': 'polling',
  'timeline.polling-why':
    'This tab refreshes every 2 seconds because it has no live connection, usually because many tabs are open.',
  lost: 'No connection',
  leaderless: 'No leader',

  // Changes to keys, as marks on the timeline
  'change.created': 'Created',
  'change.changed': 'Changed',
  'change.deleted': 'Deleted',
  'change.created-many': (n) => `${many(n, 'key')} created`,
  'change.changed-many': (n) => `${many(n, 'key')} changed`,
  'change.deleted-many': (n) => `${many(n, 'key')} deleted`,

  // Login
  login: 'Log in',
  logout: (user) => `Log out ${user}`,
  'login.title': 'Log in to etcd',
  'login.user': 'Username',
  'login.password': 'Password',
  'login.wrong': 'Incorrect username or password.',
  'login.no-leader':
    'etcd cannot check passwords because it has no leader, most likely after losing its quorum. Run pinwheel doctor to find the members that are down.',
  'login.unavailable': 'etcd did not complete the login. Try again, or run pinwheel doctor to find the cause.',
};
