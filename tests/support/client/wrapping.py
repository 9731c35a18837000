"""Wrappers around every public method of the blocking client, like those of a tracing library."""

import inspect
from functools import wraps

import etcd_pinwheel
from etcd_pinwheel.client import sync

_SYNTAX = {"__enter__", "__exit__", "__iter__", "__next__", "__getitem__", "__len__", "__bool__"}


def wrap_public_methods(monkeypatch):
    """Wrap the methods and properties. Return a set that gets the name of each one called."""
    called = set()

    def traced(function):
        @wraps(function)
        def wrapper(*args, **kwargs):
            called.add(function.__qualname__)
            return function(*args, **kwargs)

        return wrapper

    for kind in _classes():
        for name, member in list(vars(kind).items()):
            if name.startswith("_") and name not in _SYNTAX:
                continue
            if inspect.isfunction(member):
                monkeypatch.setattr(kind, name, traced(member))
            elif isinstance(member, property):
                monkeypatch.setattr(kind, name, member.getter(traced(member.fget)))
    return called


def _classes():
    """Yield the documented classes and their bases."""
    exported = [getattr(etcd_pinwheel, name) for name in etcd_pinwheel.__all__]
    bases = {base for each in exported if isinstance(each, type) for base in each.__mro__}
    yield from (each for each in bases if each.__module__.startswith(sync.__name__))
