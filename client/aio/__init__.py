"""The asyncio client.

Start reading at client.py. Code that differs between asyncio and threads is in drivers/.
"""
