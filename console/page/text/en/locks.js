import { many, number } from './words.js';

const locksAre = (n) => `${many(n, 'lock')} ${n === 1 ? 'is' : 'are'}`;

export default {
  'locks.held': (n) => (n ? `${locksAre(n)} held.` : 'No locks are held.'),
  'locks.waiting': (n) => (n ? `${many(n, 'lock')} ${n === 1 ? 'has' : 'have'} waiters.` : 'No clients are waiting.'),
  'locks.blocked': (n) => `${locksAre(n)} blocked.`,
  'locks.blocked-waiters': (n) =>
    n ? `${many(n, 'waiter')} ${n === 1 ? 'is' : 'are'} stuck.` : 'The next client will get stuck.',
  'locks.looking': 'Scanning for locks.',
  'locks.looked': (n, all) => `Checked ${number(n)} of ${number(all)} keys.`,
  'locks.old': (when) => `Last updated ${when}.`,
  'locks.lock': 'Lock',
  'locks.holder': 'Holder',
  'locks.since': 'Acquired',
  'locks.free-in': 'Lease expires in',
  'locks.next': 'Waiters',
  'locks.actions': 'Actions',
  'locks.none': 'None',
  'locks.seconds': (seconds) => `${number(seconds)} s`,
  'locks.more': (n) => `and ${n} more`,
  'locks.once': 'Run-once task',
  'locks.listed': (n, all) => `Showing ${n} of ${all} locks: blocked locks first, then those with the most waiters.`,
  'locks.truncated': 'There are too many possible blocking keys to check them all. More locks may be blocked.',
  'locks.unverified': (n) =>
    `There are too many lock keys to check them all, so ${many(n, 'key')} ${n === 1 ? 'is' : 'are'} assumed to have a lease. More locks may be blocked.`,
  'locks.unscanned': (n) =>
    `Your roles grant too many key ranges to scan them all. Locks in ${many(n, 'range')} are not shown.`,
  'locks.about':
    'An election is listed as a lock whose holder is the leader. etcd does not store the limit of a semaphore, so its other holders are listed as waiters, and a blocking key takes only one of its slots.',
  'locks.lanes': (n, all) =>
    `${n < all ? `${n} of ${all} locks` : many(n, 'lock')}, one per lane. Select a lock to see its holders.`,
  'locks.mark-got': (owner, lock) => `${owner} acquired ${lock}`,
  'locks.mark-blocked': (key, lock) => `${key} blocked ${lock}`,

  'locks.is-blocked': 'Blocked',
  'locks.blocked-by': 'Blocked by',
  'locks.waits-for': 'Waiting for',
  'locks.created': (when) => `created ${when}`,
  'locks.why-no-lease': 'This key has no lease, so it never expires. ',
  'locks.why-other-lease': (lease) =>
    `This key is attached to an unrelated lease (${lease}), so it never expires while that lease is renewed. `,
  'locks.why-nested': 'This key belongs to a nested lock, and is deleted when that lock is released. ',
  'locks.why-waits': 'A lock waits for every older key under its prefix.',
  'locks.more-blockers': 'More keys under this prefix block the lock. If they are data, give the lock its own prefix.',
  'locks.unblock': 'Delete key…',
  'locks.unblock-title': (lock) => `Delete the key that blocks ${lock}?`,
  'locks.unblock-means': 'The first waiter acquires the lock as soon as no older key is left.',
  'locks.unblock-claim': 'If a client created this key and still relies on it, two clients may then hold the lock.',
  'locks.unblock-data':
    'This key is not a lock key and may be application data. To keep it, give the lock another name instead.',
  'locks.unblock-yes': 'Delete key',
  'locks.blocker-changed': (key) =>
    `${key} was not deleted, because it has changed or is not blocking a lock. Check the lock again.`,
  'locks.blocker-protected': (key) =>
    `${key} was not deleted, because a recipe such as settings or a job queue owns it. Give the lock its own prefix.`,
  'locks.did-unblock': (key) => `Deleted the blocking key ${key}.`,

  'locks.leases': 'Other leases',
  'locks.leases-count': (n, all) =>
    `${n < all ? `${n} of ${number(all)} leases` : many(n, 'lease')} not used by locks or services. When a lease expires, etcd deletes its keys.`,
  'locks.leases-internal': (n) => ` Not shown: ${many(n, 'lease')} with only internal marker keys.`,
  'locks.keys': 'Keys',
  'locks.lease': 'Lease ID',
  'locks.ttl': 'TTL',
  'locks.ends-in': 'Expires in',
  'locks.no-keys': 'No keys',
  'locks.not-renewed': 'Not renewed recently',
  'locks.free': 'Release…',
  'locks.end': 'Revoke…',
  'locks.end-title': (n) => (n ? `Revoke this lease and delete ${many(n, 'key')}?` : 'Revoke this lease?'),
  'locks.end-yes': 'Revoke lease',
  'locks.end-means':
    'The client that owns the lease loses every lock and service registration that depends on it. This cannot be undone.',
  'locks.other-keys': 'The lease was not revoked, because its keys have changed. Review them and try again.',
  'locks.did-end': (n) => (n ? `Revoked the lease and deleted ${many(n, 'key')}.` : 'Revoked the lease.'),
};
