"""A client for etcd v3 with pluggable load balancing, and a bundled server.

Public names are loaded on first use (PEP 562), so importing a part, such as
``etcd_pinwheel.server_stub``, loads only that part.
"""

from typing import TYPE_CHECKING

from .base import __version__ as __version__
from .base.lazy import lazy_attributes

if TYPE_CHECKING:
    from .client.aio.client import AsyncClient as AsyncClient
    from .client.aio.drivers.service_channel import AsyncServiceChannel as AsyncServiceChannel
    from .client.aio.election import AsyncElection as AsyncElection
    from .client.aio.election import AsyncLeaderWatch as AsyncLeaderWatch
    from .client.aio.leader_task import AsyncLeaderTask as AsyncLeaderTask
    from .client.aio.lease import AsyncLease as AsyncLease
    from .client.aio.lock import AsyncLeadership as AsyncLeadership
    from .client.aio.lock import AsyncLock as AsyncLock
    from .client.aio.namespace import AsyncNamespace as AsyncNamespace
    from .client.aio.recipes.barrier import AsyncBarrier as AsyncBarrier
    from .client.aio.recipes.barrier import AsyncDoubleBarrier as AsyncDoubleBarrier
    from .client.aio.recipes.job_queue import AsyncJob as AsyncJob
    from .client.aio.recipes.job_queue import AsyncJobQueue as AsyncJobQueue
    from .client.aio.recipes.mirror import AsyncMirror as AsyncMirror
    from .client.aio.recipes.mirror_maker import AsyncMirrorMaker as AsyncMirrorMaker
    from .client.aio.recipes.party import AsyncParty as AsyncParty
    from .client.aio.recipes.registration import AsyncRegistration as AsyncRegistration
    from .client.aio.recipes.releases import AsyncReleases as AsyncReleases
    from .client.aio.recipes.services import AsyncServices as AsyncServices
    from .client.aio.recipes.settings import AsyncLiveSettings as AsyncLiveSettings
    from .client.aio.recipes.transaction import AsyncSharedCounter as AsyncSharedCounter
    from .client.aio.recipes.transaction import AsyncTransaction as AsyncTransaction
    from .client.aio.watch import AsyncWatch as AsyncWatch
    from .client.balancing import BalancingPolicy as BalancingPolicy
    from .client.bulk_results import DeleteManyResult as DeleteManyResult
    from .client.bulk_results import GetManyResult as GetManyResult
    from .client.bulk_results import PutManyResult as PutManyResult
    from .client.channel.endpoint_view import ConnectivityState as ConnectivityState
    from .client.channel.endpoint_view import EndpointView as EndpointView
    from .client.channel.endpoint_view import HeldWrites as HeldWrites
    from .client.channel.plain_password import InsecurePasswordWarning as InsecurePasswordWarning
    from .client.config import Config as Config
    from .client.config_sources.precedence import EmptyConfigWarning as EmptyConfigWarning
    from .client.config_sources.srv import SrvRecord as SrvRecord
    from .client.endpoints import Endpoint as Endpoint
    from .client.endpoints import Tls as Tls
    from .client.error_handler.retry_modes import Retry as Retry
    from .client.error_handler.retry_policy import RetryPolicy as RetryPolicy
    from .client.errors import AnswerLost as AnswerLost
    from .client.errors import BulkWriteError as BulkWriteError
    from .client.errors import CallError as CallError
    from .client.errors import ClaimLost as ClaimLost
    from .client.errors import ClientClosed as ClientClosed
    from .client.errors import ClientForked as ClientForked
    from .client.errors import Compacted as Compacted
    from .client.errors import ConfigError as ConfigError
    from .client.errors import ConnectionLost as ConnectionLost
    from .client.errors import Corrupt as Corrupt
    from .client.errors import DiscoveryFailed as DiscoveryFailed
    from .client.errors import EtcdError as EtcdError
    from .client.errors import FutureRevision as FutureRevision
    from .client.errors import HistoryLost as HistoryLost
    from .client.errors import InvalidArgument as InvalidArgument
    from .client.errors import KeyNotFound as KeyNotFound
    from .client.errors import LearnerCannotServe as LearnerCannotServe
    from .client.errors import LeaseExists as LeaseExists
    from .client.errors import LeaseLost as LeaseLost
    from .client.errors import LeaseNotFound as LeaseNotFound
    from .client.errors import MemberNotFound as MemberNotFound
    from .client.errors import MirrorConflict as MirrorConflict
    from .client.errors import NoInstances as NoInstances
    from .client.errors import NoLeader as NoLeader
    from .client.errors import NoSpace as NoSpace
    from .client.errors import NoSpaceOutcomeUnknown as NoSpaceOutcomeUnknown
    from .client.errors import NoSpaceRefused as NoSpaceRefused
    from .client.errors import NotEtcd as NotEtcd
    from .client.errors import NotSent as NotSent
    from .client.errors import OutcomeUnknown as OutcomeUnknown
    from .client.errors import PermissionDenied as PermissionDenied
    from .client.errors import Refused as Refused
    from .client.errors import ReplyTooLarge as ReplyTooLarge
    from .client.errors import RequestTooLarge as RequestTooLarge
    from .client.errors import SettingsError as SettingsError
    from .client.errors import SnapshotCorrupt as SnapshotCorrupt
    from .client.errors import StaleRead as StaleRead
    from .client.errors import StreamError as StreamError
    from .client.errors import TimedOut as TimedOut
    from .client.errors import TooManyRequests as TooManyRequests
    from .client.errors import Unauthenticated as Unauthenticated
    from .client.errors import Unavailable as Unavailable
    from .client.errors import WaitTimedOut as WaitTimedOut
    from .client.errors import WatchCanceled as WatchCanceled
    from .client.errors import WatchInterrupted as WatchInterrupted
    from .client.errors import WrongCluster as WrongCluster
    from .client.errors import WrongEventLoop as WrongEventLoop
    from .client.interceptors.api import Interceptor as Interceptor
    from .client.interceptors.call import Call as Call
    from .client.keys import prefix_end as prefix_end
    from .client.operations.auth import AuthStatus as AuthStatus
    from .client.operations.auth import Permission as Permission
    from .client.operations.compare import Compare as Compare
    from .client.operations.compare import create_revision as create_revision
    from .client.operations.compare import lease as lease
    from .client.operations.compare import mod_revision as mod_revision
    from .client.operations.compare import value as value
    from .client.operations.compare import version as version
    from .client.operations.lease import LeaseGrant as LeaseGrant
    from .client.operations.lease import LeaseRevocation as LeaseRevocation
    from .client.operations.lease import LeaseTimeToLive as LeaseTimeToLive
    from .client.operations.maintenance import Alarm as Alarm
    from .client.operations.maintenance import AlarmType as AlarmType
    from .client.operations.maintenance import DowngradeInfo as DowngradeInfo
    from .client.operations.maintenance import Hash as Hash
    from .client.operations.maintenance import HashKV as HashKV
    from .client.operations.maintenance import Status as Status
    from .client.operations.members import Member as Member
    from .client.operations.snapshot import Snapshot as Snapshot
    from .client.operations.stm import Isolation as Isolation
    from .client.operations.txn import Op as Op
    from .client.operations.txn import Txn as Txn
    from .client.operations.txn import delete as delete
    from .client.operations.txn import get as get
    from .client.operations.txn import put as put
    from .client.recipes.configuration.files import load_settings as load_settings
    from .client.recipes.configuration.files import save_settings as save_settings
    from .client.recipes.configuration.release import Canary as Canary
    from .client.recipes.configuration.release import Release as Release
    from .client.recipes.configuration.release import SettingsUser as SettingsUser
    from .client.recipes.configuration.values import Difference as Difference
    from .client.recipes.configuration.values import Section as Section
    from .client.recipes.discovery.instance import Instance as Instance
    from .client.recipes.discovery.layouts import GoZeroLayout as GoZeroLayout
    from .client.recipes.discovery.layouts import KratosLayout as KratosLayout
    from .client.recipes.discovery.layouts import Layout as Layout
    from .client.recipes.discovery.layouts import OwnLayout as OwnLayout
    from .client.recipes.discovery.layouts import SkyDnsLayout as SkyDnsLayout
    from .client.recipes.discovery.layouts import TraefikLayout as TraefikLayout
    from .client.recipes.mirroring.changes import Change as Change
    from .client.recipes.mirroring.lag import MirrorLag as MirrorLag
    from .client.recipes.mirroring.progress import MirrorProgress as MirrorProgress
    from .client.results import CompactResult as CompactResult
    from .client.results import DeleteResult as DeleteResult
    from .client.results import Header as Header
    from .client.results import KeyValue as KeyValue
    from .client.results import PutResult as PutResult
    from .client.results import RangeResult as RangeResult
    from .client.results import SwapResult as SwapResult
    from .client.results import TxnResult as TxnResult
    from .client.streams.renewal import LossReason as LossReason
    from .client.streams.watch import EventType as EventType
    from .client.streams.watch import WatchBatch as WatchBatch
    from .client.streams.watch import WatchEvent as WatchEvent
    from .client.streams.watch import WatchFilter as WatchFilter
    from .client.sync.client import Client as Client
    from .client.sync.drivers.service_channel import ServiceChannel as ServiceChannel
    from .client.sync.election import Election as Election
    from .client.sync.election import LeaderWatch as LeaderWatch
    from .client.sync.leader_task import LeaderTask as LeaderTask
    from .client.sync.lease import Lease as Lease
    from .client.sync.lock import Leadership as Leadership
    from .client.sync.lock import Lock as Lock
    from .client.sync.namespace import Namespace as Namespace
    from .client.sync.recipes.barrier import Barrier as Barrier
    from .client.sync.recipes.barrier import DoubleBarrier as DoubleBarrier
    from .client.sync.recipes.job_queue import Job as Job
    from .client.sync.recipes.job_queue import JobQueue as JobQueue
    from .client.sync.recipes.mirror import Mirror as Mirror
    from .client.sync.recipes.mirror_maker import MirrorMaker as MirrorMaker
    from .client.sync.recipes.party import Party as Party
    from .client.sync.recipes.registration import Registration as Registration
    from .client.sync.recipes.releases import Releases as Releases
    from .client.sync.recipes.services import Services as Services
    from .client.sync.recipes.settings import LiveSettings as LiveSettings
    from .client.sync.recipes.transaction import SharedCounter as SharedCounter
    from .client.sync.recipes.transaction import Transaction as Transaction
    from .client.sync.watch import Watch as Watch

