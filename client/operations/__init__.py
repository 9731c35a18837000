"""etcd's unary operations, written once as I/O-free flows that both clients run.

The public methods in client/aio call these flows and carry the user documentation. Start reading
with kv.py.
"""
