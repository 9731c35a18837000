import { explain } from '../../errors.js';
import { many, number } from './words.js';

const keys = (n) => many(n, 'key');
/** Name a single key, or count several. A prefix's name ends with a slash, and an empty one is the whole keyspace. */
const subject = (n, name) => (n === 1 && name && !name.endsWith('/') ? name : keys(n));
const counted = (verb) => (n) => (n ? `${verb} ${keys(n)}` : verb);

function position(newer, count) {
  if (!count) return '';
  if (newer) return ` ${many(newer, 'newer version')}.`;
  return count === 1 ? ' This is the only version.' : ` Latest of ${number(count)} versions.`;
}

/** Return the text of an action's result, followed by what the action left undone. */
const result = (verb) => (n, name, skipped, _message, withheld, trouble) =>
  [
    `${verb} ${subject(n, name)}.`,
    withheld && `Skipped ${many(withheld, 'protected or expired key')}.`,
    skipped.length && `Skipped because of concurrent changes: ${skipped.join(', ')}.`,
    trouble?.kind && `The remaining keys were not processed: ${explain({ trouble })}`,
  ]
    .filter(Boolean)
    .join(' ');

const OWNERS = {
  release: 'settings release',
  pointer: 'release pointer',
  report: 'instance report',
  registration: 'service registration',
  claim: 'lock or election claim',
  orphan: 'possible lock claim without a lease',
  job: 'job queue entry',
  'job-claim': 'job claim',
  group: 'barrier or party entry',
  once: 'scheduled job marker',
  marker: 'exactly-once marker',
  mirror: 'mirror checkpoint',
};

const ADVICE = {
  release:
    'Releases are immutable. Publish, roll back or copy settings on the Settings screen or with the pinwheel settings command.',
  pointer:
    'The pointer selects the active release. Publish or roll back on the Settings screen or with the pinwheel settings command.',
  report: 'A running instance maintains its own report. The Settings screen lists the instances.',
  registration: 'A running instance maintains its own registration. Change or stop the instance instead.',
  claim:
    'Only the client that made a claim can release it. To free a stuck lock, revoke its lease on the Locks screen.',
  orphan: 'If the prefix is a lock or an election, such a key blocks it until the key is deleted.',
  job: 'Raw edits can lose or repeat jobs. Use etcd.queue() instead.',
  'job-claim': 'A worker holds the job until it finishes or its lease expires. Stop the worker instead.',
  group: 'The participants maintain these keys. Stop a participant to remove its entry.',
  once: 'The marker keeps etcd.once() from running the job again in the same period. It expires by itself.',
  marker: 'A client uses the marker to retry writes safely. It expires by itself.',
  mirror: 'A mirror resumes from its checkpoint. Use stop_mirror() to stop the mirror.',
};

