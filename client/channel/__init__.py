"""The channel: one subchannel per endpoint, opened and closed as the balancer directs.

Start with channel.py, which drives the balancer, and pool.py, which owns the connections.
"""
