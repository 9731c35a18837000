"""Assembly of a client from its settings, for both runtimes."""

import math
from functools import partial
from typing import Any, Protocol

from ...balancers.adapter import balances_addresses
from ...balancers.api import Balancer
from ...base import environment
from ..balancing import policy_of
from ..channel.channel import Channel
from ..channel.dns_name import has_dns_name
from ..channel.endpoint_set import EndpointSet
from ..channel.reconnect_backoff import REPORT_SECONDS, ReconnectBackoff
from ..channel.subchannel import Runtime
from ..config import Config, parse_cluster_id
from ..error_handler.backoff import Backoff
from ..error_handler.retry_limiter import RetryLimiter
from ..interceptors.caller import Caller
from ..interceptors.idempotency_keys import IdempotencyKeys
from ..interceptors.options import CallOptions, updated
from ..operations.endpoint_discovery import Discovery
from ..process.clock import request_clock
from ..runtime import events
from ..telemetry.choice import select_metrics, select_tracing
from ..telemetry.observer import Observer
from ..transport.version_page import read_version
lazy from ...balancers.health_aware import HealthAware
lazy from ..auth.sources import Password, PreissuedToken, Source, password_file_reader
lazy from ..interceptors.telemetry import TelemetryInterceptor


class ClientRuntime(Runtime, Protocol):
    """A runtime with the parts that belong to one client."""

    channel: Channel
    endpoint_set: EndpointSet[Any]
    transport_name: str
    discovery: Discovery


def assemble(config: Config, runtime: ClientRuntime) -> Caller:
    """Build the client's channel and interceptor chain, without connecting."""
    policy = policy_of(config.balancer)
    metrics, tracing = (
        select_metrics(config),
        select_tracing(config, runtime.endpoint_set.destination),
    )
    options = updated(
        CallOptions(config.timeout),
        {name: getattr(config, name, None) for name in CallOptions._fields},
    )
    balancer = policy.build(environment.new_random(), config.balancer_options)
    channel = Channel(
        balancer,
        runtime,
        new_backoff=partial(
            ReconnectBackoff,
            config.reconnect_backoff_max,
            attempt_timeout_seconds=config.connect_timeout + REPORT_SECONDS,
        ),
        resolves_names=_resolves_names(config, balancer),
        clock=request_clock(),
        idle_clock=request_clock(counts_sleep=True),
        transport=runtime.transport_name,
        on_ejection=metrics.ejected if metrics else None,
        zone=config.zone,
        cluster_id=parse_cluster_id(config.cluster_id),
        credentials=_credentials(config),
        metadata=options.metadata,
        has_certificate=config.cert is not None,
        has_pings=config.keepalive_time is not None,
    )
    runtime.channel = channel
    backoff = Backoff(
        environment.new_random(),
        first_seconds=config.retry_backoff_first,
        max_seconds=config.retry_backoff_max,
    )
    telemetry = None
    if metrics or tracing:
        session = channel.login.session if channel.login else None
        telemetry = TelemetryInterceptor(metrics or Observer(), tracing, session)
    caller = Caller(
        channel,
        policy.table,
        policy.retry_rule(backoff),
        options,
        plaintext_guard=runtime.endpoint_set.plaintext_guard,
        clock=request_clock(),
        interceptors=config.interceptors,
        telemetry=telemetry,
        observer=metrics,
        idempotency_keys=IdempotencyKeys(
            config.exactly_once_prefix.encode(), timeout_seconds=config.timeout
        ),
        retry_limiter=RetryLimiter(config.max_concurrent_retries, environment.new_random()),
        first_attempt_share=policy.first_attempt_share,
        receive_limited=config.max_receive_bytes < Config.max_receive_bytes,
        batch_reads=config.batch_reads,
        slow_call_seconds=config.slow_call_threshold or math.inf,
    )
    if not environment.current().is_simulated:  # the page is read with a blocking socket
        caller.version_page = partial(read_version, config)
    if metrics is not None:
        metrics.follow(channel)
    runtime.discovery = Discovery(config, runtime.endpoint_set, caller, environment.new_random())
    return caller


def _resolves_names(config: Config, balancer: Balancer) -> bool:
    if config.proxy is not None or config.grpc_options.get("grpc.enable_http_proxy"):
        return False  # a proxy resolves the names, which may be unknown on this side of it
    if balances_addresses(balancer):
        return True
    if _overrides_health_aware(balancer):
        for endpoint in filter(has_dns_name, config.endpoints):
            events.addresses_not_balanced(endpoint.url)
    return False


def _overrides_health_aware(balancer: Balancer) -> bool:
    """Return whether a balancer has lost ``balances_addresses`` by overriding a method."""
    if (declared := getattr(type(balancer), "balances_addresses", None)) is None:
        return False
    return declared is HealthAware.balances_addresses


def _credentials(config: Config) -> Source | None:
    if config.token is None and config.username is None:
        return None
    if config.token is not None:
        return PreissuedToken(config.token)
    password = config.password or config.password_provider
    if config.password_file is not None:
        password = password_file_reader(config.password_file)
    if config.username is not None and password is not None:
        return Password(config.username, password)
    return None
