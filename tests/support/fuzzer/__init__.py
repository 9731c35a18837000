"""A seeded differential fuzzer for clusters that mix etcd with the bundled server.

    python -m tests.support.fuzzer --etcd 3.6 --seed 1 --requests 100000

Every member applies the same log, so all members must reach the same state. The cluster has two
etcds, which tells a fault of the bundled server from a disagreement between etcds.

``generator`` and ``values`` produce the requests, ``exclusions`` holds back those that break etcd
itself, ``cluster`` sends them, ``comparison`` compares the members, and ``run`` ties them together.
"""
