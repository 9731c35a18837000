"""Raft with learners, as a sans-I/O state machine modeled on etcd-io/raft.

Start at :class:`.core.Raft`. :mod:`.node` holds the state, and :mod:`.invariants` checks it. In
citations, "paper" is the extended Raft paper and "thesis" is Ongaro's dissertation.
"""
