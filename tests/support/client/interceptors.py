"""Interceptors made from plain functions."""

from etcd_pinwheel import Interceptor


def interceptor(*, per_attempt=False, **hooks):
    """Return an interceptor with these hooks, which take no ``self``."""
    methods = {name: staticmethod(hook) for name, hook in hooks.items()}
    return type("Custom", (Interceptor,), {"per_attempt": per_attempt, **methods})()


def raising(error):
    """Return a hook that raises ``error``."""

    def hook(*_):
        raise error

    return hook