_NAMES = {
    "client.recipes.configuration.release": "Canary Release SettingsUser",
    "client.recipes.configuration.values": "Difference Section",
    "client.recipes.configuration.files": "load_settings save_settings",
    "client.aio.recipes.settings": "AsyncLiveSettings",
    "client.aio.recipes.releases": "AsyncReleases",
    "client.sync.recipes.settings": "LiveSettings",
    "client.sync.recipes.releases": "Releases",
    "client.recipes.mirroring.changes": "Change",
    "client.recipes.mirroring.lag": "MirrorLag",
    "client.recipes.mirroring.progress": "MirrorProgress",
    "client.operations.auth": "AuthStatus Permission",
    "client.operations.stm": "Isolation",
    "client.recipes.discovery.instance": "Instance",
    "client.recipes.discovery.layouts": (
        "GoZeroLayout KratosLayout Layout OwnLayout SkyDnsLayout TraefikLayout"
    ),
    "client.aio.namespace": "AsyncNamespace",
    "client.aio.recipes.barrier": "AsyncBarrier AsyncDoubleBarrier",
    "client.aio.drivers.service_channel": "AsyncServiceChannel",
    "client.sync.drivers.service_channel": "ServiceChannel",
    "client.aio.recipes.job_queue": "AsyncJob AsyncJobQueue",
    "client.aio.recipes.mirror": "AsyncMirror",
    "client.aio.recipes.mirror_maker": "AsyncMirrorMaker",
    "client.aio.recipes.party": "AsyncParty",
    "client.aio.recipes.registration": "AsyncRegistration",
    "client.aio.recipes.services": "AsyncServices",
    "client.aio.recipes.transaction": "AsyncSharedCounter AsyncTransaction",
    "client.sync.namespace": "Namespace",
    "client.sync.recipes.barrier": "Barrier DoubleBarrier",
    "client.sync.recipes.job_queue": "Job JobQueue",
    "client.sync.recipes.mirror": "Mirror",
    "client.sync.recipes.mirror_maker": "MirrorMaker",
    "client.sync.recipes.party": "Party",
    "client.sync.recipes.registration": "Registration",
    "client.sync.recipes.services": "Services",
    "client.sync.recipes.transaction": "SharedCounter Transaction",
    "client.aio.lock": "AsyncLeadership AsyncLock",
    "client.aio.election": "AsyncElection AsyncLeaderWatch",
    "client.aio.leader_task": "AsyncLeaderTask",
    "client.aio.lease": "AsyncLease",
    "client.aio.watch": "AsyncWatch",
    "client.aio.client": "AsyncClient",
    "client.sync.lock": "Leadership Lock",
    "client.sync.election": "Election LeaderWatch",
    "client.sync.leader_task": "LeaderTask",
    "client.sync.lease": "Lease",
    "client.sync.watch": "Watch",
    "client.sync.client": "Client",
    "client.operations.compare": "Compare create_revision lease mod_revision value version",
    "client.config": "Config",
    "client.interceptors.api": "Interceptor",
    "client.interceptors.call": "Call",
    "client.error_handler.retry_policy": "RetryPolicy",
    "client.endpoints": "Endpoint Tls",
    "client.errors": (
        "AnswerLost BulkWriteError CallError ClaimLost ClientClosed ClientForked Compacted "
        "ConfigError ConnectionLost Corrupt DiscoveryFailed EtcdError FutureRevision HistoryLost "
        "InvalidArgument KeyNotFound "
        "LearnerCannotServe LeaseExists LeaseLost LeaseNotFound MemberNotFound "
        "MirrorConflict NoLeader "
        "NoInstances NoSpace NoSpaceOutcomeUnknown NoSpaceRefused NotEtcd NotSent OutcomeUnknown "
        "StaleRead WrongCluster "
        "PermissionDenied Refused ReplyTooLarge "
        "RequestTooLarge SettingsError SnapshotCorrupt StreamError TimedOut TooManyRequests "
        "Unauthenticated Unavailable WaitTimedOut WatchCanceled WatchInterrupted "
        "WrongEventLoop"
    ),
    "client.balancing": "BalancingPolicy",
    "client.streams.renewal": "LossReason",
    "client.keys": "prefix_end",
    "client.operations.lease": "LeaseGrant LeaseRevocation LeaseTimeToLive",
    "client.channel.endpoint_view": "ConnectivityState EndpointView HeldWrites",
    "client.operations.maintenance": "Alarm AlarmType DowngradeInfo Hash HashKV Status",
    "client.operations.members": "Member",
    "client.channel.plain_password": "InsecurePasswordWarning",
    "client.results": (
        "CompactResult DeleteResult Header KeyValue PutResult RangeResult SwapResult TxnResult"
    ),
    "client.bulk_results": "DeleteManyResult GetManyResult PutManyResult",
    "client.error_handler.retry_modes": "Retry",
    "client.operations.snapshot": "Snapshot",
    "client.config_sources.precedence": "EmptyConfigWarning",
    "client.config_sources.srv": "SrvRecord",
    "client.operations.txn": "Op Txn delete get put",
    "client.streams.watch": "EventType WatchBatch WatchEvent WatchFilter",
}
_HOMES = {name: f".{home}" for home, names in _NAMES.items() for name in names.split()}

if not TYPE_CHECKING:
    __all__ = sorted(_HOMES)
    __getattr__, __dir__ = lazy_attributes(__name__, _HOMES)
