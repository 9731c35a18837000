"""The routes of the client's reads and writes, with their reasons. No I/O.

The rules for ``health_aware`` follow balancers/health_aware/router.py.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from ...client.channel.endpoint_view import EndpointView
from ...client.config import Config
from ..sentences import Sentence, say

BUILT_IN_POLICIES: Final = ("health_aware", "pinned_multi", "pinned_single", "round_robin")
CUSTOM: Final = "other"


@dataclass(frozen=True, slots=True)
class Route:
    """The endpoints that may get one kind of request."""

    urls: Sequence[str]
    why: Sentence


@dataclass(frozen=True, slots=True)
class Routing:
    """The routing decisions that follow from a client's settings and endpoint snapshots."""

    config: Config
    views: Sequence[EndpointView]

    @property
    def policy(self) -> str:
        """The name of the built-in policy, or ``CUSTOM``."""
        name = str(self.config.balancer)
        return name if name in BUILT_IN_POLICIES else CUSTOM

    @property
    def is_leader_aware(self) -> bool:
        """Whether the policy is ``health_aware`` with leader-aware writes."""
        is_enabled = self.config.balancer_options.get("leader_aware", True)
        return self.policy == "health_aware" and bool(is_enabled)

    def reads(self) -> Route:
        """Return the route of linearizable reads."""
        eligible = [each for each in self.views if each.status.eligible]
        if not eligible and self.policy == "health_aware":  # ejected ones are its last resort
            eligible = [each for each in self.views if each.status.connected]
        if not eligible:
            return Route([], say("client.route-none"))
        if self.policy != "health_aware":
            is_pinned = any(each.status.pinned for each in eligible)
            rule = "pinned" if is_pinned else "turns" if self.policy == "round_robin" else "custom"
            return Route([each.url for each in eligible], say(f"client.route-{rule}"))
        zone = self.config.zone
        local = [each for each in eligible if zone and each.zone == zone]
        if all(each.status.reason for each in eligible):
            why = say("client.route-fallback")
        elif zone:
            why = say("client.route-zone" if local else "client.route-other-zones", zone)
        else:
            why = say("client.route-fastest")
        return Route([each.url for each in local or eligible], why)

    def writes(self, held: int) -> Route:
        """Return the route of writes, given the number that are being held."""
        reads = self.reads()
        if held and reads.urls:
            return Route([], say("client.route-held"))
        if not reads.urls or self.policy == CUSTOM:
            return reads
        if not self.is_leader_aware or len(self.views) == 1:
            return Route(reads.urls, say("client.route-like-reads"))
        leader = next((each for each in self.views if each.status.leader), None)
        if leader is None:
            return Route(reads.urls, say("client.route-leader-unknown"))
        if leader.status.reason:
            return Route(reads.urls, say("client.route-leader-ejected"))
        return Route([leader.url], say("client.route-leader"))

    def zone_rule(self) -> Sentence:
        """Explain the effect of the client's zone."""
        zone = self.config.zone
        if self.policy != "health_aware":
            return say("client.zone-custom" if self.policy == CUSTOM else "client.zone-ignored")
        if zone is None:
            return say("client.zone-unset")
        return say("client.zone-local", sum(each.zone == zone for each in self.views))

    def hold_rule(self) -> Sentence:
        """Explain when the policy holds writes."""
        if self.policy == CUSTOM:
            return say("client.holds-custom")
        return say("client.holds" if self.is_leader_aware else "client.holds-never")
