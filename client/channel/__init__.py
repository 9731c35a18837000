"""One connection to each endpoint, opened and closed as the balancer says.

Begin with pool.py; link.py is one connection, probe.py asks a member how it is.
"""
