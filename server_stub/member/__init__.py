"""A cluster member's components and lifecycle.

Start with :mod:`.member`, which wires the components together, and :mod:`.lifecycle`, which starts
and stops them.
"""
