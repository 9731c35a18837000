"""The public surface of a release, as data: names, signatures, settings, commands, flags, fixtures.

    python -m tests.support.promises.surface <commit>    # replaces tests/promises/surface.json

Record releases only. The recorder reads the commit's own code, exported with ``git archive``, and
keeps the names and members that its API index lists.

A class is a table: ``class`` lists its public bases, ``()`` is its constructor, and the other rows
are attributes with their types and methods with their signatures. Inherited rows are in the table
of the base. Where a type has no public name, as that of ``client.members``, its table is in place
of the type. Names of ``etcd_pinwheel`` have no prefix, others the last part of their module's name.
"""

import ast
import dataclasses
import inspect
import json
import os
import re
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import cache, cached_property
from importlib import import_module
from pkgutil import resolve_name
from types import ModuleType
from typing import Any, TypeAlias, TypeAliasType, get_args, get_origin, get_overloads

from tests.support.paths import PROMISES

from .interfaces import CHECKOUT, NAME_LISTS, project_table
from .spelling import Names, Spelling, annotations_of, evaluate, is_ours, names_of, signature_of

Table: TypeAlias = dict[str, Any]

RECORD = PROMISES / "surface.json"
COMPAT = "etcd_pinwheel.compat.etcd3"
COMPAT_SUBMODULES = {
    f"{COMPAT}.client": "Alarm Endpoint Etcd3Client EtcdTokenCallCredentials KVMetadata "
    "MultiEndpointEtcd3Client Status Transactions client",
    f"{COMPAT}.events": "DeleteEvent Event PutEvent new_event",
    f"{COMPAT}.exceptions": "ConnectionFailedError ConnectionTimeoutError Etcd3Exception "
    "InternalServerError NoServerAvailableError PreconditionFailedError RevisionCompactedError "
    "WatchTimedOut",
    f"{COMPAT}.leases": "Lease",
    f"{COMPAT}.locks": "Lock",
    f"{COMPAT}.members": "Member",
    f"{COMPAT}.transactions": "BaseCompare Create Delete Get Mod Put Txn Value Version",
    f"{COMPAT}.utils": "increment_last_byte lease_to_id prefix_range_end "
    "response_to_event_iterator to_bytes",
    f"{COMPAT}.watch": "Watch WatchResponse Watcher",
}
"""python-etcd3's names in each submodule. These modules have no ``__all__``."""
COMPAT_INTERNAL = {"kept", "let_expire", "native", "options", "own"}
"""Attributes of the compat classes that python-etcd3 lacks and only this package uses."""
MODULES = (
    "etcd_pinwheel",
    "etcd_pinwheel.balancers",
    "etcd_pinwheel.client.errors",
    "etcd_pinwheel.client.balancing",
    "etcd_pinwheel.client.interceptors",
    "etcd_pinwheel.testing",
    "etcd_pinwheel.server_stub.local",
    "etcd_pinwheel.console",
    COMPAT,
    *COMPAT_SUBMODULES,
)
"""The public modules. Append new ones: the first module that exports an object names it."""
SYNTAX = {
    *("__enter__", "__exit__", "__aenter__", "__aexit__", "__await__", "__call__"),
    *("__iter__", "__next__", "__aiter__", "__anext__", "__len__", "__getitem__", "__contains__"),
    *("__bool__", "__eq__", "__ne__", "__lt__", "__gt__"),
}
"""Methods behind syntax, which are public where a class of the package defines them."""

OVERLOAD = " overload "
"""Between a method's name and the number of one of the ways to call it, for type checkers."""
SHOWN = re.compile(
    r"from (etcd_pinwheel[\w.]*) import (\([^)]*\)|[\w, ]+)|\b(etcd_pinwheel[\w.]*)\.(\w+)"
)
"""An import statement or a fully qualified name in an example or a page."""


def read_modules() -> Table:
    """Describe the public modules of the package that Python imports."""
    modules = {name: import_module(name) for name in MODULES}
    public = {}
    for module in reversed(modules.values()):  # the shortest name wins
        for name in public_names(module):
            public[id(getattr(module, name))] = prefix_of(module.__name__) + name
    reader = Reader(Spelling(public))
    return {name: reader.module(module) for name, module in modules.items()}


@cache
def api_index() -> dict[str, set[str]]:
    """Return each name in the API index, with the members and fields that are listed for it."""
    text = (CHECKOUT / "docs" / "reference" / "api.md").read_text("utf-8")
    index: dict[str, set[str]] = {}
    for entry in text.split("\n- ")[1:]:
        heading = entry.partition("\n")[0]
        names = re.findall(r"\[\*\*`(\w+)`", heading) or re.findall(r"^\[`(\w+)", heading)
        constructor = "".join(re.findall(r"`\((.*?)\)`", heading))
        members = {*re.findall(r"`(\w+)", entry), *re.findall(r"\w+", constructor)}
        if constructor:
            members.add("()")
        for name in names:
            index.setdefault(name, set()).update(members)
    return index


