"""Access control.

gate.py checks the headers of every request. sessions.py identifies the users of the standalone
console. For a mounted one, authorization.py admits requests and given_clients.py finds the clients.
"""
