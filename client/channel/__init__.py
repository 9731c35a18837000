"""The channel: one subchannel per endpoint, opened and closed as the balancer directs.

Start with channel.py. subchannel.py models a single connection, and probe.py checks a member's
health.
"""
