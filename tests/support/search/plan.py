"""The plan of one run, as plain data, and the random draw of a plan.

Each ingredient has its own random stream, so a new ingredient leaves a seed's other draws alone.
The defaults are the simplest values, which the shrinker tries to restore.
"""

import itertools
import math
from dataclasses import dataclass, replace
from random import Random

from .faults import KINDS
from .features import FEATURES
from .recipes import BASIC_RECIPES, COMBINED_RECIPES

CLIENTS = 6
CHEAP_RECIPES = ("watch", "lease")
"""The recipes that any plan may have. Each of the others is limited to half of the plans."""
FIRST_COMBINED_SEED = 54_000
"""Earlier seeds draw none of the ingredients of ``_combine``, because tests record their plans."""
FIRST_FEATURE_SEED = 1_000_000
"""Likewise, earlier seeds draw none of the ingredients of ``_add_features``."""
FIRST_INGRESS_SEED = 3_000_000
"""Likewise, earlier seeds draw no proxy that balances each request."""
FIRST_MISLEADING_SEED = 4_000_000
"""Likewise, earlier seeds draw none of the ingredients of ``_add_misleading_faults``."""
FIRST_OVERLOAD_SEED = 5_000_000
"""Likewise, earlier seeds draw no overload."""
FIRST_LEADER_SEED = 6_000_000
"""Likewise, earlier seeds draw none of the ingredients of ``_add_leaders``."""
FIRST_CONTENTION_SEED = 7_000_000
"""Likewise, earlier seeds draw none of the ``_BURSTS``."""
FIRST_HOLDER_SEED = 8_000_000
"""Likewise, earlier seeds draw none of the ingredients of ``_add_holders``."""
INGRESS_SHARE = 0.4
RARE_SYNC_SECONDS = 600.0
"""A sync interval that outlasts the run."""
_MEMBERSHIP_FAULTS = ("add_member", "remove_member", "wipe", "restore")
FEATURE_SHARE = 0.17
"""The share of those plans that has a given workload of the features package."""
_LEADER_FEATURES = (
    "leader_task",
    "slow_lead",
    "lasting_task",
    "slow_job",
    "waiting_take",
    "waiting_instance",
)
"""The workloads that only ``_add_leaders`` draws."""
_BURSTS = {"job_burst": 0.3, "add_burst": 0.3, "semaphore_burst": 0.15, "barrier_burst": 0.15}
"""The workloads that only ``_add_contention`` draws, with their share of the plans."""
_LOSSES = ("careless_lock", "stopped_job")
"""The workloads that only ``_add_holders`` draws."""
_COMPANIONS = {
    "slow_lead": "leader_task",
    "lead": "election",
    "observer": "election",
    "instance": "service_watcher",
    "publisher": "settings",
}
"""The workloads that are drawn only together with another."""
INTERVAL_SECONDS = {"busy": (0.15, 0.6), "quiet": (1, 12), "new": (2, 5)}


@dataclass(frozen=True)
class App:
    """An application on its own host, which starts calls at random times."""

    name: str
    interval_seconds: float = 1.0
    """The mean time between calls. A call does not wait for the previous one."""
    is_new: bool = False
    """Whether each call gets a new client, like a script."""
    start_seconds: float = 0.0
    idle_after_seconds: float | None = None
    """The time of the last call. The client and its recipes stay open."""
    mix: str = "mixed"
    large_bytes: int = 0
    """The size of the occasional large value, or 0 for none."""
    retry: str = "safe"
    view_timeout_seconds: float | None = None
    """The timeout of a view that also has metadata and the retry mode, or None for no view."""
    interceptor: str | None = None
    zone: int = 0
    recipes: tuple[str, ...] = ()
    scope: str = "shared"
    """Where the namespace comes from: one object, the client's ``setting``, or an object
    ``per_call``, which also has a view with a request ID."""
    is_blocking: bool = False
    """Whether the application uses ``Client`` instead of ``AsyncClient``."""
    closes_early: bool = False
    """Whether the application runs the sessions of closing.py instead of calls and recipes."""
    closes_leaders: bool = False
    """Whether those sessions also run functions under ``run``, ``lead`` and ``once``."""
    closes_holders: bool = False
    """Whether those sessions also work under locks and jobs, as in holders.py."""
    batch_reads: bool = False
    """The client's setting. Each get then comes with concurrent gets of the other keys."""
    has_strict_reads: bool = False
    sync_interval_seconds: float | None = None
    has_seed_alias: bool = False
    """Whether its only configured endpoint is a name that the first member does not advertise."""

    @property
    def timeout_seconds(self):
        return self.view_timeout_seconds or 5.0


