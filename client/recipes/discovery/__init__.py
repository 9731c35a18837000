"""Service discovery: instances, their key layouts and liveness tracking.

Start with live_instances.py. Nothing here talks to etcd. aio/recipes/registration.py registers
instances, and aio/recipes/services.py watches them. catalog.py and formats.py support the CLI and
the console, which list all services.
"""
