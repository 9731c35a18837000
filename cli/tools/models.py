"""Loading of the settings models that ``--model APP=MODULE:CLASS`` names."""

import re
import textwrap
from collections.abc import Iterable
from dataclasses import is_dataclass
from importlib import import_module
from operator import attrgetter
from typing import Any, Final

from pydantic import BaseModel, PydanticUserError

from ...base.text.escaping import escape_line
from ...client.errors import InvalidArgument
from ...client.recipes.configuration.model import model_adapter
from ...client.recipes.mirroring.decoding import is_typed_dict
from ..exits import BadArguments
from ..local_policy import allow_local_import

_DOTTED_NAME: Final = r"\w+(?:\.\w+)*"
_SPEC: Final = re.compile(rf"([^=/]+)=({_DOTTED_NAME}):({_DOTTED_NAME})")


class BadModel(BadArguments):
    """An unusable ``--model``. The problem is wrapped on separate lines below the flag."""

    def __init__(self, spec: str, problem: str) -> None:
        lines = textwrap.wrap(escape_line(problem), 78, break_on_hyphens=False)
        super().__init__("\n  ".join([f"cannot use --model {escape_line(spec)}", *lines]))


def load_models(specs: Iterable[str]) -> dict[str, type[Any]]:
    """Import the model of each application. Raise ``BadModel`` for the first unusable one."""
    models: dict[str, type[Any]] = {}
    for spec in specs:
        if (match := _SPEC.fullmatch(spec)) is None:
            example = "such as billing=billing.config:Settings"
            raise BadModel(spec, f"The format must be APP=MODULE:CLASS, {example}.")
        app, module_name, class_name = match.groups()
        if app in models:
            raise BadModel(spec, f"{app} already has a model. Pass one --model per application.")
        allow_local_import(f"{module_name}:{class_name}")
        module = _import(spec, module_name)
        try:
            model = attrgetter(class_name)(module)
        except AttributeError:
            raise BadModel(spec, f"The module {module_name} has no class {class_name}.") from None
        _check(spec, model)
        models[app] = model
    return models


def _import(spec: str, name: str) -> object:
    try:
        return import_module(name)
    except (Exception, SystemExit) as error:  # Importing runs the user's code.
        problem = f"Importing {name} raised {type(error).__name__}: {error}"
        if isinstance(error, ModuleNotFoundError) and f"{name}.".startswith(f"{error.name}."):
            problem = (
                f"There is no module {name}. Run the command in the directory that contains it,"
                " or install it in the same environment as pinwheel."
            )
        raise BadModel(spec, problem) from error


def _check(spec: str, model: Any) -> None:
    """Raise ``BadModel`` unless pydantic can validate settings with the model."""
    if not _is_model(model):
        is_class = isinstance(model, type)
        found = f"the class {model.__name__}" if is_class else f"a {type(model).__name__} object"
        expected = "a pydantic model, a dataclass or a TypedDict"
        raise BadModel(spec, f"The model must be {expected}; got {found}.")
    try:
        model_adapter(model).validate_python({})  # An undefined annotation fails only on first use.
    except (InvalidArgument, PydanticUserError) as error:
        raise BadModel(spec, str(error).partition("\n")[0]) from error
    except Exception:
        return  # The model works, and rejects empty settings.


def _is_model(model: object) -> bool:
    if not isinstance(model, type):
        return False
    return issubclass(model, BaseModel) or is_dataclass(model) or is_typed_dict(model)