def public_names(module: ModuleType) -> list[str]:
    """Return python-etcd3's names in a compat module, and those of the API index in any other."""
    if module.__name__ == COMPAT:
        return sorted(module.__all__)
    if listed := COMPAT_SUBMODULES.get(module.__name__):
        return sorted(name for name in listed.split() if hasattr(module, name))
    exported = getattr(module, "__all__", None) or dir(module)
    return sorted(name for name in exported if name in api_index())


def is_public_member(kind: type, name: str) -> bool:
    """Return whether an application may use a member of a class."""
    if name.startswith("_"):
        return name in SYNTAX
    if kind.__module__.startswith(COMPAT):
        return name not in COMPAT_INTERNAL
    if name == "()":  # test doubles raise our exceptions, whose constructors the index omits
        return issubclass(kind, BaseException) or name in api_index()[kind.__name__]
    return any(name in api_index().get(each.__name__, ()) for each in kind.__mro__)


def prefix_of(module: str) -> str:
    """Return what stands before the names of a module."""
    return "" if module == "etcd_pinwheel" else module.rpartition(".")[2] + "."


class Reader:
    """Reads modules and classes."""

    def __init__(self, spelling: Spelling) -> None:
        self._spelling = spelling

    def module(self, module: ModuleType) -> Table:
        return {name: self._named(module, name) for name in public_names(module)}

    def _named(self, module: ModuleType, name: str) -> Table | str:
        value = getattr(module, name)
        if inspect.ismodule(value):
            return "module"
        written = self._spelling.public[id(value)]
        if written != prefix_of(module.__name__) + name:
            if inspect.isclass(value) and written.rpartition(".")[2] != name:
                return f"= {written}"
            if not inspect.isfunction(value) or written.rpartition(".")[2] == name:
                return written  # it is described there
        is_alias = get_origin(value) or isinstance(value, TypeAliasType)
        if is_alias or (inspect.isclass(value) and not is_ours(value)):
            return f"= {self._spelling.type(value)}"
        if inspect.isclass(value) and is_ours(value):
            return self._class(value)
        if inspect.isfunction(value):
            return self._spelling.signature(value, names_of(value.__module__))
        home = _declaring_module(name, value)
        declared = evaluate(annotations_of(home)[name], names_of(home.__name__))
        return self._spelling.type(*get_args(declared) or [type(value)])  # without Final

    def _class(self, kind: type, path: tuple[type, ...] = ()) -> Table:
        """Describe a class; ``path`` are the classes whose attributes led to it."""
        path = (*path, kind)
        bases = [base for base in kind.__mro__[1:] if not self._is_private(base)]
        table: Table = {"class": ", ".join(map(self._spelling.type, bases))}
        if issubclass(kind, Enum):
            table |= {member.name: f"= {member.value!r}" for member in kind}
        elif len(path) == 1 and (constructor := self._constructor(kind)):
            table["()"] = constructor
        ours = [each for each in reversed(kind.__mro__) if is_ours(each)]
        attributes = {
            name: (annotation, names_of(each.__module__).within(each))
            for each in ours
            if each.__module__ in sys.modules  # a class that names another module has no source
            for name, annotation in reversed(list(attributes_of(each)))
        }
        for name in sorted({name for each in ours for name in vars(each)} | attributes.keys()):
            if name in table or not is_public_member(kind, name):
                continue
            value = inspect.getattr_static(kind, name, None)
            if name in attributes:
                table[name] = self._type(*attributes[name], path)
            elif isinstance(value, property | cached_property):
                getter = value.fget if isinstance(value, property) else value.func
                returned = signature_of(getter).return_annotation
                table[name] = self._type(returned, names_of(getter.__module__).within(*ours), path)
            elif callable(method := getattr(kind, name)):
                table |= self._method(method, name, path)
        return table

    def _method(self, method: Any, name: str, path: tuple[type, ...]) -> Table:
        """Describe a method, and the class of its result if that has no public name."""
        owner = next(each for each in path[-1].__mro__ if name in vars(each))
        names = names_of(inspect.unwrap(method).__module__, owner.__module__).within(owner, method)
        is_bound = not inspect.ismethod(method) and "self" in signature_of(method).parameters
        signature = self._spelling.signature(method, names, bound=is_bound)
        if self._is_awaited(method, path[0]):
            signature = f"async {signature}"
        signature = re.sub(r"^(.* -> )Coroutine\[Any, Any, (.*)\]$", r"async \1\2", signature)
        table: Table = {name: signature}
        for number, overload in enumerate(get_overloads(inspect.unwrap(method)), 1):
            called = self._spelling.signature(overload, names, bound=is_bound)
            prefix = "async " if inspect.iscoroutinefunction(overload) else ""
            table[f"{name}{OVERLOAD}{number}"] = prefix + called
        returned = evaluate(signature_of(method).return_annotation, names)
        if self._is_private(returned) and returned not in path:
            its_class = self._class(returned, path)
            if its_class.keys() - {"class", *SYNTAX}:  # more than an iterator
                table[f"{name}()"] = its_class
        return table

    def _is_awaited(self, method: Any, kind: type) -> bool:
        """Return whether it is a coroutine function, or a flow that an async client runs."""
        operation = signature_of(inspect.unwrap(method)).return_annotation
        is_operation = str(operation).startswith("Flow[")
        return inspect.iscoroutinefunction(method) or (
            is_operation and kind.__name__.startswith("Async")
        )

    def _type(self, annotation: Any, names: Names, path: tuple[type, ...]) -> Table | str:
        found = evaluate(annotation, names)
        if inspect.isroutine(found):  # the attribute is the result of a function
            returned = signature_of(found).return_annotation if is_ours(found) else Any
            found = evaluate(returned, names)
        found = _arguments_of_bases(path[-1]).get(found, found)
        if self._is_private(found) and found.__module__.startswith(COMPAT):
            # Etcd3Client.pinwheel is a private subclass that is documented as a Client
            found = next(base for base in found.__mro__ if not self._is_private(base))
        if self._is_private(found) and found not in path:
            return self._class(found, path)
        return self._spelling.type(found)

    def _constructor(self, kind: type) -> str:
        """Write the constructor, or nothing if it takes objects that only the package has."""
        if not is_ours(kind.__init__) or is_protocol(kind) or not is_public_member(kind, "()"):
            return ""
        names = names_of(kind.__init__.__module__).within(*kind.__mro__)
        for parameter in signature_of(kind).parameters.values():
            kind_of_argument = evaluate(parameter.annotation, names)
            is_required = parameter.default is parameter.empty
            if (parameter.name[0] == "_" and is_required) or self._is_private(kind_of_argument):
                return ""
        return self._spelling.signature(kind, names)

    def _is_private(self, value: Any) -> bool:
        return inspect.isclass(value) and is_ours(value) and id(value) not in self._spelling.public


