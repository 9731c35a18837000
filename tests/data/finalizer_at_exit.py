"""An application that makes calls in a finalizer at interpreter shutdown, and prints each outcome.

Arguments: the client's settings, the calls by name, and the expressions to evaluate beforehand.
It imports no more than an application must, so that it hides no missing import.
"""

import builtins
import os
import sys

from etcd_pinwheel import Client, put
from etcd_pinwheel.protos import etcdserverpb, rpcs


class Worker:
    def __init__(self, settings, calls, before):
        self.names = {"etcd": Client(**settings), "put": put, "rpcs": rpcs, "pb": etcdserverpb}
        self.calls = calls
        self.held = [eval(each, self.names) for each in before]

    def __del__(self, write=os.write, is_finalizing=sys.is_finalizing, builtins=builtins):
        def report_import(name, *arguments, **keywords):
            try:
                return original(name, *arguments, **keywords)
            except ImportError:  # the client might catch it
                write(2, f"cannot import {name}\n".encode())
                raise

        assert is_finalizing()
        original, builtins.__import__ = builtins.__import__, report_import
        for name, call in self.calls.items():
            try:
                eval(call, self.names)
                outcome = "ok"
            except Exception as error:
                outcome = f"{type(error).__name__}: {str(error)!r}"
            write(1, f"{name} -> {outcome}\n".encode())
        builtins.__import__ = original


worker = Worker(*map(eval, sys.argv[1:]))
