"""Classes of the lazy decorator behave like those of the standard library."""

import copy
import dataclasses
import inspect
import pickle
import pprint
import subprocess
import sys
from dataclasses import FrozenInstanceError, field
from itertools import product

import pytest

from etcd_pinwheel import Endpoint, lazy_dataclass

NAMES = "frozen", "slots", "kw_only", "eq", "repr"
OPTIONS = [dict(zip(NAMES, each, strict=True)) for each in product((False, True), repeat=5)]


def define(decorator, options):
    @decorator(**options)
    class Base:
        """A base class."""

        name: str
        secret: str = field(default="", repr=False, compare=False)

    @decorator(**options)
    class Sample(Base):
        """A subclass with each kind of field."""

        parts: tuple[int, ...] = field(default_factory=tuple)
        size: int = field(init=False)

        def __post_init__(self):
            object.__setattr__(self, "size", len(self.parts))

    return Sample


def outcome(action):
    try:
        return action()
    except (TypeError, AttributeError) as error:
        return type(error), str(error)


def behavior(cls, options):
    one, same, other = cls(name="a" * 90), cls(name="a" * 90, secret="b"), cls(name="c", parts=(1,))

    @dataclasses.dataclass(frozen=options["frozen"])
    class Extended(cls):
        more: int = 3

    class Plain(cls):
        pass

    return {
        "signature": str(inspect.signature(cls)),
        "params": repr(cls.__dataclass_params__),
        "patterns": cls.__match_args__,
        "missing argument": outcome(cls),
        "positional argument": outcome(lambda: cls("a").name),
        "text": options["repr"] and (repr(one), pprint.pformat(one)),
        "equality": (one == same, one == other, one == Plain(name=one.name)),
        "hash": outcome(lambda: hash(one) == hash(same)),
        "copies": [dataclasses.asdict(each) for each in (copy.copy(other), copy.deepcopy(other))],
        "replace": dataclasses.astuple(dataclasses.replace(other, parts=(1, 2))),
        "subclass": dataclasses.asdict(Extended(name="a")),
        "assign": outcome(lambda: setattr(Plain(name="a"), "name", "b")),
        "delete": outcome(lambda: delattr(other, "name")),
    }


@pytest.mark.parametrize("options", OPTIONS, ids=lambda each: "-".join(filter(each.get, each)))
def test_a_class_behaves_like_an_ordinary_dataclass(options):
    lazy, usual = (define(each.dataclass, options) for each in (lazy_dataclass, dataclasses))
    assert behavior(lazy, options) == behavior(usual, options)


@pytest.mark.parametrize("slots", [False, True])
def test_only_a_subclass_of_a_frozen_class_may_add_attributes(slots):
    cls = define(lazy_dataclass.dataclass, {"frozen": True, "slots": slots})
    with pytest.raises(FrozenInstanceError):
        cls("a").extra = 1
    instance = type("Plain", (cls,), {})("a")
    instance.extra = 1
    assert instance.extra == 1
    del instance.extra
    assert not hasattr(instance, "extra")


def test_a_method_of_the_class_is_kept():
    @lazy_dataclass.dataclass(frozen=True)
    class Named:
        def __repr__(self):
            return "own"

    assert repr(Named()) == "own"


def test_an_instance_survives_pickling():
    assert pickle.loads(pickle.dumps(Endpoint("a:1"))) == Endpoint("a:1")


def test_methods_are_compiled_while_the_interpreter_exits():
    program = """
import sys
from etcd_pinwheel.balancers import Drain

class Last:
    def __del__(self, sys=sys, Drain=Drain):
        print("dataclasses" in sys.modules, Drain("a"), Drain("a") == Drain("a"))

last = Last()
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("False Drain(endpoint='a') True\n", "")