@dataclass(frozen=True)
class PlannedFault:
    """A fault. The function of its kind in faults.py explains ``variant`` and ``amount``."""

    kind: str
    start_seconds: float
    seconds: float
    targets: tuple[int, ...] = (0,)
    """Members by their role when the fault starts: 0 is the leader, and the rest are followers."""
    variant: str | None = None
    amount: float | None = None


@dataclass(frozen=True)
class Plan:
    """Everything that determines a run. The seed drives the timing and the choice of calls."""

    seed: int
    size: int = 3
    access: str = "direct"
    peer_latency_seconds: float = 0.0
    policy: str = "health_aware"
    user: str | None = None
    """``root``, ``app``, or ``tenant``, who may access only the namespace."""
    awaits_token_indexes: bool = False
    namespace: str = ""
    proxy: str | None = None
    goaway_after: int | None = None
    """The number of requests after which a gRPC balancer sends GOAWAY."""
    stream_timeout_seconds: float | None = None
    """The age at which a gRPC balancer cuts a stream."""
    apps: tuple[App, ...] = ()
    faults: tuple[PlannedFault, ...] = ()
    last_victim: int | None = None
    """The index of the member that is killed after the recovery, or None."""
    slow_response_seconds: float = 0
    """The time that the members need for each client's last event, or 0 for no such event."""

    def has_fault(self, kind):
        return any(fault.kind == kind for fault in self.faults)

    @property
    def has_blocking_app(self):
        return any(app.is_blocking for app in self.apps)

    @property
    def lists_members(self):
        """Whether the clients have one endpoint per member."""
        return self.access in ("direct", "zones")

    @property
    def has_load_balancer(self):
        return self.access.endswith("_balancer")

    @property
    def has_grpc_balancer(self):
        return self.access.endswith("grpc_balancer")


class Dice:
    """Named random streams."""

    def __init__(self, *scope):
        self._scope = scope

    def random(self, name):
        return Random(repr((*self._scope, name)))

    def pick(self, name, weights):
        return self.random(name).choices(list(weights), list(weights.values()))[0]

    def chance(self, name, probability):
        return self.random(f"has {name}").random() < probability

    def uniform(self, name, low, high):
        return round(self.random(name).uniform(low, high), 1)

    def magnitude(self, name, low, high):
        """Draw each order of magnitude equally often, with two significant digits."""
        return float(f"{math.exp(self.random(name).uniform(math.log(low), math.log(high))):.2g}")


