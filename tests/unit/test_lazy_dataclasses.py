"""Lazy dataclasses behave like those of the standard library."""

from __future__ import annotations

import copy
import dataclasses
import inspect
import pickle
import pprint
import subprocess
import sys
import typing
from collections.abc import Callable
from dataclasses import FrozenInstanceError, field
from typing import Any, ClassVar

import pytest

from etcd_pinwheel import lazy_dataclasses

OPTIONS: list[dict[str, bool]] = [
    {"frozen": frozen, "slots": slots, **others}
    for frozen in (False, True)
    for slots in (False, True)
    for others in ({}, {"kw_only": True}, {"eq": False}, {"repr": False})
]


def fruit(decorator: Callable[..., Any], **options: bool) -> Any:
    """Make a class with every kind of field that the package uses."""

    @decorator(**options)
    class Fruit:
        """Something to eat."""

        __qualname__ = "Fruit"  # where pickle finds it
        kinds: ClassVar[int] = 3
        name: str
        weight: float = 1.5
        tags: list[str] = field(default_factory=list)
        note: str = field(default="", repr=False, compare=False)

        def __post_init__(self) -> None:
            if self.weight < 0:
                raise ValueError("lighter than air")

    globals()["Fruit"] = Fruit
    return Fruit


def behaviour(cls: Any, changes: Callable[[Any], None]) -> list[Any]:
    """Return what a program sees of a class."""
    apple = cls(name="apple")
    pear = cls(name="pear", weight=2, tags=["green"], note="ripe")
    seen = [
        repr(pear).partition(" object at ")[0],
        pprint.pformat(pear, width=20).partition(" object at ")[0],
        repr(cls.__dataclass_params__),
        [apple == other for other in (cls(name="apple"), cls(name="apple", note="sour"), pear, 1)],
        str(inspect.signature(cls)),
        typing.get_type_hints(cls.__init__),
        cls.__init__.__qualname__,
        cls.__match_args__,
        dataclasses.asdict(pear),
        dataclasses.astuple(dataclasses.replace(pear, weight=3)),
        [vars(type(each)).keys() for each in dataclasses.fields(cls)],
        apple.tags is cls(name="apple").tags,
        cls.__hash__ is None,
        [each.__reduce_ex__(4)[2] for each in (apple, pear)],
        [dataclasses.astuple(each(pear)) for each in (copy.copy, copy.deepcopy)],
        dataclasses.astuple(pickle.loads(pickle.dumps(pear))),
        cls.kinds,
        cls.__doc__,
    ]
    for attempt in (
        lambda: cls(),
        lambda: cls(name="helium", weight=-1),
        lambda: setattr(pear, "weight", 4),
        lambda: delattr(pear, "name"),
        lambda: changes(cls),
    ):
        try:
            seen.append(attempt())
        except Exception as error:
            seen.append((type(error), str(error)))
    return seen


@pytest.mark.parametrize("options", OPTIONS, ids=str)
def test_a_program_sees_no_difference(options: dict[str, bool]) -> None:
    def inherit_unfrozen(cls: Any) -> None:
        dataclasses.dataclass(type("Banana", (cls,), {"__annotations__": {}}))

    lazy, usual = (
        behaviour(fruit(decorator, **options), inherit_unfrozen)
        for decorator in (lazy_dataclasses.dataclass, dataclasses.dataclass)
    )
    assert lazy == usual


@pytest.mark.parametrize("slots", [False, True])
def test_frozen_objects_are_hashed_by_the_fields_that_are_compared(slots: bool) -> None:
    @lazy_dataclasses.dataclass(frozen=True, slots=slots)
    class Point:
        """Two numbers."""

        x: int
        y: int = 0
        label: str = field(default="", compare=False)

    assert len({Point(1), Point(1, 0, "a"), Point(1, 1)}) == 2


@pytest.mark.parametrize("decorator", [lazy_dataclasses.dataclass, dataclasses.dataclass])
def test_frozen_classes_can_be_inherited_from(decorator: Callable[..., Any]) -> None:
    base = fruit(lazy_dataclasses.dataclass, frozen=True)

    @decorator(frozen=True)
    class Tin(base):
        """Fruit that keeps."""

        years: int = 5

    tin = Tin("peach", years=3)
    assert dataclasses.astuple(tin) == ("peach", 1.5, [], "", 3)
    assert tin != Tin("peach")
    with pytest.raises(FrozenInstanceError):
        tin.years = 4

    class Eaten(base):
        """No dataclass: it may have attributes of its own."""

        def __init__(self, name: str) -> None:
            super().__init__(name)
            self.by = "me"

    eaten = Eaten("plum")
    assert (eaten.name, eaten.by) == ("plum", "me")
    with pytest.raises(FrozenInstanceError):
        eaten.name = "prune"


@pytest.mark.parametrize("decorator", [lazy_dataclasses.dataclass, dataclasses.dataclass])
def test_a_release_with_fewer_fields_may_have_pickled_an_object(
    decorator: Callable[..., Any],
) -> None:
    cls = fruit(decorator, frozen=True, slots=True)
    apple = cls.__new__(cls)
    apple.__setstate__(["apple", 1.5])
    assert (apple.name, apple.weight) == ("apple", 1.5)


def test_methods_of_the_class_itself_are_kept() -> None:
    @lazy_dataclasses.dataclass(frozen=True)
    class Word:
        """Text in any case."""

        text: str

        def __eq__(self, other: object) -> bool:
            return isinstance(other, Word) and self.text.lower() == other.text.lower()

        def __hash__(self) -> int:
            return hash(self.text.lower())

        def __repr__(self) -> str:
            return self.text

    assert {Word("a"), Word("A")} == {Word("a")}
    assert repr(Word("b")) == "b"


def test_a_method_is_written_once() -> None:
    cls = fruit(lazy_dataclasses.dataclass)
    assert not inspect.isfunction(vars(cls)["__init__"])
    cls("fig")
    written = vars(cls)["__init__"]
    cls("date")
    assert inspect.isfunction(written)
    assert vars(cls)["__init__"] is written


def test_objects_that_clean_up_when_python_ends_may_be_the_first_to_use_a_class() -> None:
    program = """if True:
        from etcd_pinwheel.balancers import Drain

        class Last:
            def __del__(self):
                print({Drain("a"), Drain("a")})

        last = Last()
        last.itself = last
    """
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stderr == ""
    assert done.stdout == "{Drain(endpoint='a')}\n"
