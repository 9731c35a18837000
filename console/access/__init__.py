"""Access control.

gate.py checks the headers of every request. sessions.py identifies the users of the standalone
console, and given_clients.py those of a mounted one.
"""