def draw(seed):
    """Return the plan of a seed."""
    dice = Dice(seed)
    size = dice.pick("size", {1: 2, 3: 12, 5: 1})
    access = {"direct": 5, "zones": 2, "dns": 1, "load_balancer": 1, "checked_load_balancer": 1}
    policies = {"health_aware": 17, "round_robin": 1, "pinned_single": 1, "pinned_multi": 1}
    count = dice.pick("faults", {1: 1, 2: 2, 3: 2})
    recipes = [name for name in BASIC_RECIPES if name in CHEAP_RECIPES or dice.chance(name, 0.5)]
    apps = [_draw_app(Dice(seed, "app", n), f"c{n + 1}", size, recipes) for n in range(CLIENTS)]
    faults = [_draw_fault(Dice(seed, "fault", number), size) for number in range(count)]
    spared = tuple(rank for rank in range(size) if rank != faults[0].targets[0])
    if count > 1 and spared and dice.chance("spared", 0.15):  # leaves no member unaffected
        faults[1] = replace(faults[1], targets=spared)
    plan = Plan(
        seed,
        size=size,
        access=dice.pick("access", access),
        peer_latency_seconds=dice.pick("latency", {0.0: 2, 0.002: 1, 0.03: 1}),
        policy=dice.pick("policy", policies),
        user=dice.pick("user", {None: 4, "root": 1, "app": 1}),
        namespace=dice.pick("namespace", {"": 2, "tenant/": 1}),
        apps=tuple(apps),
        faults=_in_order(faults),
    )
    plan = _combine(plan) if seed >= FIRST_COMBINED_SEED else plan
    plan = _add_ingress(plan) if seed >= FIRST_INGRESS_SEED else plan
    plan = _add_features(plan) if seed >= FIRST_FEATURE_SEED else plan
    plan = _add_misleading_faults(plan) if seed >= FIRST_MISLEADING_SEED else plan
    plan = _add_overload(plan) if seed >= FIRST_OVERLOAD_SEED else plan
    plan = _add_leaders(plan) if seed >= FIRST_LEADER_SEED else plan
    plan = _add_contention(plan) if seed >= FIRST_CONTENTION_SEED else plan
    return _add_holders(plan) if seed >= FIRST_HOLDER_SEED else plan


def blocking_seeds(first=FIRST_FEATURE_SEED):
    """Return an endless iterator of the seeds whose plans have a blocking client."""
    seeds = itertools.count(max(first, FIRST_FEATURE_SEED))
    return (seed for seed in seeds if draw(seed).has_blocking_app)


def _combine(plan):
    """Add combinations of passwords, restores, proxies, namespaces and views."""
    dice = Dice(plan.seed, "combined")
    user = dice.pick("user", {None: 2, "root": 1, "app": 1, "tenant": 1})
    faults = list(plan.faults)
    kinds = {None: 4, "restore": 2, "open_breakers": 2, "rotate_password": 3 if user else 0}
    if kind := dice.pick("fault", kinds):
        faults[2:] = [_draw_fault(Dice(plan.seed, "combined", "fault"), plan.size, kind)]
    return replace(
        plan,
        user=user,
        awaits_token_indexes=user is not None,
        namespace="tenant/" if user == "tenant" or dice.chance("namespace", 0.4) else "",
        proxy=dice.pick("proxy", {None: 3, "grpc_proxy": 2, "gateway": 1}),
        apps=tuple(_combine_app(Dice(plan.seed, "combined", app.name), app) for app in plan.apps),
        faults=_in_order(faults),
    )


def _combine_app(dice, app):
    recipes = [each for each in COMBINED_RECIPES if not app.is_new and dice.chance(each, 0.15)]
    scope = dice.pick("scope", {"shared": 1, "setting": 1, "per_call": 1})
    return replace(app, recipes=(*app.recipes, *recipes), scope=scope)


def _add_ingress(plan):
    """Route some plans through a gRPC balancer, which may also restart."""
    dice, faults = Dice(plan.seed, "ingress"), list(plan.faults)
    if not dice.chance("ingress", INGRESS_SHARE):
        return plan
    if dice.chance("restart", 0.3):
        restart = _draw_fault(Dice(plan.seed, "ingress", "fault"), plan.size, "restart_proxy")
        faults[dice.random("replaced").randrange(len(faults))] = restart
    return replace(
        plan,
        access=dice.pick("access", {"grpc_balancer": 2, "checked_grpc_balancer": 1}),
        goaway_after=dice.pick("goaway", {None: 1, 20: 1, 100: 1}),
        stream_timeout_seconds=dice.pick("timeout", {None: 2, 15.0: 1}),
        faults=_in_order(faults),
    )


