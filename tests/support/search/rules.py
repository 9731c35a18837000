"""The guarantee that each rule checks, grouped by the page of the manual that gives it."""

RULES = {
    # client/operations.md
    "safety.linearizable": "Reads, batched gets, writes and transactions are linearizable.",
    "safety.scan": "pages() and get_many() return every key, at one revision.",
    "safety.bulk": "put_many() reports which keys it wrote and which it did not.",
    # client/retries.md and client/errors.md
    "safety.not_applied": "A write that raises NotSent or Refused is never applied.",
    "safety.once": "Only at_least_once applies a write twice.",
    "safety.timeout": "A timeout limits the whole call.",
    "safety.no_space": "A plain write to a full store raises NoSpace at once.",
    "safety.crash": "The client raises only its documented errors.",
    # client/watches.md
    "safety.watch": "A watch delivers every change, once and in order.",
    "safety.watch_error": "Only a compaction or a restore ends a watch.",
    "recovery.watch": "A watch resumes after any outage.",
    # client/leases.md
    "safety.lease": "lost is set before the server lets a lease or its claim expire.",
    "safety.ttl": "A key with a TTL expires, but not early.",
    "liveness.lease": "A lease survives while a member is usable.",
    # client/locks.md
    "safety.lock": "A lock has one holder, and its fence increases with each holder.",
    "safety.condition": "A held lock's condition is true, also in an enclosing namespace.",
    "safety.fence": "A fenced write is applied only while the lock is held.",
    "safety.eviction": "A holder learns within one TTL that its key was deleted.",
    "safety.lost_block": "Leaving a lock's block raises ClaimLost if the lock was lost.",
    "safety.withdrawal": "A waiter that times out removes its claim before it raises.",
    "safety.election": "The oldest candidate is the only leader.",
    "safety.observer": "observe() yields each leader in order.",
    "recovery.lock": "A lock can be acquired again after any outage.",
    # client/processes.md
    "safety.close": "close() takes at most 2 s, and ends every operation.",
    "safety.close_error": "An operation that close() ends or precedes raises ClientClosed.",
    "safety.close_release": "close() releases leases and locks.",
    "safety.close_holder": "close() releases no lock or job before its holder has left.",
    "safety.close_attempt": "close() neither uses an attempt of a running job nor delays it.",
    "safety.leak": "No thread, task, timer or socket outlives close().",
    # client/configuration.md
    "recovery.endpoints": "With sync_interval, the endpoints become the voting members.",
    # recipes/index.md
    "safety.namespace": "A namespace confines every key, except for markers.",
    "recovery.recipe": "Recipes work again after any outage.",
    "safety.alarm": "lead(), once(), run(), a waiting take() and register() wait out an alarm.",
    # recipes/counters.md
    "safety.counter": "Each add(), which is an atomic update, is applied exactly once.",
    "safety.transaction": "transact() commits its writes atomically and exactly once.",
    "safety.isolation": "transact() runs again if a key that it has read changes.",
    "safety.party": "A member of a party is listed until it leaves.",
    "safety.semaphore": "A semaphore admits its oldest claims, up to the limit.",
    "safety.read_lock": "A lock admits readers or one writer, in order.",
    "safety.barrier": "A barrier blocks until it is released.",
    "safety.double_barrier": "A double barrier's participants enter and leave together.",
    # recipes/jobs.md and recipes/leader.md
    "safety.job": "A job is not lost, stuck, held twice, miscounted or run after done().",
    "safety.job_order": "Jobs are taken by priority, and then in the order they were added.",
    "safety.dead_letter": "A job moves to the dead-letter queue after its last attempt.",
    "safety.job_delay": "A delayed job is not taken early.",
    "safety.job_dedup": "A dedup_key admits one unfinished job.",
    "safety.scheduled_job": "once() returns when the period is done, and does not repeat it.",
    "safety.finished_job": "once() keeps its turn until a finished job is recorded.",
    "safety.stopped_job": "once() records no job that was told to stop.",
    "safety.leader_overlap": "Two leaders' functions overlap only after a lease has expired.",
    "safety.resignation": "A leader keeps its lease until its function has ended.",
    "recovery.leader_task": "An open leader task leads again, whatever has failed.",
    # recipes/mirror.md
    "safety.cache": "A watch cache converges to the store.",
    "safety.cache_sync": "After sync(), a snapshot is one revision with every earlier write.",
    # recipes/services.md
    "safety.services": "A service watcher follows the registered instances, and catches up.",
    "safety.grace": "Instances that disappear together are kept for the grace period.",
    "recovery.registration": "An instance registers again after losing its lease or key.",
    # recipes/settings.md
    "safety.settings": "Settings follow an instance's releases in order, and catch up.",
    "safety.publish": "A release is stored once, and never overwritten.",
    # load-balancing/safeguards.md
    "safety.monotonic": "A serializable read is no older than what the client has seen.",
    "safety.cluster": "A member of another cluster serves no call.",
    # load-balancing/health-aware.md and load-balancing/health-aware.md
    "liveness.call": "Calls succeed while a member is usable.",
    "liveness.watch": "Events arrive while a member is usable.",
    "liveness.maintenance": "A rolling restart or leader transfer fails only writes in flight.",
    "liveness.stop": "Streams do not delay a member's graceful stop.",
    "recovery.call": "Calls are fast again after the repair.",
    "recovery.detection": "Failure detection is fast again after the repair.",
    "recovery.second_fault": "After the repair, a client survives a fault as a new one does.",
    "recovery.slow_response": "A watch gets an event that is slow to prepare, in three attempts.",
    "recovery.rotation": "Ejected members return to the rotation.",
    "recovery.leader": "Writes return to the leader.",
    "load.requests": "A client adds few requests of its own, and fewer while nobody responds.",
    "load.connections": "A client opens few connections, and fewer while nobody responds.",
    "load.logins": "With any policy, a client waits for a slow login instead of repeating it.",
    "regret.calls": "health_aware does not fail materially more calls than round_robin.",
    # server/clusters.md
    "recovery.cluster": "Every member serves again after the repair.",
}
