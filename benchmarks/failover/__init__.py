"""The failover benchmark: what clients experience when a cluster member fails.

``plan`` says what to run, ``run`` injects one fault under load, and ``benchmark`` runs a plan and
reports the results. Each client runs in its own ``worker`` process.
"""
