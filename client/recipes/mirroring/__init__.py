"""Keys as a mapping that stays current: what is known, and what has changed. No I/O.

Begin with contents.py. The mappings themselves are in aio/recipes/mirror.py.
"""
