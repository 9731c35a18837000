"""Replication: the Raft driver, the replica, periodic snapshots and snapshot transfer.

Start at consensus.py.
"""
