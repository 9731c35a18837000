"""A channel with a subchannel for each address of a DNS name. dns_name.py makes the decisions.

The balancer and the cluster ID check see each address as an endpoint. The application still sees
the configured URLs.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from math import inf
from typing import Any

from ... import environment
from ..endpoints import Endpoint, configured_url, find_url
from ..errors import ClientClosed
from ..runtime.addresses import Address
from ..runtime.flow import AwaitChange, Flow, Resolve
from .actions import Pending
from .channel import Channel
from .dns_name import DnsName, has_dns_name
from .endpoint_view import ConnectivityState, EndpointView, combine_views, usability
from .failure_reason import cause, lookup_failed, lookup_pending
from .reconnect_backoff import EAGER_SECONDS
from .scheduler import ResolveName, Task, UpdateAddresses
from .subchannel import Subchannel, Tally


class ResolvingChannel(Channel):
    """A channel that resolves host names itself, instead of leaving that to the transport."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._names: dict[str, DnsName] = {}
        self._removed: dict[str, Tally] = {}
        """The counters of each name's former addresses, so that its totals never decrease."""
        self._targets: dict[str, str] = {}
        """The address that serves each name's targeted calls, so that they describe one member."""

    def _members(self) -> dict[str, Endpoint]:
        self._names = {
            each.url: self._names.get(each.url) or DnsName(each, environment.new_random())
            for each in self._endpoints
            if has_dns_name(each)
        }
        self._removed = {url: self._removed.get(url) or Tally() for url in self._names}
        self._targets = {url: self._targets.get(url, url) for url in self._names}
        return {url: each for each in self._endpoints for url in self._urls_of(each.url)}

    def _urls_of(self, url: str) -> Iterable[str]:
        return self._names[url].members if url in self._names else (url,)

    def _replace(self, subchannel: Subchannel) -> None:
        if removed := self._removed.get(subchannel.endpoint.url):
            removed.calls += subchannel.tally.calls
            removed.failures += subchannel.tally.failures
        super()._replace(subchannel)

    # Lookups

    def _due(self) -> Iterable[Task]:
        if not self._names or self.dispatcher.closed_by is not None:
            self._scheduler.resolves_at = inf
            return super()._due()
        now, subchannels = self._scheduler.now(self._clock()), self._subchannels
        races_at = min(name.choose_family(subchannels, now) for name in self._names.values())
        if subchannels.keys() != {
            url for each in self._endpoints for url in self._urls_of(each.url)
        }:
            return [UpdateAddresses()]
        lookups = {url: name.lookup_at(subchannels) for url, name in self._names.items()}
        if due := [ResolveName(url) for url, moment in lookups.items() if moment <= now]:
            return due
        self._scheduler.resolves_at = min(races_at, *lookups.values())
        return super()._due()

    def _execute(self, action: Pending) -> None:
        match action:
            case ResolveName(url):
                if name := self._names.get(url):
                    self._start_lookup(name)
            case UpdateAddresses():
                with suppress(ClientClosed):
                    self._update_subchannels()
            case _:
                super()._execute(action)

    def _start_lookup(self, name: DnsName) -> None:
        with self.dispatcher.lock:
            name.lookup_started()
        try:
            self.dispatcher.spawn(self._look_up(name), partial(self._looked_up, name))
        except Exception as error:  # out of threads or memory
            self._looked_up(name, cause(error))

    def _look_up(self, name: DnsName) -> Flow[Sequence[Address] | str]:
        """Return a name's addresses, or why there are none."""
        try:
            self.check_open()  # closing would wait for a lookup that starts afterward
            found: Sequence[Address] = yield Resolve(name.host, name.port)
        except Exception as error:  # includes UnicodeError for a malformed name
            return lookup_failed(name.host, error)
        return found or lookup_failed(name.host, "it has no addresses")

    def _looked_up(self, name: DnsName, result: Sequence[Address] | str) -> None:
        with self.dispatcher.lock:
            now, before = self._clock(), name.members.get(name.url)
            if isinstance(result, str):
                name.lookup_failed(result, now)
            else:
                name.resolved(result, self._subchannels, now)
            # A single member's attempt starts over if it waits for this result, or is outdated
            subchannel = self._subchannels.get(name.url)
            if subchannel is not None and subchannel.state is not ConnectivityState.READY:
                has_moved = set(name.members.get(name.url, ())) != set(before or ())
                if subchannel.wanted and (has_moved or not (before or subchannel.has_begun)):
                    subchannel.attempts.renew(now)
        self._execute_pending()

    # Connections

    def _open(self, subchannel: Subchannel) -> None:
        with self.dispatcher.lock:
            name = self._names.get(subchannel.endpoint.url)
            if name is not None:
                is_candidate = subchannel in self._candidates
                subchannel.addresses = name.dial(subchannel.url, is_candidate=is_candidate)
        if name is None or subchannel.addresses or subchannel.retired:
            super()._open(subchannel)
        elif name.error:
            subchannel.unopened = name.error
            self.subchannel_changed(subchannel, ConnectivityState.FAILING, name.error)
        else:  # the lookup's result starts another attempt, or removes the subchannel
            subchannel.reason = lookup_pending(name.host)

    def _log_state(self, subchannel: Subchannel, before: ConnectivityState) -> None:
        name = self._names.get(subchannel.endpoint.url)
        is_failure = subchannel.state is ConnectivityState.FAILING
        if not (is_failure and name and name.may_find_family(self._subchannels)):
            super()._log_state(subchannel, before)

    # Targeted calls

    def _normalize(self, endpoint: str) -> str:
        if isinstance(endpoint, str) and configured_url(endpoint) in self._names:
            return endpoint
        return find_url(endpoint, [each.url for each in self._endpoints])

    def _find(self, endpoint: str) -> str:
        url = self._normalize(endpoint)
        if url in self._subchannels or url not in self._names:
            return url
        views = [view for each, view in self._views().items() if configured_url(each) == url]
        best = max(views, key=lambda view: (usability(view), view.url == self._targets[url]))
        self._targets[url] = best.url
        return best.url

    def reached(self, endpoint: str, deadline: float) -> Flow[Subchannel]:
        """For a name, wait until one address is connected or every address has failed again."""
        url = self._normalize(endpoint)
        with self.dispatcher.lock:
            stale = set(filter(_has_failed, self._subchannels.values()))
        failed: set[str] = set()
        while (name := self._names.get(url)) and (left := deadline - self._clock()) > 0:
            with self.dispatcher.lock:
                self.check_open()
                seen = self.dispatcher.version
                own = [each for each in self._subchannels.values() if each.endpoint.url == url]
                is_connected = any(each.state is ConnectivityState.READY for each in own)
                if is_connected or name.members.get(url):
                    break
                failed |= {
                    each.url
                    for each in own
                    if each.is_excluded
                    or not each.wanted
                    or (_has_failed(each) and each not in stale)
                }
                if failed >= name.members.keys() and name.is_settled(self._subchannels):
                    if (subchannel := self._subchannels[self._find(url)]).wanted:
                        return subchannel
                    break
                for each in own:
                    each.attempts.bring_forward(self._clock())
            self._execute_pending()
            yield AwaitChange(seen, min(left, EAGER_SECONDS))
        return (yield from super().reached(endpoint, deadline))

    def member_urls(self, deadline: float) -> Flow[list[str]]:
        """Wait for each name's first lookup and its IP family before listing the members."""
        while (left := deadline - self._clock()) > 0:
            with self.dispatcher.lock:
                self.check_open()
                seen = self.dispatcher.version
                if all(name.is_settled(self._subchannels) for name in self._names.values()):
                    break
            yield AwaitChange(seen, min(left, EAGER_SECONDS))
        return (yield from super().member_urls(deadline))

    # Status

    def view(self) -> Mapping[str, EndpointView]:
        """Return the state of every configured endpoint, combining the addresses of a name."""
        with self.dispatcher.lock:
            views = self._views()
            groups: dict[str, list[EndpointView]] = {}
            for url, view in views.items():
                groups.setdefault(configured_url(url), []).append(view)
            combined = {url: views.get(url) or combine_views(url, groups[url]) for url in groups}
            for url in combined.keys() - views.keys():
                view, removed = combined[url], self._removed[url]
                calls, failures = view.calls + removed.calls, view.failures + removed.failures
                combined[url] = replace(view, calls=calls, failures=failures)
            return combined


def _has_failed(subchannel: Subchannel) -> bool:
    """Return whether a subchannel's own attempt has failed. It also inherits a failing state."""
    return subchannel.state is ConnectivityState.FAILING and subchannel.attempts.due is not None