export default {
  // Tree and timeline
  'keys.every': 'All keys.',
  'keys.choose': 'Select a key or prefix.',
  'keys.timeline-hint': 'Drag the timeline below to see keys at an earlier revision.',
  'keys.all': (n) => `${n} keys`,
  'keys.deleted-tag': 'deleted',
  'keys.loading': 'Loading…',
  'keys.back': 'All keys',
  'keys.each-value': 'Values over time',
  'keys.each-key': 'One row per key',
  'keys.choose-one': 'Select a key to see its history.',
  'keys.compacted': (r) => `This revision was compacted. The history starts at revision ${number(r)}.`,
  'keys.go-to-revision': 'Go to that revision',

  // Prefix
  'keys.count': (n) => `${keys(n)}.`,
  'keys.large': (n) => `${keys(n)}. Browse them in the tree, or press / to search.`,
  'keys.in-parts': (n) => `You have permission to read ${keys(n)} under this prefix. Browse them in the tree.`,
  'keys.folder-deleted': (when, n) => `${keys(n)} deleted ${when}. etcd does not record who deletes a key.`,
  'keys.some-deleted': (when, n, left) =>
    `${keys(left)}. ${number(n)} more deleted ${when}. etcd does not record who deletes a key.`,
  'keys.then': (n) => `${keys(n)} at this revision.`,
  'keys.then-all': (n) => `${keys(n)} at this revision, all deleted since.`,
  'keys.then-some': (n, missing) => `${keys(n)} at this revision, ${number(missing)} deleted since.`,
  'keys.view-before': 'View before deletion',
  'keys.deleted-keys': 'Deleted keys',
  'keys.delete-all': (n) => `Delete all ${number(n)}…`,
  'keys.listed': (n, all) => `Showing the first ${number(n)} of ${number(all)}.`,

  // Key
  'keys.created': (when, newer, count) => `Created ${when}.${position(newer, count)}`,
  'keys.changed': (when, newer, count) => `Changed ${when}.${position(newer, count)}`,
  'keys.deleted': (when, newer) => `Deleted ${when}.${position(newer, newer)}`,
  'keys.begins': (when) => `This key did not exist yet. It was created ${when}.`,
  'keys.none': 'This key does not exist, and is not in the available history.',
  'keys.reading': 'This key does not exist. Searching the history…',
  'keys.show': 'View',
  'keys.value': 'Value',
  'keys.diff': 'Diff',
  'keys.diff-now': 'Diff with current',
  'keys.diff-with': (when) => `Diff with ${when}`,
  'keys.compare': 'Compare with…',
  'keys.stop-comparing': 'Stop comparing',
  'keys.compare-hint': 'Drag the timeline to the other revision, or press ←.',
  'keys.no-value': 'The key was deleted.',
  'keys.truncated': (size) => `The value is ${size}. Only its beginning is shown.`,
  'keys.binary': (size) => `Binary value, ${size}.`,
  'keys.download': 'Download the value',
  'keys.restore-value': 'Restore this value',
  'keys.undo': 'Undo this change',
  'keys.delete': 'Delete…',

  // Editor
  'keys.create': 'Create key',
  'keys.reveal-edit': 'Reveal and edit',
  'keys.new': 'New key…',
  'keys.new-title': 'New key',
  'keys.name': 'Key name',
  'keys.name-hint': 'Use slashes to group keys by prefix.',
  'keys.blocks-lock': (lock) =>
    `${lock} is a lock or an election. A key under its prefix blocks every later client until the key is deleted.`,
  'keys.continue': 'Continue',
  'keys.no-changes': 'No changes yet.',
  'keys.diff-truncated': (n) => `Showing the first ${number(n)} changed lines.`,
  'keys.conflict': 'Another client changed this key. Your draft is kept.',
  'keys.conflict-deleted': 'This key was deleted or has expired. Your draft is kept.',
  'keys.rebase': 'Compare with the current value',
  'keys.rebase-deleted': 'Continue as a new key',
  'keys.invalid-title': (language) => `Save invalid ${language}?`,
  'keys.unchecked-title': (language) => `Save ${language} without a syntax check?`,
  'keys.invalid-effect': 'Applications that read this key may fail to parse it.',
  'keys.save-anyway': 'Save anyway',

  // TTL
  'keys.ttl': 'TTL',
  'keys.ttl-optional': 'TTL (optional)',
  'keys.ttl-invalid': 'Enter a whole number, from 1 second to 285 years.',
  'keys.ttl-left': (granted, left) => `TTL ${granted}, ${left} left`,
  'keys.left': (left) => `${left} left`,
  'keys.lease': 'Lease',
  'keys.leased': 'leased',
  'keys.unit': 'Unit',
  'keys.unit.second': 'seconds',
  'keys.unit.minute': 'minutes',
  'keys.unit.hour': 'hours',
  'keys.unit.day': 'days',
  'keys.set-ttl': 'Set TTL…',
  'keys.change-ttl': 'Change TTL…',
  'keys.ttl-title': 'Time to live',
  'keys.ttl-effect': 'The key gets a new lease, and etcd deletes the key when the lease expires.',
  'keys.leaves-lease': (lease) =>
    `The key is detached from lease ${lease}, so renewing that lease no longer affects it. Other keys keep the lease.`,
  'keys.make-permanent': 'Make the key permanent',
  'keys.apply-ttl': 'Set TTL',
  'keys.remove-ttl': 'Remove TTL',

  // Duplicate and rename
  'keys.duplicate': 'Duplicate…',
  'keys.rename': 'Rename…',
  'keys.duplicate-title': (isPrefix) => (isPrefix ? 'Duplicate prefix' : 'Duplicate key'),
  'keys.rename-title': (isPrefix) => (isPrefix ? 'Rename prefix' : 'Rename key'),
  'keys.duplicate-now': 'Duplicate',
  'keys.rename-now': 'Rename',
  'keys.new-name': 'New name',
  'keys.new-prefix': 'New prefix',
  'keys.copy-hint': (isPrefix) =>
    isPrefix
      ? 'The new prefix must be empty. Leases are kept, and history is not.'
      : 'The name must be unused. A lease is kept, and history is not.',

  // Export and import
  'keys.export': 'Export',
  'keys.export-title': 'Export keys',
  'keys.export-leased': (leased, checked, all) =>
    `${number(leased)} of ${checked < all ? 'the first ' : ''}${keys(checked)} ${leased === 1 ? 'has' : 'have'} a lease.`,
  'keys.export-hint': 'The file records the lease and TTL of each one, so an import does not make it permanent.',
  'keys.include-leased': 'Include leased keys',
  'keys.import': 'Import…',
  'keys.import-title': 'Import keys',
  'keys.file': 'Export file (JSON)',
  'keys.import-counts': (n, changed, same) =>
    `${number(n)} new, ${number(changed)} changed, ${number(same)} unchanged.`,
  'keys.import-risky': 'Some of these keys are protected or had a lease. Continue to review them before importing.',
  'keys.import-omitted': (n) => `This file was exported without ${many(n, 'leased key')}.`,
  'keys.too-large': (size) => `The file is too large. The limit is ${size}.`,
  'keys.file-encoding': 'The encoding of the file is not supported. Save it as UTF-8.',
  'keys.file-json': (line, column) => `The file is not valid JSON: error at line ${line}, column ${column}.`,
  'keys.file-entry': (n) =>
    `Entry ${n} is invalid. It needs the strings "key" and "value", and a leased key needs a hexadecimal "lease".`,
  'keys.file-twice': (name) => `The file lists ${name} twice with different contents.`,
  'keys.no-export': 'The file has no keys to import. Choose a file exported from the Keys screen.',

  // Keys that recipes own
  'keys.owner': (kind) => `${OWNERS[kind].replace(/^./, (letter) => letter.toUpperCase())}.`,
  ...Object.fromEntries(Object.entries(ADVICE).map(([kind, advice]) => [`keys.advice.${kind}`, advice])),
  'keys.claim-ended': 'It cannot be restored, because no client would release it and it would block the others.',
  'keys.open-screen': (screen) => `Open ${screen}`,

  // Confirmation
  'keys.confirm.save': 'Save this key?',
  'keys.confirm.set-ttl': 'Change this TTL?',
  'keys.confirm.delete': (n) => (n === 1 ? 'Delete this key?' : 'Delete these keys?'),
  'keys.confirm.restore': 'Restore the earlier state?',
  'keys.confirm.bring-back': 'Restore deleted keys?',
  'keys.confirm.duplicate': 'Duplicate keys?',
  'keys.confirm.rename': 'Rename keys?',
  'keys.confirm.import': 'Import keys?',
  'keys.action.save': 'Save',
  'keys.action.set-ttl': 'Set TTL',
  'keys.action.delete': counted('Delete'),
  'keys.action.restore': counted('Restore'),
  'keys.action.bring-back': counted('Restore'),
  'keys.action.duplicate': counted('Duplicate'),
  'keys.action.rename': counted('Rename'),
  'keys.action.import': counted('Import'),
  'keys.more': (n) => `and ${number(n)} more`,
  'keys.delete-effect': 'You can restore deleted keys until the history is compacted.',
  'keys.effects': (overwritten, deleted) =>
    [overwritten && `This overwrites ${keys(overwritten)}.`, deleted && `This deletes ${keys(deleted)}.`]
      .filter(Boolean)
      .join(' '),
  'keys.lease-effects': (permanent, leased) =>
    [
      permanent && `${keys(permanent)} will have no lease and never expire.`,
      leased && `${keys(leased)} will be attached to a different lease, and be deleted when it expires.`,
    ]
      .filter(Boolean)
      .join(' '),
  'keys.group.safe': (n) => many(n, 'ordinary key'),
  'keys.group.protected': (n, kind) => `${many(n, 'protected key')}: ${OWNERS[kind]}`,
  'keys.group.forbidden': (n, kind) => `${keys(n)} cannot be written: ${OWNERS[kind]}`,
  'keys.override': (n) => `Override the protection of ${keys(n)}. This can break running applications.`,
  'keys.expired': (n) => `${keys(n)} had a lease that has expired or was revoked`,
  'keys.expired.skip': 'Skip',
  'keys.expired.former-ttl': 'Use a new lease with the TTL from the file',
  'keys.expired.ttl': 'Use a new lease with a TTL of your choice',
  'keys.expired.permanent': 'Use no lease (never expires)',
  'keys.review-partial': (n) =>
    `Only the first ${keys(n)} were checked. The action also covers the remaining keys, and skips protected or expired ones unless you chose otherwise.`,

  // Progress and results
  'keys.reviewing': 'Checking the affected keys…',
  'keys.deleting': (n, all) => `Deleted ${number(n)} of ${keys(all)}…`,
  'keys.bringing-back': (n, all) => `Restored ${number(n)} of ${keys(all)}…`,
  'keys.copying': (n, all) => `Duplicated ${number(n)} of ${keys(all)}…`,
  'keys.renaming': (n, all) => `Renamed ${number(n)} of ${keys(all)}…`,
  'keys.did-save': result('Saved'),
  'keys.did-set-ttl': result('Set the TTL of'),
  'keys.did-remove-ttl': result('Removed the TTL of'),
  'keys.did-delete': result('Deleted'),
  'keys.did-bring-back': result('Restored'),
  'keys.did-duplicate': result('Duplicated'),
  'keys.did-rename': result('Renamed'),
  'keys.did-import': result('Imported'),

  // Rejections
  'keys.needs-name': 'A key name must not be empty or end with a slash.',
  'keys.needs-prefix': 'The new prefix must end with a slash.',
  'keys.exists': (name) => `${name} already exists. Edit it or choose another name.`,
  'keys.missing': (name) => `${name} no longer exists.`,
  'keys.destination-used': (name) => `${name} is already in use. Choose another name.`,
  'keys.destination-inside': (to, name) => `${to} is inside ${name}. Choose a prefix outside it.`,
  'keys.changed-meanwhile': (name) =>
    `Nothing was written, because another client changed ${name ?? 'the keys'}. Check the current state and try again.`,
  'keys.all-withheld': (n) => `Nothing was written. Skipped ${many(n, 'protected or expired key')}.`,
  'keys.lease-expired': (name) => `The lease of ${name} no longer exists. Try again to choose a new TTL or no lease.`,
  'keys.protected': (name, kind) => `${name} is protected (${OWNERS[kind]}). ${ADVICE[kind]}`,
  'keys.forbidden': (name, kind) => `${name} cannot be written (${OWNERS[kind]}). ${ADVICE[kind]}`,
  'keys.word': (word) => `This is a production cluster. Try again and type ${word} to confirm.`,
  'keys.kubernetes': (name) => `${name} belongs to Kubernetes. Change it through the Kubernetes API.`,
};
