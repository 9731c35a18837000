"""The channel: one subchannel per endpoint, opened and closed as the balancer directs.

Start with channel.py, which drives the balancer, and pool.py, which owns the connections.
subchannel.py has a connection's states and transitions, and history.py reports restores.

Each piece of state has one owner, which tests/unit/client/channel/test_structure.py checks:

    Dispatcher      the lock, the queue of deferred work, the timer and the waiting calls
    Channel         the balancer, and the counts of calls in flight and of held writes
    Pool            every subchannel and its state, and each endpoint's connectivity and backoff
    Resolver        the endpoints, and the addresses of their DNS names
    Checks          the client's own requests, whose findings replace a connection's ServerInfo
    ClusterGuard    the vote on the cluster ID
    History         the cluster ID in use, the highest revision, the epoch and the subscribers
    Session         the token, the login in flight and its backoff (in the auth package)
    Monitor         which connections to avoid, check and eject, and which writes to hold (liveness)
    Spare           the one extra connection
    the balancer    which endpoints to connect to and pick

Decisions are made under the dispatcher's lock. I/O and callbacks run after it is released.
"""
