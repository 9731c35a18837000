// One message for each cause in errors.py and connection.js: what failed, why, and the fix.
export default {
  'error.format': (sentences, details) => `${sentences.join(' ')}${details ? ` (${details})` : ''}`,
  'error.retrying': 'Retrying…',
  'error.outcome-unknown': 'The change may or may not have been applied. Check before you try again.',
  'error.last-write': 'If this write filled the database, it may have been applied.',

  // The state of the cluster
  'error.no-space':
    'etcd rejects writes because its database is over the quota (NOSPACE alarm). Compact, defragment and disarm the alarm; see Overview.',
  'error.corrupt':
    "etcd rejects requests because a member's data is corrupt (CORRUPT alarm). Replace or restore that member, then disarm the alarm.",
  'error.no-leader':
    'The cluster has no leader: it has lost quorum, or an election is in progress. Check the members on Overview.',
  'error.rate-limited': 'etcd is overloaded and is rejecting requests. Reduce the load or wait a moment.',
  'error.learner': 'This member is a learner and cannot serve the request. Add a voting member to the endpoints.',
  'error.stale-read': 'Every reachable member lags behind data that was already read. Check the lag on Overview.',
  'error.history-lost': 'The cluster was restored or replaced, so its earlier history is gone.',

  // The connection to etcd
  'error.unreachable':
    'The console cannot reach etcd. Check that the members are running and the endpoints are correct.',
  'error.tls': "The TLS connection to etcd failed. Check the endpoints' scheme, the CA and the client certificate.",
  'error.wrong-cluster': 'The endpoints do not belong to the expected cluster. Check the endpoints and the cluster ID.',
  'error.discovery':
    "The console could not discover the cluster's members. Check the DNS SRV records or the endpoints.",
  'error.timeout': 'etcd did not respond in time. Check Overview for lost quorum or slow members.',
  'error.connection-lost': 'The connection to etcd broke during the request. Check the members on Overview.',
  'error.aborted': 'etcd aborted the request, for example during a leader change. Check the members on Overview.',
  'error.unsupported': 'The server does not support this request. It is an older etcd release, or it is not etcd.',
  'error.response-lost': "The change was applied, but etcd's response was lost. Do not repeat it.",
  'error.response-too-large':
    "etcd's response is too large for the client. Select fewer keys, or raise max_receive_bytes.",
  'error.watch-canceled': 'etcd canceled the watch that keeps this view up to date.',

  // The request
  'error.request-too-large':
    "The request exceeds etcd's size limit, 1.5 MiB by default. Use a smaller value, or raise --max-request-bytes.",
  'error.too-many-operations':
    'The transaction has more operations than etcd allows. Change fewer keys at once, or raise --max-txn-ops.',
  'error.compacted': 'This revision has been compacted. Choose a later point on the timeline.',
  'error.future-revision': 'This revision does not exist yet. Choose an earlier point on the timeline.',
  'error.lease-not-found': 'The lease has expired or was revoked, and its keys were deleted with it.',
  'error.key-not-found': 'The key no longer exists. It was deleted, or its lease expired.',
  'error.member-not-found': 'This member is no longer part of the cluster.',
  'error.invalid-settings': 'The settings are missing or invalid. Correct them and try again.',
  'error.invalid-request': 'The request is invalid.',
  'error.rejected': 'etcd rejected the request.',
  'error.failed': 'The request failed.',

  // Authentication and permissions
  'error.token-required': 'This browser has no session. Open the URL that pinwheel console printed.',
  'error.unauthenticated': 'etcd requires a valid login. Reload the page and log in.',
  'error.session-ended': 'Your session has ended. Reload the page and log in again.',
  'error.signed-out': 'You are not signed in, or your sign-in has expired. Reload the page.',
  'error.no-auth-token': "The console could not get an auth token for etcd. Check the client's token setting.",
  'error.read-denied':
    'Your etcd user has no read permission for these keys. Ask an administrator for a role that grants it.',
  'error.write-denied':
    'Your etcd user has no write permission for these keys. Ask an administrator for a role that grants it.',
  'error.marker-denied': 'Your etcd user has no permission for the marker keys that make this write safe to retry.',
  'error.admin-denied': "This requires etcd's root role. Log in as a user who has it.",

  // The console
  'error.console-unreachable': 'The console is not responding. Check that it is running and reachable.',
  'error.read-only': 'This console is read-only. To make changes, start it with --write, or mount it with write=True.',
  'error.body-too-large':
    "The request exceeds the console's limit of 8 MiB, or the limit of a proxy. Use a smaller value or file.",
  'error.proxy-rate-limited': 'A proxy in front of the console is limiting requests. Wait a moment.',
  'error.not-found': 'The console does not know this request. It may have been upgraded or moved; reload the page.',
  'error.host-not-allowed': 'The console does not accept this host name. Add it with --allowed-host.',
  'error.cross-site':
    'The console rejected the request as cross-site. Configure your proxy to forward the Host header.',
  'error.client-config': "The console's etcd client is misconfigured. Correct the setting and restart the console.",
  'error.client-unusable':
    "The console's etcd client belongs to another process or event loop. Create it in the worker that serves the console.",
  'error.internal': 'The console failed with an internal error. Its log has the details.',
  'error.page': 'The page failed with an unexpected error. Reload it.',
};
