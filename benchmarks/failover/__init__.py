"""The failover benchmark, which measures clients while a cluster member fails.

``plan`` describes the runs, ``run`` injects one fault under load, and ``benchmark`` executes a plan
and reports the results. Each client runs in a separate ``worker`` process.
"""