def _add_features(plan):
    """Add further workloads and settings, early closing, and the blocking client.

    To limit the CPU time, these replace two applications and some of the earlier recipes.
    """
    dice = Dice(plan.seed, "features")
    apps = [_configure(Dice(plan.seed, "features", a.name), a, plan) for a in plan.apps[:-1]]
    closer = replace(
        apps.pop(),
        closes_early=True,
        interval_seconds=0.5,
        is_new=False,
        start_seconds=0.0,
        idle_after_seconds=None,
        large_bytes=0,
        recipes=(),
    )
    names = [name for name in FEATURES if name not in (*_LEADER_FEATURES, *_BURSTS, *_LOSSES)]
    apps = [*_with_workloads(apps, dice, names, FEATURE_SHARE), closer]
    if dice.chance("blocking", 0.5):
        chosen = [a for a in apps if dice.chance(a.name, 0.75 if a is closer else 0.45)] or [closer]
        apps = [replace(app, is_blocking=app in chosen) for app in apps]
    faults = list(plan.faults)
    if fault := _draw_targeted_fault(Dice(plan.seed, "features", "fault"), plan.size):
        faults[dice.random("replaced").randrange(len(faults))] = fault
    return replace(plan, apps=tuple(apps), faults=_in_order(faults))


def _with_workloads(apps, dice, names, share):
    """Give each workload, with a probability of ``share``, to some long-lived applications."""
    apps = list(apps)
    lasting = [index for index, app in enumerate(apps) if not (app.is_new or app.closes_early)]
    for name in names:
        if dice.chance(_COMPANIONS.get(name, name), share):
            for index in dice.random(name).sample(lasting, min(FEATURES[name], len(lasting))):
                apps[index] = replace(apps[index], recipes=(*apps[index].recipes, name))
    return apps


def _add_leaders(plan):
    """Add leaders whose functions take time, and a full store, which they have to wait out."""
    dice = Dice(plan.seed, "leaders")
    is_full = dice.chance("full store", 0.4)
    *apps, closer = _with_workloads(plan.apps, dice, _LEADER_FEATURES, 0.6 if is_full else 0.4)
    plan = replace(plan, apps=(*apps, replace(closer, closes_leaders=dice.chance("closer", 0.6))))
    return _with_fault(plan, dice, "full_store") if is_full else plan


def _add_contention(plan):
    """Add bursts of concurrent callers of one recipe."""
    apps = plan.apps
    for name, share in _BURSTS.items():
        apps = _with_workloads(apps, Dice(plan.seed, "contention"), [name], share)
    return replace(plan, apps=tuple(apps))


def _add_holders(plan):
    """Add work that loses its claim halfway, or whose client closes under it."""
    dice = Dice(plan.seed, "holders")
    *apps, closer = _with_workloads(plan.apps, dice, _LOSSES, 0.5)
    return replace(plan, apps=(*apps, replace(closer, closes_holders=dice.chance("closer", 0.7))))


def _add_misleading_faults(plan):
    """Add faults that look like something else, and one more after the recovery."""
    return _add_slow_response(_add_second_fault(_add_lost_responses(plan)))


def _add_overload(plan):
    """Overload half of the clusters, most of which then have passwords."""
    dice = Dice(plan.seed, "overload")
    if not dice.chance("fault", 0.5):
        return plan
    if plan.user is None and dice.chance("user", 0.5):
        plan = replace(plan, user="app", awaits_token_indexes=True)
    return _with_fault(plan, dice, "overload")


def _add_slow_response(plan):
    dice = Dice(plan.seed, "slow response")
    if plan.proxy == "grpc_proxy" or not dice.chance("event", 0.3):  # its own streams never wait
        return plan
    return replace(plan, slow_response_seconds=dice.uniform("seconds", 4, 15))


def _with_fault(plan, dice, kind):
    """Replace one of the plan's faults with a new one."""
    faults = list(plan.faults)
    faults[dice.random("replaced").randrange(len(faults))] = _draw_fault(dice, plan.size, kind)
    return replace(plan, faults=_in_order(faults))


def _add_lost_responses(plan):
    dice = Dice(plan.seed, "lost responses")
    if not (plan.has_grpc_balancer and dice.chance("fault", 0.5)):
        return plan
    # Each retry would be applied, which is more duplicates than the history checker can order
    apps = [replace(a, retry="safe") if a.retry == "at_least_once" else a for a in plan.apps]
    return _with_fault(replace(plan, apps=tuple(apps)), dice, "lose_responses")


