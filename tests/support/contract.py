"""Deadlines and key listings for the contract tests."""

import pytest

from etcd_pinwheel import NoLeader, NotSent, OutcomeUnknown
from tests.support.effort import scaled

DEADLINE = 30
"""Seconds to wait for something that must happen."""
BRIEF = 0.02
"""Seconds to wait for something that must not happen."""
TTL = 600
"""A lease TTL that outlasts any test. No method uses it as a default."""
TRANSIENT = (NoLeader, NotSent, OutcomeUnknown)
"""Errors that a leader election can cause at any time on a busy machine."""


def keys(items):
    """Return the keys of key-value pairs or watch events as text."""
    return [item.key.decode() for item in items]


def contents(client, prefix=""):
    """Return the keys and values under a prefix as text."""
    return {kv.key.decode(): kv.text for kv in client.get_prefix(prefix)}


def mirrored_contents(client, prefix=""):
    """Return ``contents`` without the keys in which a mirror records its progress."""
    found = client.get_prefix(prefix)  # the values of those keys are not always text
    return {kv.key.decode(): kv.text for kv in found if not kv.key.startswith(b"__etcd")}


def fill(client, *names):
    """Write each key with its own name as the value, and return the revisions."""
    return [client.put(name, name).revision for name in names]


def granted_ttls(client, prefix):
    """Return the granted TTLs of the leases that are attached under a prefix."""
    leases = {kv.lease for kv in client.get_prefix(prefix)} - {0}
    return {client.leases.time_to_live(lease).granted_ttl for lease in leases}


one_api = pytest.mark.parametrize("api", scaled(["sync"], ["sync", "async"]))
"""For a test that mostly waits for a server. Only ``make prove`` repeats it with AsyncClient."""
