"""Failure detection, and the limits on the extra work that it causes. No I/O.

- monitor.py is the owner. It decides which connections to avoid, check and eject, and when to hold
  writes. connection.py has the state that it keeps for each connection.
- signal.py measures how fast the cluster responds, and budget.py limits the extra work.
- hedges.py and retries.py decide when a second attempt races the first (interceptors/race.py).
- limits.py has the time limits.

The channel owns one of each object, and channel/spare.py opens the only extra connection.
"""
