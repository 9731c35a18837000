"""Scenarios as TOML files."""

import json
import os
from collections.abc import Collection, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any

from ...client.config_sources.documents import load_toml
from ...client.endpoints import PathLike
from ...client.errors import ConfigError
from ...server_stub.faults import Fault
from .faults import BY_NAME
from .scenario import FLEET_DEFAULTS, Cluster, Scenario, Thresholds, Workload
from .schema import KIND, MAX_FAULTS, OPTIONS, TABLES, TITLE, Rule, fault_rules


def read_scenario(path: PathLike) -> Scenario:
    """Read a scenario file. Raises ConfigError, which names the key and its valid values."""
    document, name = load_toml(os.fspath(path)), Path(path).name
    _check_keys(name, document, ("title", *TABLES, "fault"))
    tables = {
        table: _read_table(f"{name}: {table}", document.get(table, {}), rules)
        for table, rules in TABLES.items()
    }
    if tables["workload"].get("clients", 1) > 1:
        tables["workload"] = FLEET_DEFAULTS | tables["workload"]
    faults = document.get("fault", [])
    if not isinstance(faults, list) or not all(isinstance(each, dict) for each in faults):
        raise ConfigError(f"{name}: fault", "must be a list of tables; start each with [[fault]]")
    if len(faults) > MAX_FAULTS:
        raise ConfigError(name, f"must have at most {MAX_FAULTS} faults; got {len(faults)}")
    title = document.get("title", TITLE.convert(Path(path).stem) or "Scenario")
    return Scenario(
        name,
        TITLE.check(f"{name}: title", title),
        tuple(_read_fault(f"{name}: fault[{n}]", each) for n, each in enumerate(faults, 1)),
        Cluster(**tables["cluster"]),
        Workload(**tables["workload"]),
        Thresholds(**tables["thresholds"]),
    )


def _read_fault(key: str, table: Mapping[str, object]) -> Fault:
    if "kind" not in table:
        raise ConfigError(f"{key}.kind", f"is required, and must be {KIND.expected}")
    if (name := str(table["kind"])) in BY_NAME and KIND.convert(name) is None:
        hint = f"to see the kind of {name}, run with --fault {name} --print-scenario"
        raise ConfigError(f"{key}.kind", f"must be {KIND.expected}; {hint}")
    rules = fault_rules(KIND.check(f"{key}.kind", table["kind"]))
    fault = Fault(**_read_table(key, table, rules))
    if fault.kind.has_latency and not fault.latency:
        raise ConfigError(f"{key}.latency", f"is required, and must be {rules['latency'].expected}")
    return fault


def _read_table(key: str, table: object, rules: Mapping[str, Rule]) -> dict[str, Any]:
    if not isinstance(table, dict):
        raise ConfigError(key, f"must be a table with any of the keys {', '.join(rules)}")
    _check_keys(key, table, rules)
    return {name: rules[name].check(f"{key}.{name}", value) for name, value in table.items()}


def _check_keys(key: str, table: Mapping[str, object], valid: Collection[str]) -> None:
    for name in table:
        if name not in valid:
            raise ConfigError(key, f"unknown key {name!r}; the valid keys are {', '.join(valid)}")


def format_scenario(scenario: Scenario) -> str:
    """Return the text of a scenario file. Rarely used keys appear only if they are set."""
    sections = [_format_keys({"title": scenario.title})]
    for name in TABLES:
        table = getattr(scenario, name)
        values, defaults = asdict(table), asdict(type(table)())
        if scenario.is_fleet:
            defaults |= FLEET_DEFAULTS
        shown = {
            key: values[key] for key in values if key in OPTIONS or values[key] != defaults[key]
        }
        if shown:
            sections.append(f"[{name}]\n{_format_keys(shown)}")
    for fault in scenario.faults:
        shown = {key: getattr(fault, key) for key in fault_rules(fault.kind)}
        if not fault.latency:
            shown.pop("latency", None)
        sections.append(f"[[fault]]\n{_format_keys(shown)}")
    return "\n".join(sections)


def _format_keys(values: Mapping[str, object]) -> str:
    # For numbers, booleans, lists and printable strings, JSON's syntax is valid TOML.
    return "".join(
        f"{key} = {json.dumps(value, ensure_ascii=False).removesuffix('.0')}\n"
        for key, value in values.items()
        if value is not None
    )
