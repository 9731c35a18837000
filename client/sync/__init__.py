# Generated from client/aio/__init__.py by client/regenerate.py: edit that file.
"""The blocking client.

Start reading at client.py. Code that differs between asyncio and threads is in drivers/.
"""

__generated__ = True  # for process/reentrancy.py
