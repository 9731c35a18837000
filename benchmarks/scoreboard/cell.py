"""A cell of the scoreboard as data: a cluster, a load and faults."""

from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from enum import Enum, auto

from .faults import Script


class Route(Enum):
    """How clients reach the members."""

    LISTED = auto()
    DNS_NAME = auto()
    ONE_ADDRESS = auto()
    """A TCP load balancer. Its first connection leads to the learner, or else to the follower."""
    GRPC_PROXY = auto()
    """A proxy that balances each request."""


@dataclass(frozen=True)
class Cell:
    """A scenario, which gives one result for each of its timeouts. Times are in seconds."""

    name: str
    faults: Sequence[Script] = ()
    """They start together, when the measurement starts."""
    _: KW_ONLY
    group: str = ""
    seconds: float = 20
    tolerance_points: float = 3
    """By how many percentage points the failed calls may exceed the baseline's."""

    # The cluster
    size: int = 3
    has_learner: bool = False
    has_password: bool = False
    slowdown: float = 0
    """The factor for the CPU costs of members with one core. 0 means no CPU limit."""
    route: Route = Route.LISTED
    names_zones: bool = False
    """Whether each member has a zone, and the clients are in the follower's."""
    prepare: Sequence[Script] = ()
    """Steps that finish before the clients start."""
    aims_at: str = ""
    """A streaming method. The member that serves most of these streams becomes the follower."""
    stops_gracefully: bool = False
    """Whether a member stops, and so waits for its clients' streams."""

    # The load
    clients: int = 1
    rate: float = 10
    """Calls per second from each client, half of them puts."""
    timeouts: Sequence[float] = (5,)
    ttl: int = 5
    value_bytes: int = 1
    """The size of each put. Above 1, gets read a value of this size too."""
    kinds: tuple[str, ...] = ("put", "get")
    """The calls, which are equally likely."""
    serializable_reads: bool = False
    new_client_per_call: bool = False
    starts_late: bool = False
    """Whether the clients start during the measurement, instead of before it."""
    event_rate: float = 0
    """Puts per second that another client makes for all watches to see."""
    blocking: bool = False
    """Whether the clients are ``Client``s, with a thread per call, instead of ``AsyncClient``s."""

    @property
    def shares_cluster(self) -> bool:
        """Whether the tested client and the baseline leave each other's results alone."""
        return not (self.slowdown or self.aims_at or self.stops_gracefully)