def is_protocol(kind: type) -> bool:
    return getattr(kind, "_is_protocol", False)


def _arguments_of_bases(kind: type) -> Mapping[Any, Any]:
    """Return the type of each type variable of the generic bases."""
    bases = [base for each in kind.__mro__ for base in getattr(each, "__orig_bases__", ())]
    return {
        variable: argument
        for base in bases
        for variable, argument in zip(
            getattr(get_origin(base), "__parameters__", ()), get_args(base), strict=False
        )
    }


def attributes_of(kind: type) -> Iterator[tuple[str, str]]:
    """Yield the attributes that a class declares or its methods assign, each with its type."""
    tree = ast.parse(textwrap.dedent(inspect.getsource(kind))).body[0]
    assert isinstance(tree, ast.ClassDef)
    for statement in tree.body:
        match statement:
            case ast.AnnAssign(ast.Name(name), annotation):
                yield name, ast.unparse(annotation)
            case ast.FunctionDef():
                yield from _attributes_set_by(statement)


def _attributes_set_by(method: ast.FunctionDef) -> Iterator[tuple[str, str]]:
    arguments = (*method.args.args, *method.args.kwonlyargs)
    types = {each.arg: each.annotation for each in arguments}
    for node in ast.walk(method):
        match node:
            case ast.AnnAssign(ast.Attribute(ast.Name("self"), name), annotation):
                yield name, ast.unparse(annotation)
            case ast.Assign([ast.Attribute(ast.Name("self"), name)], value):
                match value:
                    case ast.Name(argument) if annotation := types.get(argument):
                        yield name, ast.unparse(annotation)
                    case ast.Call(ast.Name(maker)):
                        yield name, maker
                    case _:
                        yield name, "Any"


def _declaring_module(name: str, value: Any) -> ModuleType:
    """Return the module that annotates a constant, rather than one that only exports it."""
    return next(
        module
        for module_name, module in list(sys.modules.items())
        if module_name.startswith("etcd_pinwheel.")
        and vars(module).get(name) is value
        and name in annotations_of(module)
    )


# The rest of the surface


