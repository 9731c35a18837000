"""The thresholds of the properties."""

DETECTION_SECONDS = 3.0
"""The time that a client gets to adapt after the leader or the state of any member changes."""
HUNG_WATCH_SECONDS = 4.0
LEADERLESS_WATCH_SECONDS = 5.0
LAGGING_WATCH_SECONDS = 30.0
"""The times in which an idle watch leaves a member. A partitioned member gets 6 s, of which at
least one passes before it knows that it has no leader."""
WATCH_TRY_SECONDS = 1.0
"""The addition for each new stream that a gRPC balancer sends to an unusable member."""
MIN_CALL_TRIES = 3
MIN_LEASE_TRIES = 8
"""The tries that a gRPC balancer must have sent to unusable members to excuse a failure."""
RECOVERY_SECONDS = 20.0
"""The time after the last repair by which every policy is back at its baseline. It is the default
``probe_interval``, and longer than a keepalive ping and a reconnect take."""
OBSERVATION_SECONDS = 4.0
"""The time for which the calls continue after that."""
HEALTHY_CALL_SECONDS = 1.0
"""The longest call on a cluster without faults."""
MAX_DRILL_SECONDS = 20.0
"""The longest wait for a watch to leave a silent member at the end of a run."""
STOP_SECONDS = 2.0
"""The longest graceful stop of a member in a cluster without other faults."""
CLOSE_SECONDS = 2.0
"""The documented limit of ``close()``."""
LEADER_BACKOFF_SECONDS = 30.0
"""The longest backoff of a leader task, which may therefore need this much more to recover."""
SLACK_SECONDS = 0.5
"""The allowance on a documented time limit, in which a thread may be preempted many times."""
MAX_VIOLATION_RATE = 0.005
"""The share of seeds that may violate liveness or recovery for a while, under several faults."""
MIN_REGRET_CALLS = 3
MIN_REGRET_SHARE = 0.2
"""Regret is material from this many more failed calls, and this share of those during faults."""
REGRET_SEEDS = 3
"""The number of timings that must all show that share. One policy can be lucky in one run."""
SLOW_RESPONSE_ATTEMPTS = 3
"""The number of times that the members may have to prepare one slow watch response, besides once
for each connection that the client replaces meanwhile."""
