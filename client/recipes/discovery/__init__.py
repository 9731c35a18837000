"""Service discovery without I/O: what an instance is, how it is stored, and which ones are alive.

Begin with live_instances.py. What registers and follows is in aio/recipes: registration.py and
services.py. catalog.py and formats.py are for those who look at all services.
"""