def shown_paths() -> Table:
    """Return the modules in the examples, the README and the pages, with the names shown there."""
    pages = [
        CHECKOUT / "README.md",
        *(CHECKOUT / "docs").rglob("*.md"),
        *(CHECKOUT / "examples").rglob("*.py"),
    ]
    found: dict[str, set[str]] = {}
    for page in pages:
        # Readers do not see the private paths in mkdocstrings' directives
        text = re.sub(r"(?m)^::: .*", "", page.read_text("utf-8"))
        for module, name in paths_in(text):
            with suppress(AttributeError, ImportError):  # loggers and TOML tables match, too
                resolve_name(f"{module}.{name}")
                found.setdefault(module, set()).add(name)
    return {home: " ".join(sorted(names)) for home, names in sorted(found.items())}


def paths_in(text: str) -> Iterator[tuple[str, str]]:
    """Yield the module and name of everything that a text imports or names by its full path."""
    for module, imported, prefix, name in SHOWN.findall(text):
        if prefix:
            yield prefix, name
        for clause in re.sub(r"#.*|[()]", "", imported).split(","):
            if words := clause.split():  # "name" or "name as alias"
                yield module, words[0]


def variables() -> Table:
    """Return the variables of a client's settings, each with a text and the value it gives."""
    from etcd_pinwheel import Config, ConfigError

    found: Table = {}
    for field in dataclasses.fields(Config):
        for text in ("true", "grpcio", "at_least_once", "7", "7.5"):
            with suppress(ConfigError):
                value = setting_read(field.name, text)
                found[f"ETCD_PINWHEEL_{field.name.upper()}"] = f"{text} -> {value!r}"
    return found


def setting_read(name: str, text: str) -> Any:
    """Return the value of a client's setting whose variable has this text."""
    from etcd_pinwheel import Config

    pairs = {"username": "password", "password": "username", "cert": "key", "key": "cert"}
    given = {pairs.get(name, name): text, name: text}
    environment = {f"ETCD_PINWHEEL_{each.upper()}": text for each, text in given.items()}
    return getattr(Config.from_environment(environment), name)


def flags(*command: str) -> Table:
    """Return the flags of the server with their defaults, as ``--help`` prints them."""
    text = run("-m", "etcd_pinwheel.server_stub", *command, "--help")
    found = re.findall(r"^  (--[\w-]+) '((?:.|\n    )*?)'\n    (.*)", text, re.MULTILINE)
    return {
        name: default.replace("\n   ", "") + (" (refused)" if about.startswith("Refused: ") else "")
        for name, default, about in found
    }


def fixtures() -> Table:
    """Return the fixtures of the pytest plugin with their scopes."""
    text = run("-m", "pytest", "--fixtures")
    found = re.findall(r"^(etcd_\w+)(?: \[(\w+) scope\])? -- ", text, re.MULTILINE)
    return {name: scope or "function" for name, scope in found}


def entry_points() -> Table:
    """Return the entry points that an installation has."""
    project = project_table()
    return {"console_scripts": project["scripts"], **project["entry-points"]}


def run(*arguments: str) -> str:
    """Run Python in an empty directory."""
    with tempfile.TemporaryDirectory() as place:
        command = [sys.executable, *arguments]
        return subprocess.run(command, cwd=place, check=True, capture_output=True, text=True).stdout


def everything() -> Table:
    from .commands import commands

    return {
        **read_modules(),
        "commands": commands(),
        "entry points": entry_points(),
        "flags": flags(),
        "flags of restore": flags("restore"),
        "pytest fixtures": fixtures(),
        "shown paths": shown_paths(),
        "variables": variables(),
        **{kind: list_names() for kind, list_names in NAME_LISTS.items()},
    }


def without_inherited(surface: Table) -> Table:
    """Drop the rows of each class that a public base has in its own table."""
    tables = {}
    for module in MODULES:
        tables |= {prefix_of(module) + name: row for name, row in surface[module].items()}

    def own(table: Any) -> Any:
        if not isinstance(table, dict):
            return table
        inherited = {"class": ""}
        for base in table.get("class", "").split(", "):
            inherited = {**tables.get(base, {}), **inherited}
        return {name: own(row) for name, row in table.items() if row != inherited.get(name)}

    return {name: own(table) for name, table in surface.items()}


def record(commit: str) -> None:
    """Replace the record with the surface of a commit."""
    with tempfile.TemporaryDirectory() as place:
        archive = subprocess.check_output(["git", "archive", commit])
        subprocess.run(["tar", "x", "-C", place], input=archive, check=True)
        environment = {**os.environ, "PYTHONPATH": f"{place}/src"}
        command = [sys.executable, "-m", __spec__.name]
        RECORD.write_bytes(subprocess.check_output(command, env=environment))


def main() -> None:
    """Record the given commit, or print the surface of the imported package."""
    if commits := sys.argv[1:]:
        record(*commits)
    else:
        print(json.dumps(without_inherited(everything()), indent=1))


if __name__ == "__main__":
    main()
