"""What a command works with: a client of the cluster that the flags name, and the output."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import replace
from functools import cached_property, update_wrapper
from types import TracebackType
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

import click

from ..client.config import Config, resolve_config
from ..client.sync.client import Client
from . import passwords
from .connection import settings_of, with_secure_discovery, with_tls
from .flags import is_etcdctl
from .limits import RequestSizeLimit
from .local_policy import allow_local_import
from .output.logs import enable_debug_logs, escaping_last_resort
from .output.output import Output
from .output.releases import LATEST

P = ParamSpec("P")
R = TypeVar("R")


class Session:
    """The client, made when it is first used, and the output of one command."""

    def __init__(self, flags: Mapping[str, Any], *, for_people: bool = True) -> None:
        self.flags = flags
        self.out = Output(
            flags.get("write_out") or "simple",
            as_hex=bool(flags.get("hex")),
            for_people=for_people,
            release=flags.get("output_version") or LATEST,
        )
        self._closing = ExitStack()

    @cached_property
    def _arguments(self) -> dict[str, Any]:
        """The settings that the flags stand for. It may prompt for a password."""
        given = settings_of(self.flags)
        if "token" not in given and (user := self.flags.get("user")):
            given |= passwords.credentials(user, self.flags.get("password"), "Password")
        return given

    def config_with_balancer(self, balancer: str) -> Config:
        """Return the client's settings with another policy, and that policy's options."""
        allow_local_import(balancer)
        arguments = {**self._arguments, "balancer": balancer}
        options = resolve_config(
            file=self.flags.get("config"), arguments=arguments
        ).balancer_options
        return replace(self.config, balancer=balancer, balancer_options=options)

    @cached_property
    def config(self) -> Config:
        """The client's settings: the flags, ``ETCDCTL_...``, ``ETCD_PINWHEEL_...``, a file."""
        config = resolve_config(file=self.flags.get("config"), arguments=self._arguments)
        allow_local_import(config.balancer)
        config = with_tls(config, self.flags)
        if self.flags.get("insecure_discovery") is False:
            config = with_secure_discovery(config)
        if not self.flags.get("insecure_skip_tls_verify"):
            return config
        from .trust import trusting_what_is_there

        is_asked = self.flags.get("insecure_transport") is False
        return trusting_what_is_there(config, may_lack_tls=not is_asked)

    @cached_property
    def etcd(self) -> Client:
        """The client of the cluster. It is closed when the command ends."""
        return self.client_at(self.config)

    def client_at(self, config: Config) -> Client:
        """Return a client of the same cluster at other addresses, with the request size limit."""
        if max_bytes := self.flags.get("max_request_bytes"):
            config = replace(config, interceptors=[RequestSizeLimit(max_bytes)])
        return self.client(config)

    def client(self, config: Config) -> Client:
        """Return a client of any cluster. It is closed when the command ends."""
        self.log()
        return self._closing.enter_context(Client(config=config))

    def log(self) -> None:
        """Log what the client does, if ``--debug`` asks for it."""
        if self.flags.get("debug"):
            enable_debug_logs()

    def __enter__(self) -> Self:
        self._closing.enter_context(escaping_last_resort())
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._closing.close()


def with_session(command: Callable[Concatenate[Session, P], R]) -> Callable[P, R]:
    """Give a command its session, as the first argument."""

    def run(*args: P.args, **kwargs: P.kwargs) -> R:
        flags = click.get_current_context().ensure_object(dict)
        # Scripts read etcdctl through terminals, too: kubectl exec -it POD -- etcdctl get ...
        with Session(flags, for_people=not is_etcdctl()) as session:
            return command(session, *args, **kwargs)

    return update_wrapper(run, command)
