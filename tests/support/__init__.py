"""Everything that tests share: fixtures, fakes, harnesses and pytest plugins.

Tests import from this package, and never from each other or from a ``conftest.py``.
"""
