"""Connections for requests to a given endpoint, which bypass the balancer."""

from typing import Final

from ..endpoints import Endpoint, configured_url, find_url
from ..runtime.flow import AwaitChange, Flow
from .channel import Channel
from .endpoint_view import usability
from .reconnect_backoff import EAGER_SECONDS
from .subchannel import State, StreamRegistration, Subchannel

MIN_POLL_SECONDS: Final = 0.01
"""The shortest delay before a call checks again whether a connection attempt has started."""


def reach(
    channel: Channel, endpoint: str, deadline: float, *, is_fresh: bool = False
) -> Flow[Subchannel]:
    """Return the subchannel for a request to one endpoint. Raises KeyError for an unknown one.

    A call never fails because of an attempt that ended before the call began. For a name, it waits
    until one address is connected or all have failed. If the balancer keeps no connection there, or
    with ``is_fresh``, an extra one is opened, which closes with its last registration.
    """
    pool, dispatcher = channel.pool, channel.dispatcher
    with dispatcher.lock:
        dispatcher.check_open()
        url = endpoint
        if not (isinstance(url, str) and configured_url(url) in pool.resolver.names):
            url = find_url(url, [each.url for each in pool.resolver.endpoints])
        stale = {each for each in pool.current.values() if each.state is State.FAILED}
    tried: set[str] = set()
    while True:
        with dispatcher.lock:
            for each in _members_of(channel, url):
                if each.state is not State.EXCLUDED and pool.refresh(each):
                    each.record.backoff.bring_forward(dispatcher.clock())
        dispatcher.run()
        with dispatcher.lock:
            seen, now, members = dispatcher.version, dispatcher.clock(), _members_of(channel, url)
            stale = {each for each in stale if each.state is State.FAILED}
            ended = State.IDLE, State.EXCLUDED, State.FAILED
            tried |= {each.url for each in members if each.state in ended and each not in stale}
            best, name = members[0], pool.resolver.names.get(url)
            if name and best.url != url:
                views = [
                    each for each in channel.views().values() if configured_url(each.url) == url
                ]
                previous = name.target
                view = max(views, key=lambda view: (usability(view), view.url == previous))
                best, name.target = pool.current[view.url], view.url
            is_open = best.handle and best not in stale and (best.url == url or best.is_connected)
            is_settled = name is None or name.is_settled(pool.current)
        if is_open or now >= deadline or (is_settled and tried >= {e.url for e in members}):
            break
        due = min(
            each.record.backoff.due or now + (EAGER_SECONDS if name else 0) for each in members
        )
        yield AwaitChange(seen, min(max(MIN_POLL_SECONDS, due - now), deadline - now))
    if is_fresh or best.state is State.IDLE:
        return pool.open_once(best.endpoint, best.url)
    return best


def _members_of(channel: Channel, url: str) -> list[Subchannel]:
    channel.dispatcher.check_open()
    current = channel.pool.current
    return [each for each in current.values() if each.endpoint.url == url] or [current[url]]


def member_urls(channel: Channel, deadline: float) -> Flow[list[str]]:
    """Return a target for every member, once the names are resolved. Raises ClientClosed."""
    pool, dispatcher = channel.pool, channel.dispatcher
    while True:
        with dispatcher.lock:
            dispatcher.check_open()
            seen, left = dispatcher.version, deadline - dispatcher.clock()
            if left <= 0 or all(e.is_settled(pool.current) for e in pool.resolver.names.values()):
                return list(pool.current)
        yield AwaitChange(seen, min(left, EAGER_SECONDS))


def visit(channel: Channel, endpoint: Endpoint) -> StreamRegistration:
    """Connect to an endpoint that serves no calls yet, until the registration ends."""
    return channel.pool.register(channel.pool.open_once(endpoint, endpoint.url))
