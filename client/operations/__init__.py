"""etcd's unary operations, written once as I/O-free flows that both clients run.

The public methods in client/aio call these flows and carry the user documentation. Start reading
with kv.py.

**Judge a request by what it costs etcd, not by the size of its response.** These rules come from
the source of etcd 3.4 to 3.7 (``executeRange``, ``rangeKeys``, ``applyCompare``, ``syncWatchers``):

* Every range read walks the index of its whole range to count the keys, whatever its limit. Keep
  the range narrow. To learn only the store's revision, read a single key.
* ``count_only`` loads no value. A plain read with a limit loads one more value than the limit.
* ``keys_only`` loads the values anyway before 3.7. So it needs pages as small as any other read.
* A sort order or a revision filter turns the limit off. etcd loads the whole range, filters it,
  sorts the rest and only then applies the limit. Add ``keys_only``, which 3.7 serves from its
  index, and split a large range by key.
* A comparison loads every value in its range, whatever its target.
* A transaction with a write in any branch is a Raft entry. Every member executes its comparisons
  and reads while all other writes wait.
* A watch that starts at a past revision loads every change in the whole store since then, also
  those of other keys. ``prev_kv`` adds a read per event. Filters save only the message.
"""
