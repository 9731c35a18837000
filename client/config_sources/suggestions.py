"""Errors about unknown settings, with a hint that is right or absent.

A typo can turn a password into a name, as in ``{password:hunter2}``. So an error repeats a name
only if it resembles a setting, or if nothing else would lead the user to it.
"""

import re
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from typing import Any, Final

from ..endpoints import is_plain_name, parse_endpoints
from ..errors import ConfigError

_FOREIGN_NAMES: Final = {
    "balancer": "policy lb_policy load_balancer load_balancing_policy",
    "balancer_options": "policy_options",
    "endpoints": "url urls address host hosts port protocol",
    "discovery_srv": "srv srv_domain",
    "discovery_srv_name": "srv_suffix",
    "username": "user",
    "token": "auth_jwt_token",
    "ca": "ca_cert cacert ca_file cafile tls_ca_file trusted_ca_file",
    "cert": "cert_cert cert_file certfile tls_cert_file",
    "key": "cert_key key_file keyfile tls_key_file",
    "key_password": "key_passphrase passphrase",
    "timeout": "command_timeout request_timeout",
    "connect_timeout": "dial_timeout connection_timeout",
    "keepalive_time": "dial_keep_alive_time",
    "keepalive_timeout": "dial_keep_alive_timeout",
    "sync_interval": "auto_sync_interval",
    "retry_backoff_first": "retry_backoff_min",
    "max_receive_bytes": "max_recv_bytes max_receive_size max_call_recv_msg_size",
}
"""The names that etcdctl, clientv3, Patroni, Vault and other programs use for each setting."""
_ALIASES: Final = {each: name for name, names in _FOREIGN_NAMES.items() for each in names.split()}
_ADDRESS_PARTS: Final = ("host", "hosts", "port", "protocol")
_MAX_TYPO_LENGTH: Final = 2
"""A name that differs more in length is another word, like ``cluster`` versus ``cluster_id``."""
_GO_DURATIONS: Final = ("connect_timeout", "keepalive_time", "keepalive_timeout", "sync_interval")
"""The settings whose counterparts in clientv3's files are in nanoseconds."""
_MIN_NANOSECONDS: Final = 1_000_000
"""A larger number is no duration in seconds."""


def unknown_setting(
    name: Any, given: Mapping[str, Any], known: Sequence[str], where: str, line: str = ""
) -> ConfigError:
    """Return the error for an unknown name.

    Args:
        name: The name as it was written.
        given: All settings from the same source, so that ``host`` and ``port`` can be joined.
        known: The valid names.
        where: The source, such as a file's name.
        line: The place in a file, such as ``line 3``.
    """
    hint = what_is_meant(name, given, known)
    if (joined := re.match(r"(\w+)[:=]", str(name))) and joined[1] in known:
        if where.lower().endswith((".yaml", ".yml")):
            hint = f"write a colon and a space after {joined[1]}"
        elif where == "connection URL":
            hint = f"write = after {joined[1]}"
    # A name without a value may be the end of a password that has a comma
    is_plain = is_plain_name(str(name)) and (where == "argument" or given[name] not in (None, ""))
    if _setting_for(name, known) or (is_plain and not line):
        return ConfigError(name, f"no such setting ({where}{line and f', {line}'}); {hint}")
    line = line or f"entry {list(given).index(name) + 1}"
    error = ConfigError(where, f"no such setting ({line}); {hint}")
    if is_plain:
        error.field = name
    return error


def what_is_meant(name: Any, given: Mapping[str, Any], known: Sequence[str]) -> str:
    """Suggest a replacement for an unknown setting, or else list the valid ones."""
    if name in _ADDRESS_PARTS and (endpoints := _endpoints_in(given, known)):
        return f"pass the address as one string: endpoints={endpoints!r}"
    if meant := _setting_for(name, known):
        value = given[name]
        is_go_duration = type(value) is int and value >= _MIN_NANOSECONDS and meant in _GO_DURATIONS
        return f"did you mean {meant}?{' It is in seconds, not nanoseconds.' * is_go_duration}"
    return f"valid settings: {', '.join(known)}"


def _setting_for(name: Any, known: Sequence[str]) -> str:
    """Return the setting that a foreign or misspelled name stands for, or an empty string."""
    if not is_plain_name(name):
        return ""
    written = name.lower().replace("-", "_")
    similar = [each for each in known if abs(len(each) - len(written)) <= _MAX_TYPO_LENGTH]
    return _ALIASES.get(written) or "".join(get_close_matches(written, similar, 1, 0.8))


def _endpoints_in(given: Mapping[str, Any], known: Sequence[str]) -> str:
    """Join ``host`` or ``hosts``, ``port`` and ``protocol``. Return "" unless that is valid."""
    others = given.keys() - {*known, *_ADDRESS_PARTS}
    may_have_host = others or "discovery_srv" in given  # as in Patroni's srv or Vault's address
    hosts = given.get("hosts", given.get("host", None if may_have_host else "127.0.0.1"))
    hosts = hosts.split(",") if isinstance(hosts, str) else hosts
    if "endpoints" in given or "url" in given or not isinstance(hosts, list | tuple):
        return ""
    if not all(isinstance(each, str) and each.strip() for each in hosts):
        return ""
    addresses = ",".join(_address(each.strip(), given) for each in hosts)
    try:
        parse_endpoints(addresses)  # also rejects an address with a password
    except ConfigError:
        return ""
    return addresses


def _address(host: str, given: Mapping[str, Any]) -> str:
    if "://" in host or host.startswith("unix:"):
        return host
    if host.count(":") > 1 and not host.startswith("["):
        host = f"[{host}]"
    if ":" not in host.rpartition("]")[2]:
        host = f"{host}:{given.get('port') or 2379}"
    return f"{given['protocol']}://{host}" if given.get("protocol") else host
