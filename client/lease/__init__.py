"""Leases: their grant, their renewal on shared streams, and their release.

Start with the state machine in keep_alive.py.
"""
