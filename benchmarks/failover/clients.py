"""The clients that a run compares: balancing policies with their settings."""

import traceback
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from random import Random
from typing import Any, Final

from ...client.balancing import policy_of
from ...client.config import Config, resolve_config
from ...client.endpoints import PathLike
from ...client.errors import ConfigError

MAX_TIMEOUT_SECONDS: Final = 300.0
"""A run waits for its last request, so a longer timeout would look like a hang."""

_HISTORICAL_TIMEOUT_SECONDS: Final = 3.0
_PINGS: Final = {"keepalive_time": 5.0, "keepalive_timeout": 2.0}
"""The interval is the shortest that etcd tolerates."""
# The timeout also applies to the pings that probe a silent member, so it has to be disabled too.
_NO_PINGS: Final = {"keepalive_time": 1e6, "keepalive_timeout": 1e6}
_CLUSTER_SETTINGS: Final = frozenset(
    {
        *("endpoints", "discovery_srv", "discovery_srv_name", "srv_resolver", "sync_interval"),
        *("username", "password", "password_file", "password_provider", "token"),
        *("ca", "cert", "key", "key_password", "server_name"),
        *("proxy", "zone", "cluster_id", "namespace"),
    }
)
"""Settings that describe the user's cluster. The benchmark connects only to its own."""


@dataclass(frozen=True)
class ClientSpec:
    """One client in a run."""

    name: str
    settings: Mapping[str, Any] = field(default_factory=dict, hash=False)
    """Keyword arguments for ``Config``, except the endpoints."""
    require_leader: bool = True
    """Whether its watch leaves a member that has no leader. In clientv3 that is opt-in."""
    is_configured: bool = False
    """Whether the user's configuration selects this policy."""
    command: Sequence[str] = field(default=(), hash=False)
    """The worker command, if this is another project's client."""

    @property
    def timeout_seconds(self) -> float:
        return float(self.settings.get("timeout", Config.timeout))

    @property
    def uses_grpcio(self) -> bool:
        return self.settings.get("transport") == "grpcio" or bool(self.settings.get("grpc_options"))

    @property
    def pins(self) -> bool:
        return self.settings.get("balancer") in ("pinned_multi", "pinned_single")


def _historical(policy: str, *, pings: bool, require_leader: bool = False) -> ClientSpec:
    settings = {"balancer": policy, "timeout": _HISTORICAL_TIMEOUT_SECONDS}
    return ClientSpec(policy, settings | (_PINGS if pings else _NO_PINGS), require_leader)


# The historical settings. A policy pings only if the clientv3 that it models relied on pings.
PINNED_MULTI: Final = _historical("pinned_multi", pings=False)
PINNED_SINGLE: Final = _historical("pinned_single", pings=True)
ROUND_ROBIN: Final = _historical("round_robin", pings=False)
HEALTH_AWARE: Final = _historical("health_aware", pings=True, require_leader=True)
EXACTLY_ONCE: Final = replace(
    HEALTH_AWARE, name="exactly_once", settings={**HEALTH_AWARE.settings, "retry": "exactly_once"}
)

POLICIES: Final = (PINNED_MULTI, PINNED_SINGLE, ROUND_ROBIN, HEALTH_AWARE)
PRESETS: Final = (*POLICIES, EXACTLY_ONCE)
BY_NAME: Final = {preset.name: preset for preset in PRESETS}
POLICY_NAMES: Final = tuple(policy.name for policy in POLICIES)


def with_defaults(name: str) -> ClientSpec:
    """Return a client with the library's default settings, except for its policy.

    Raises:
        ConfigError: There is no such policy, or it cannot be built without options.
    """
    selection = _selection(name)
    _check_policy(selection["balancer"], {})
    return ClientSpec(name, {**selection, "timeout": Config.timeout})


def named(name: str) -> ClientSpec:
    """Return a client with its historical settings. A custom policy gets ``health_aware``'s.

    Raises:
        ConfigError: There is no such policy, or it cannot be built without options.
    """
    if name in BY_NAME:
        return BY_NAME[name]
    _check_policy(name, {})
    return _historical(name, pings=True, require_leader=True)


def _selection(name: str) -> dict[str, str]:
    """Return the settings that a name on the command line stands for."""
    if name == EXACTLY_ONCE.name:
        return {"balancer": HEALTH_AWARE.name, "retry": "exactly_once"}
    return {"balancer": name}


def from_file(path: PathLike, names: Sequence[str]) -> list[ClientSpec]:
    """Return clients that have the user's settings and differ only in their policy.

    Args:
        path: A client configuration file. Environment variables override it, as in any client.
        names: The policies to run. If empty, the built-in ones and the configured one.

    Raises:
        ConfigError: The file, a policy or its options are invalid.
    """
    selected = selected_policy(path)
    # A name that only the benchmark knows would fail in the application.
    _check_policy(selected, _read(path).balancer_options)
    clients = []
    for name in names or dict.fromkeys([*POLICY_NAMES, selected]):
        overrides = _selection(name)
        config = _read(path, **overrides)
        _check_policy(overrides["balancer"], config.balancer_options)
        if config.timeout > MAX_TIMEOUT_SECONDS:
            limit = f"must be at most {MAX_TIMEOUT_SECONDS:g} s for the benchmark"
            raise ConfigError("timeout", f"{limit}; got {config.timeout:g}")
        portable = (each.name for each in fields(Config) if each.name not in _CLUSTER_SETTINGS)
        settings = {setting: getattr(config, setting) for setting in portable}
        clients.append(ClientSpec(name, settings, is_configured=name == selected))
    return clients


def selected_policy(path: PathLike) -> str:
    """Return the name of the policy that a configuration file, or the environment, selects."""
    return str(_read(path).balancer)


def _check_policy(name: str, options: Mapping[str, Any]) -> None:
    """Build a balancer. If a custom one raises, add its traceback to the ConfigError as a note."""
    try:
        policy_of(name).build(Random(), options)
    except Exception as error:
        is_wrapped = isinstance(error, ConfigError)
        cause = error.__cause__ if is_wrapped else error
        is_absent = isinstance(cause, ModuleNotFoundError) and name.startswith(f"{cause.name}:")
        if name in BY_NAME or cause is None or is_absent:
            raise
        rejection = error if is_wrapped else ConfigError("balancer", f"{name!r} raised {error!r}")
        rejection.add_note("".join(traceback.format_exception(cause)))
        raise rejection from cause


def _read(path: PathLike, **overrides: str) -> Config:
    # The credentials are not used, so a password that only production provides may be missing.
    no_login = dict.fromkeys(("username", "password", "token", "cert", "key"))
    return resolve_config(file=path, arguments={**no_login, **overrides})
