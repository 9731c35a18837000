"""The state of one command: its flags, its clients and its output."""

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import replace
from functools import cached_property, update_wrapper
from types import TracebackType
from typing import Any, Concatenate, Self

import click

from ..client.config import Config, Resolved, resolve, resolve_config
from ..client.config_sources.precedence import citing
from ..client.config_sources.source import Source
from ..client.endpoints import Endpoint
from ..client.sync.client import Client
from . import passwords
from .connection import (
    ETCDCTL_COMMANDS,
    SETTING_BY_FLAG,
    settings_of,
    with_plaintext_allowed,
    with_tls,
)
from .flags import flag_variables, is_etcdctl
from .limits import RequestSizeLimit
from .local_policy import allow_local_import
from .output.logs import enable_debug_logs, escaping_last_resort
from .output.output import Output
from .output.releases import LATEST
lazy from .trust import pin_server_certificates


class Session:
    """The client and the output of one command. The client is created on first use."""

    def __init__(
        self,
        flags: Mapping[str, Any],
        *,
        decorate: bool = True,
        variables: Mapping[str, str] | None = None,
        allows_plaintext: bool = False,
    ) -> None:
        self.flags = flags
        self._allows_plaintext = allows_plaintext
        """Whether credentials may go in plaintext to endpoints without ``http://``."""
        self.variables = variables or {}
        """The ``ETCDCTL_*`` variable of each flag that comes from one."""
        self.out = Output(
            flags.get("write_out") or "simple",
            as_hex=bool(flags.get("hex")),
            decorate=decorate,
            release=flags.get("output_version") or LATEST,
        )
        self._exit_stack = ExitStack()

    @cached_property
    def _arguments(self) -> dict[str, Any]:
        """The client arguments that the flags specify. This may prompt for a password."""
        with citing([Source({}, origin=self._origin)]):
            arguments = settings_of(self.flags)
        if "token" not in arguments and (user := self.flags.get("user")):
            arguments |= passwords.credentials(user, self.flags.get("password"), "Password")
        return arguments

    def _origin(self, setting: str) -> str:
        """Return the variable that a setting comes from, for an error message."""
        variables = {SETTING_BY_FLAG.get(flag): name for flag, name in self.variables.items()}
        return f"from {variables[setting]}" if setting in variables else ""

    @cached_property
    def _resolved(self) -> Resolved:
        given = Source(self._arguments, origin=self._origin)
        return resolve(None, given, file=self.flags.get("config"))

    def config_with_balancer(self, balancer: str) -> Config:
        """Return the client configuration with another balancer and that balancer's options."""
        allow_local_import(balancer)
        arguments = {**self._arguments, "balancer": balancer}
        options = resolve_config(
            file=self.flags.get("config"), arguments=arguments
        ).balancer_options
        return replace(self.config, balancer=balancer, balancer_options=options)

    @cached_property
    def config(self) -> Config:
        """The client configuration from flags, ``ETCDCTL_*``, ``ETCD_PINWHEEL_*`` and a file."""
        config = self._resolved.config
        allow_local_import(config.balancer)
        config = with_tls(config, self.flags)
        if self.flags.get("insecure_skip_tls_verify"):
            config = pin_server_certificates(config)
        return self._with_convention(config)

    def _with_convention(self, config: Config) -> Config:
        return with_plaintext_allowed(config) if self._allows_plaintext else config

    @cached_property
    def etcd(self) -> Client:
        """The client for the cluster. It is closed when the command ends."""
        return self.client_at(self.config)

    @cached_property
    def endpoints(self) -> tuple[Endpoint, ...]:
        """The configured endpoints, or else those in DNS."""
        return self.config.endpoints or self.etcd.sync_endpoints()

    def client_at(self, config: Config) -> Client:
        """Return a client for other endpoints of this cluster, with the request size limit."""
        if max_bytes := self.flags.get("max_request_bytes"):
            config = replace(config, interceptors=[RequestSizeLimit(max_bytes)])
        with self._resolved.citing():
            return self.client(config)

    def client(self, config: Config) -> Client:
        """Return a client for any cluster. It is closed when the command ends."""
        self.log()
        return self._exit_stack.enter_context(Client(config=self._with_convention(config)))

    def log(self) -> None:
        """Enable debug logs if ``--debug`` is set."""
        if self.flags.get("debug"):
            enable_debug_logs()

    def __enter__(self) -> Self:
        self._exit_stack.enter_context(escaping_last_resort())
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._exit_stack.close()


def with_session[**P, R](command: Callable[Concatenate[Session, P], R]) -> Callable[P, R]:
    """Decorate a command so that it receives a session as its first argument."""

    def run(*args: P.args, **kwargs: P.kwargs) -> R:
        context = click.get_current_context()
        flags, variables = context.ensure_object(dict), flag_variables(context)
        session = Session(
            flags,
            # Scripts also parse etcdctl's output on a terminal, as with `kubectl exec -it`.
            decorate=not is_etcdctl(),
            variables=variables,
            allows_plaintext=context.find_root().invoked_subcommand in ETCDCTL_COMMANDS,
        )
        with session:
            return command(session, *args, **kwargs)

    return update_wrapper(run, command)
