"""The ``--model`` flag of ``pinwheel console``."""

import sys

import pytest

from etcd_pinwheel.cli.program import run
from etcd_pinwheel.cli.tools.models import load_models

MODULES = {
    "shop_models": """
import socket
from dataclasses import dataclass

from pydantic import BaseModel
from typing import TypedDict

class Billing(BaseModel):
    pool_size: int

    @dataclass
    class Nested:
        size: int = 1

class Mail(TypedDict):
    host: str

class Plain:
    pass

class Undefined(BaseModel):
    pool: "Pool"

@dataclass
class Opaque:
    connection: socket.socket

instance = Billing(pool_size=1)
""",
    "shop_needs": "import shop_dependency",
    "shop_exits": "raise SystemExit('DATABASE_URL is not set')",
}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    """A working directory with modules. As for a console script, it is not on ``sys.path``."""
    for name, source in MODULES.items():
        (tmp_path / f"{name}.py").write_text(source)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [each for each in sys.path if each])
    yield
    sys.modules.pop("shop_models", None)


def test_models_are_imported_from_the_working_directory():
    specs = ["billing=shop_models:Billing", "a b=shop_models:Billing.Nested", "m=shop_models:Mail"]
    names = {app: model.__name__ for app, model in load_models(specs).items()}
    assert names == {"billing": "Billing", "a b": "Nested", "m": "Mail"}


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--model shop_models:Billing", "must be APP=MODULE:CLASS"),
        ("--model a=shop_models.Billing", "must be APP=MODULE:CLASS"),
        ("--model a=./shop_models.py:Billing", "must be APP=MODULE:CLASS"),
        ("--model a/prod=shop_models:Billing", "must be APP=MODULE:CLASS"),
        ("--model a=shop_missing.config:Billing", "There is no module shop_missing.config."),
        ("--model a=shop_needs:Billing", "No module named 'shop_dependency'"),
        ("--model a=shop_exits:Billing", "raised SystemExit: DATABASE_URL is not set"),
        ("--model a=shop_models:Biling", "shop_models has no class Biling"),
        ("--model a=shop_models:Plain", "or a TypedDict; got the class Plain"),
        ("--model a=shop_models:instance", "got a Billing object"),
        ("--model a=shop_models:Undefined", "not fully defined"),
        ("--model a=shop_models:Opaque", "socket.socket"),
        ("--model a=shop_models:Billing --model a=shop_models:Mail", "a already has a model"),
        ("--demo --model mail=shop_models:Mail", "--demo already has an application 'mail'"),
    ],
)
def test_an_unusable_model_is_explained(capfd, flags, message):
    assert run(["console", *flags.split()], "pinwheel") == 128
    output = capfd.readouterr().err
    assert message in " ".join(output.split())
    assert max(map(len, output.splitlines())) <= 80
