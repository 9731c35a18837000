import maintenance from './overview-maintenance.js';
import { and, many, number } from './words.js';

/** Return names as the subject of a verb: "a is" or "a and b are". */
const subject = (names, singular, plural) => `${and(names)} ${names.length > 1 ? plural : singular}`;

export default {
  ...maintenance,

  // Headline: health
  'overview.fine': 'Healthy',
  'overview.degraded': 'Degraded',
  'overview.stopped': 'Unavailable',
  'overview.silent': 'Unavailable',
  'overview.not-noted': 'Unknown',

  // Headline: cause
  'overview.silent-more': 'No member is reachable.',
  'overview.no-quorum': (down, required, voters) =>
    `Lost quorum: ${voters - down.length} of ${many(voters, 'voter')} reachable, ${required} required.`,
  'overview.no-leader': 'No leader is elected.',
  'overview.no-token': 'Authentication fails on every member.',
  'overview.corrupt': (names) => `CORRUPT alarm on ${and(names)}.`,
  'overview.no-space': (names) => `NOSPACE alarm on ${and(names)}.`,
  'overview.down': (names) => `${subject(names, 'is', 'are')} unreachable.`,
  'overview.cut-off': (names) => `${subject(names, 'is', 'are')} partitioned from the leader.`,
  'overview.leader-unreachable': (name) => `The leader, ${name}, is unreachable.`,
  'overview.defragmenting': (name) => `${name} is being defragmented.`,
  'overview.learner-down': (names) =>
    `${names.length > 1 ? 'Learners' : 'Learner'} ${subject(names, 'is', 'are')} unreachable.`,
  'overview.not-started': (n) => `${many(n, 'member was', 'members were')} added but never started.`,
  'overview.near-quota': (percent, name) => `The database of ${name} is at ${percent}% of its quota.`,
  'overview.look': (n) => `Diagnostics found ${many(n, 'issue')}.`,
  'overview.late': (names) => `${subject(names, 'is', 'are')} lagging behind the leader.`,
  'overview.kept-from': 'Member status requires the root role.',
  'overview.asked': (names) => `Waiting for the status of ${and(names)}.`,
  'overview.unlisted': (names) => `${subject(names, 'is', 'are')} not monitored.`,
  'overview.learning': (names) =>
    `${names.length > 1 ? 'Learners' : 'Learner'} ${subject(names, 'is', 'are')} catching up.`,
  'overview.alone': 'The cluster has a single voter.',
  'overview.all-data': (n) => `${n === 2 ? 'Both' : `All ${n}`} members are in sync.`,
  'overview.not-noted-more': 'No member state was recorded at this time.',

  // Headline: impact
  'overview.impact-silent': 'The cluster is down, or the console cannot reach it over the network.',
  'overview.impact-no-quorum': 'Writes and linearizable reads fail until a majority of the voters is back.',
  'overview.impact-no-leader': 'Writes and linearizable reads fail until a quorum of voters completes an election.',
  'overview.impact-no-token': 'Clients cannot log in, most likely because the members have lost quorum.',
  'overview.impact-corrupt': 'The cluster rejects all writes, and reads may fail or return wrong data.',
  'overview.impact-no-space':
    'The cluster has quorum but rejects writes until you free space and disarm the alarm; reads and deletes still work.',
  'overview.impact-blocked': 'The cluster has no quorum without this member, so requests wait until it finishes.',
  'overview.impact-tolerance': (spare) =>
    spare
      ? `Reads and writes work, and quorum can survive ${many(spare, 'voter failure')}.`
      : 'Reads and writes work, but the next voter failure will lose quorum and stop them.',
  'overview.impact-election': 'If the leader is down, writes pause until the other voters elect a new one.',
  'overview.impact-learner': 'Reads and writes work, because learners do not count toward quorum.',
  'overview.impact-near-quota': 'Writes work for now, but at 100% etcd raises the NOSPACE alarm and rejects them.',
  'overview.impact-problems': 'Some clients may be affected, as described under Diagnostics.',
  'overview.impact-lag': 'Writes work, but reads from a lagging member are slow or stale.',
  'overview.impact-slow-writes': 'Writes are slow, because quorum depends on a lagging member.',
  'overview.impact-denied': 'The members respond, but this user cannot check the leader, lag or database size.',
  'overview.impact-pending': 'The health of the cluster is known once the members respond or time out.',
  'overview.impact-unlisted':
    'The console cannot use the advertised client URLs, so it may miss a failure until you add every member to its endpoints.',
  'overview.impact-past': 'This past state is based on member roles only, because alarms and sizes are not recorded.',
  'overview.impact-no-record': 'The console records member roles only while it is running.',

  // Member table
  'overview.members': 'Members',
  'overview.quorum': ({ voters, required, reachable, unchecked }) =>
    `${reachable} of ${many(voters, 'voter')} reachable${unchecked ? ` (${unchecked} not checked)` : ''}, ${required} required for quorum`,
  'overview.column-name': 'Name',
  'overview.column-status': 'Status',
  'overview.column-role': 'Role',
  'overview.column-address': 'Address',
  'overview.column-id': 'ID',
  'overview.column-version': 'Version',
  'overview.column-term': 'Term',
  'overview.column-lag': 'Lag (entries)',
  'overview.column-latency': 'Latency',
  'overview.column-in-use': 'DB in use',
  'overview.column-size': 'DB size / quota',
  'overview.leader': 'Leader',
  'overview.follower': 'Follower',
  'overview.learner': 'Learner',
  'overview.milliseconds': (n) => `${n} ms`,
  'overview.size': (size, quota, percent) => `${size} / ${quota} (${percent}%)`,
  'overview.size-no-quota': (size) => `${size} / not reported`,
  'overview.no-quota':
    'etcd reports its quota only from version 3.6. Check --quota-backend-bytes; the default is 2 GiB.',
  'overview.discovered': (names) =>
    `${subject(names, 'is', 'are')} monitored at the advertised client URL. The other screens use only the console's endpoints, so list every member there for failover.`,
  'overview.member-ok': 'OK',
  'overview.member-defragmenting': 'Defragmenting',
  'overview.member-not-started': 'Never started',
  'overview.member-unreachable': 'Unreachable',
  'overview.member-partitioned': 'Partitioned',
  'overview.member-alarm': (alarms) => alarms.join(', '),
  'overview.member-no-quorum': 'No quorum',
  'overview.member-no-leader': 'No leader',
  'overview.member-read-only': 'Rejects writes',
  'overview.member-no-token': 'Login fails',
  'overview.member-denied': 'Requires root',
  'overview.member-unlisted': 'Not monitored',
  'overview.member-pending': 'No response yet',
  'overview.member-unknown': 'Unknown',
  'overview.member-lagging': 'Lagging',
  'overview.member-near-quota': 'Near quota',

  // Diagnostics
  'overview.findings': 'Diagnostics',
  'overview.findings-past': 'Diagnostics are not recorded for the past.',
  'overview.cause': (text) => `Cause: ${text}.`,
  'overview.checking': 'Running checks…',
  'overview.checked': (when) => `Checked ${when}.`,
  'overview.checked-all': (when) => `No issues found. Checked ${when}.`,
  'overview.checked-others': (when) => `No other issues found. Checked ${when}.`,
  'overview.auth-disabled': 'Authentication is disabled: anyone who can reach etcd has full access.',

  // Recent events
  'overview.events': 'Recent events',
  'overview.no-events': 'No recent events.',
  'overview.released': (app, n) => `${app}: release ${n} became active`,
  'overview.tries': (app, n) => `${app}: canary of release ${n} started`,
  'overview.vanished': (service, name, n) => `${service}: ${n > 1 ? `${n} instances` : `instance ${name}`} expired`,
  'overview.deleted': (n, prefix) => `${many(n, 'key')} deleted${prefix && ` under ${prefix}`}`,
  'overview.took-over': (name) => `${name} became the leader`,

  // Failure simulation
  'overview.if': 'What if a member stops?',
  'overview.if-row': (name) => `${name} stops`,
  'overview.if-hint': 'Select one or more members to simulate a failure. Nothing is actually stopped.',
  'overview.if-several': (names) => `If ${subject(names, 'stops', 'stop')}:`,
  'overview.if-back': 'End simulation',
  'overview.if-same': 'Quorum holds.',
  'overview.if-learner': 'Quorum is unaffected, because learners do not vote.',
  'overview.if-moved': (names) => `${and(names, 'or')} becomes the leader after a brief election.`,
  'overview.if-leads': 'Quorum holds. If this is the leader, a brief election follows.',
  'overview.if-waits': (name) => `Every write then waits for ${name}, which is lagging.`,
  'overview.if-over': (remaining) =>
    `Quorum is lost, and writes fail until ${remaining ? 'enough voters are' : 'the cluster is'} back.`,
  'overview.if-over-now': 'Quorum is already lost.',
  'overview.if-down': (n) => `${n > 1 ? 'These members are' : 'This member is'} already unavailable.`,
  'overview.spare': (n) =>
    n ? `Quorum can survive ${many(n, 'more failure')}.` : 'One more failure would lose quorum.',

  // Cluster diagram
  'overview.picture': 'Writes flow from the clients to the leader, which replicates them to the other members.',
  'overview.clients': 'Clients',
  'overview.leads': 'leader',
  'overview.learns': 'learner',
  'overview.has-all': 'in sync',
  'overview.is-late': (n) => `${number(n)} entries behind`,
  'overview.is-cut-off': 'partitioned',
  'overview.is-not-started': 'never started',
  'overview.is-down': 'unreachable',
  'overview.is-stopped': 'stopped',
  'overview.waits': 'no quorum',
  'overview.is-unknown': 'unknown',
  'overview.rate': (n) => `${n} ${n === '1' ? 'write' : 'writes'} per second`,

  // Timeline
  'overview.each-member': 'One lane per member',
  'overview.role-leads': 'leader',
  'overview.role-learns': 'learner',
  'overview.role-behind': 'lagging',
  'overview.role-down': 'unreachable',
  'overview.role-cut-off': 'partitioned',
  'overview.did-leads': (name) => `${name} became the leader`,
  'overview.did-behind': (name) => `${name} started lagging`,
  'overview.did-down': (name) => `${name} became unreachable`,
  'overview.did-learns': (name) => `${name} is running as a learner`,
  'overview.did-removed': (name) => `${name} was removed`,
  'overview.did-cut-off': (name) => `${name} was partitioned`,
  'overview.after-cut-off': (name) => `${name} reconnected to the leader`,
  'overview.after-down': (name) => `${name} recovered`,
  'overview.after-behind': (name) => `${name} caught up`,
  'overview.after-learns': (name) => `${name} was promoted to voter`,
  'overview.after-removed': (name) => `${name} was added`,

  // Leadership transfer and promotion
  'overview.roles': 'Transfer leadership before you stop the leader.',
  'overview.do-lead': (name) => `Make ${name} leader`,
  'overview.do-promote': (name) => `Promote ${name}`,
  'overview.did-lead': (name) => `${name} is now the leader.`,
  'overview.did-promote': (name) => `${name} is now a voter.`,
  'overview.no-member': (name) => `The cluster has no member named ${name}.`,
};
