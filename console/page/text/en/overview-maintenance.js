import { and, number } from './words.js';

export default {
  'overview.maintenance': 'Reclaim space',
  'overview.maintenance-alarm': 'Recover from NOSPACE',
  'overview.maintenance-hide': 'Hide steps',
  'overview.word': (word) => `This is a production cluster. Type ${word} to confirm.`,
  'overview.step-continues': 'Still running. The step continues even if you close this page.',
  'overview.step-busy': 'Another maintenance step is running. Wait for it to finish.',
  'overview.may-be-running': 'The step was not retried, because etcd may still be working on it.',
  'overview.blocked-corrupt': (names) =>
    `Resolve the CORRUPT alarm on ${and(names)} first. The console never disarms a CORRUPT alarm.`,
  'overview.blocked-denied': 'Maintenance requires a user with the root role.',
  'overview.blocked-no-leader': 'Maintenance requires quorum and a leader. Restore them first.',
  'overview.blocked-no-status': 'No voter has reported its status. Check the endpoints of the console.',

  // Commands
  'overview.commands': 'Equivalent commands',
  'overview.commands-read-only': 'This console is read-only. Restart it with --write, or run these commands in order:',
  'overview.commands-warning':
    'Compaction permanently discards the history that the timeline shows. Each member is blocked while it is ' +
    'defragmented, so check first that the others have quorum. Add your TLS and --user flags.',

  // Compact
  'overview.step-compact': 'Compact',
  'overview.step-compact-help':
    'Discards old revisions, which frees space inside the database. The file does not shrink until you defragment it.',
  'overview.do-compact': 'Compact…',
  'overview.do-compact-again': 'Compact again…',
  'overview.do-skip': 'Skip and keep history',
  'overview.do-restart': 'Restart step 2',
  'overview.compaction-running': 'Compacting…',
  'overview.compaction-done': (revision) => `Compacted to revision ${revision}.`,
  'overview.compaction-skipped': 'Skipped.',
  'overview.compact-title': 'Compact the history?',
  'overview.compact-warning':
    'This permanently discards all history before the current revision, and cannot be undone. The timeline will no ' +
    'longer show earlier values, and deleted keys can no longer be restored.',
  'overview.compact-effect': 'Current values are kept. Watches that have fallen behind are canceled.',
  'overview.did-compact': (revision) => `Compacted the history to revision ${number(revision)}.`,
  'overview.did-skip-compaction': 'Skipped compaction. The members can now be defragmented.',
  'overview.failed-compact': 'Compaction failed.',

  // Defragment
  'overview.step-defragment': 'Defragment',
  'overview.step-defragment-help':
    'Shrinks the file, one member at a time and the leader last. The member is blocked meanwhile.',
  'overview.do-defragment': (name) => `Defragment ${name}…`,
  'overview.defragment-state-waiting': (size) => size,
  'overview.defragment-state-next': (size) => (size ? `${size}, next` : 'next'),
  'overview.defragment-state-running': 'defragmenting…',
  'overview.defragment-state-done': (before, after) => (after ? `${before} → ${after}` : 'done'),
  'overview.defragment-state-learner': 'skipped: not supported on learners',
  'overview.defragment-state-unlisted': 'skipped: not monitored',
  'overview.defragment-state-unreachable': 'skipped: unreachable',
  'overview.defragment-title': (name) => `Defragment ${name}?`,
  'overview.defragment-warning': (name) =>
    `${name} serves no reads or writes until it finishes, which can take minutes for a large database.`,
  'overview.defragment-leader':
    'This member is the leader. It first hands leadership to another voter, so that leases are still renewed.',
  'overview.defragment-anyway': 'Defragment anyway',
  'overview.risk-only-voter': (name) => `${name} is the only voter, so the whole cluster is unavailable meanwhile.`,
  'overview.risk-quorum': (name) =>
    `The other reachable voters do not form a quorum without ${name}, so the whole cluster may be unavailable ` +
    'meanwhile. Restore any failed member first if you can.',
  'overview.risk-unverified': (name) =>
    `Other voters are lagging or have not reported their status, so the cluster may lose quorum while ${name} is blocked.`,
  'overview.defragment-too-early': 'Compact the history, or skip that step, before you defragment.',
  'overview.defragment-not-next': (name, next) =>
    next ? `${name} is not next. Defragment ${next} first.` : 'No member is left to defragment.',
  'overview.defragment-unconfirmed': (name) =>
    `Defragmenting ${name} now puts quorum at risk, so it was not started. Check the members and confirm again.`,
  'overview.defragment-no-response': (name) =>
    `${name} does not respond and may still be busy. Wait for it, or restart step 2 to skip it if it is down.`,
  'overview.did-defragment': (name) => `Defragmented ${name}.`,
  'overview.failed-defragment': (name) => `Defragmenting ${name} failed.`,

  // Disarm
  'overview.step-disarm': 'Disarm',
  'overview.step-disarm-help': 'Clears the NOSPACE alarm, so that the cluster accepts writes again.',
  'overview.do-disarm': 'Disarm NOSPACE',
  'overview.disarmed': 'The alarm is disarmed.',
  'overview.disarm-no-alarm': 'No NOSPACE alarm is active.',
  'overview.disarm-too-early': 'Compact and defragment first.',
  'overview.disarm-over-quota': (names) =>
    `The database is still over the quota on ${and(names)}, so disarming would not help. Delete keys and compact ` +
    'again, or raise --quota-backend-bytes.',
  'overview.disarm-learner-over-quota': (names) =>
    `The database is still over the quota on ${and(names)}, so disarming would not help. A learner cannot be ` +
    'defragmented online: stop it and run etcdutl defrag, or remove it.',
  'overview.disarm-title': 'Disarm the NOSPACE alarm?',
  'overview.disarm-near-quota': (names) => `The database is still close to the quota on ${and(names)}.`,
  'overview.disarm-unknown-quota': (names) =>
    `The quota of ${and(names)} is not reported. Check that the database is now smaller than --quota-backend-bytes.`,
  'overview.disarm-unknown-size': (names) => `The database size of ${and(names)} is unknown.`,
  'overview.disarm-may-return': 'The alarm returns as soon as a write exceeds the quota of any member.',
  'overview.did-disarm': 'Disarmed the NOSPACE alarm.',
  'overview.failed-disarm': 'Disarming failed.',
};