def _add_second_fault(plan):
    """Kill a member after the recovery, often the one through which clients found the others."""
    dice = Dice(plan.seed, "second fault")
    if plan.size == 1:
        return plan
    plan = replace(plan, last_victim=dice.pick("victim", {0: 2, 1: 1, 2: 1}))
    if plan.access != "direct":
        return plan
    if dice.chance("quorum", 0.4):
        plan = _with_fault(plan, dice, "lose_quorum")
    if any(map(plan.has_fault, _MEMBERSHIP_FAULTS)):  # only a frequent sync keeps up with those
        return plan
    apps = [
        replace(app, has_seed_alias=True, sync_interval_seconds=RARE_SYNC_SECONDS)
        if not (app.is_new or app.closes_early or app.start_seconds) and dice.chance(app.name, 0.6)
        else app
        for app in plan.apps
    ]
    return replace(plan, apps=tuple(apps))


def _configure(dice, app, plan):
    # A sync would replace a DNS name or a load balancer with the members' own addresses
    syncs = plan.lists_members and dice.chance("sync", 0.25)
    return replace(
        app,
        recipes=tuple(each for each in app.recipes if dice.chance(each, 0.7)),
        batch_reads=dice.chance("batch", 0.3),
        has_strict_reads=dice.chance("strict", 0.3),
        sync_interval_seconds=dice.uniform("sync", 1, 2.5) if syncs else None,
    )


def _draw_targeted_fault(dice, size):
    """Return a fault that lets leases expire, a follower lag or every member restart, or None."""
    kinds = {None: 16, "black_hole": 3, "pause_clients": 1, "delay": 2, "rolling_restart": 2}
    kind = dice.pick("kind", kinds)
    if kind is None:
        return None
    fault = replace(_draw_fault(dice, size, kind), seconds=dice.uniform("seconds", 5, 20))
    if kind == "delay":
        return replace(fault, targets=(size - 1,), variant="peers")
    return replace(fault, targets=tuple(range(size)))


def _in_order(faults):
    return tuple(sorted(faults, key=lambda fault: fault.start_seconds))


def _draw_app(dice, name, size, recipes):
    pace = dice.pick("pace", {"busy": 3, "quiet": 7, "new": 2})
    return App(
        name,
        interval_seconds=dice.magnitude("interval", *INTERVAL_SECONDS[pace]),
        is_new=pace == "new",
        start_seconds=dice.uniform("start", 0, 20) if dice.chance("start", 0.25) else 0.0,
        idle_after_seconds=dice.uniform("idle", 5, 30) if dice.chance("idle", 0.25) else None,
        mix=dice.pick("mix", {"mixed": 2, "reads": 1, "writes": 2}),
        large_bytes=int(dice.magnitude("large", 5e4, 4e5)) if dice.chance("large", 0.2) else 0,
        retry=dice.pick("retry", {"safe": 3, "exactly_once": 2, "at_least_once": 1}),
        view_timeout_seconds=dice.pick("view", {None: 4, 3.0: 1, 8.0: 1}),
        interceptor=dice.pick("interceptor", {None: 4, "per_call": 1, "per_attempt": 1}),
        zone=dice.random("zone").randrange(size),
        recipes=tuple(each for each in recipes if pace != "new" and dice.chance(each, 0.4)),
    )


def _draw_fault(dice, size, name=None):
    name = name or dice.pick("kind", {name: kind.weight for name, kind in KINDS.items()})
    kind = KINDS[name]
    count = min(size, dice.pick("count", {1: 5, 2: 1, math.inf: 3}))
    return PlannedFault(
        name,
        start_seconds=dice.uniform("start", 2, 12),
        seconds=dice.uniform("seconds", *dice.pick("length", {(0.2, 5): 1, (8, 30): 4})),
        targets=tuple(sorted(dice.random("targets").sample(range(size), count))),
        variant=dice.random("variant").choice(kind.variants),
        amount=kind.amounts and dice.magnitude("amount", *kind.amounts),
    )
