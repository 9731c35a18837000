"""The cost of each recipe for etcd, counted in virtual time at several numbers of participants.

::

    python -m tests.support.growth                          # print all costs
    python -m tests.support.growth queue --sizes 20 200     # only workloads with this in their name
    python -m tests.support.growth --write                  # update docs/recipes/index.md
"""
