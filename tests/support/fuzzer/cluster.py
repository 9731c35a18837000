"""The cluster driver: starts the members, sends raw requests, logs users in and injects outages."""

import tempfile
import time
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import grpc

from benchmarks.support.real_etcd import Release
from etcd_pinwheel.protos import etcdserverpb, raftpb, rpcs
from etcd_pinwheel.server_stub.local import LocalCluster
from etcd_pinwheel.server_stub.local.ports import HOST, ReservedPorts
from tests.support.mixed_clusters import cluster_version

from .generator import LEASE_CHECKPOINT, QUOTA_BYTES, ClusterView
from .messages import PASSWORD, Request, Token, lenient, request

ETCDS = 2
"""The number of etcds. They are the first members."""
_ENVIRONMENT = {"ETCD_DIVERGENCE_CHECK_TIME": "1s"}
"""Frequent self-checks expose false positives. etcd ignores the variable but not the flag."""
_CALL_SECONDS = 30
_RETRY_SECONDS = 90
_CHANNEL_OPTIONS = (
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_metadata_size", 1 << 20),
    ("grpc.enable_http_proxy", 0),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
)
_TOKEN_ERRORS = ("invalid auth token", "revision of auth store is old", "user name is empty")
_MAX_TOKEN_BYTES = 4000
"""A JWT contains the user name, and a long one exceeds the limit for HTTP/2 headers."""
_AUTH_CHANGES = ("Add", "Delete", "Grant", "Revoke", "Change", "Enable", "Disable")


class Failure(Exception):
    """The members differ, or a member has exited or stopped responding."""


@dataclass(frozen=True)
class Outcome:
    """A response, or the error that came instead."""

    response: Any = None
    error: str = ""

    def __str__(self) -> str:
        if self.response is None:
            return self.error or "ok"
        return f"ok at revision {self.response.header.revision}"


def _flags(release: Release) -> list[str]:
    flags = [
        "--unsafe-no-fsync",
        "--bcrypt-cost=4",
        "--strict-reconfig-check=false",
        "--backend-batch-interval=20ms",  # etcd measures its size only after a commit.
        f"--quota-backend-bytes={QUOTA_BYTES}",
        "--snapshot-count=100",
    ]
    if release.is_since("3.6"):
        return [*flags, "--snapshot-catchup-entries=20", "--feature-gates=LeaseCheckpoint=true"]
    return [*flags, "--experimental-enable-lease-checkpoint"]


class Cluster:
    """Two etcds and some bundled members on the loopback interface. A context manager."""

    def __init__(self, release: Release, bundled: int, *, jwt: bool) -> None:
        self._version = release.version
        self._uses_jwt = jwt
        self._tokens: dict[bytes, str] = {}
        self._stale_tokens: dict[bytes, str] = {}
        self._cluster_id = 0
        self._proposals = 0
        self.down: int | None = None
        """The member that was stopped on purpose."""
        with ExitStack() as stack:
            flags = _flags(release)
            if jwt:
                key = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "key"
                key.write_text("k" * 32)
                flags.append(f"--auth-token=jwt,priv-key={key},sign-method=HS256,ttl=1h")
            ports = ReservedPorts(3)
            stack.callback(ports.release)
            urls = [f"http://{HOST}:{port}".encode() for port in ports.numbers]
            self.view = ClusterView(learner_urls=urls)
            binaries = [*[release.etcd] * ETCDS, *[None] * bundled]
            local = LocalCluster(*flags, binaries=binaries, environment=_ENVIRONMENT)
            self.members = stack.enter_context(local).members
            self._channels = [
                stack.enter_context(grpc.insecure_channel(member.endpoint, _CHANNEL_OPTIONS))
                for member in self.members
            ]
            headers = [self.require(request(rpcs.MAINTENANCE_STATUS, i)).header for i in self.up]
            self.view.member_ids = [header.member_id for header in headers]
            self._cluster_id = headers[0].cluster_id
            self._stack = stack.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    @property
    def up(self) -> list[int]:
        """The members that should be running."""
        return [index for index in range(len(self.members)) if index != self.down]

    def label(self, index: int) -> str:
        return f"{self.members[index].name} ({'etcd' if index < ETCDS else 'bundled'})"

    # Requests

    def start(self, sent: Request) -> Callable[[], Outcome]:
        """Send a request, and return a function that waits for its outcome."""
        if sent.rpc is LEASE_CHECKPOINT:
            outcome = self._propose_checkpoint(sent)
            return lambda: outcome
        token = self._token(sent)
        channel, data = self._channels[sent.member], sent.serialize()
        options = {"timeout": _CALL_SECONDS, "metadata": [("token", token)] if token else []}
        # On the wire, a stream with one request and one response is a unary call.
        method = channel.unary_unary(sent.rpc.path)
        if sent.is_concurrent:
            future = method.future(data, **options)
            return lambda: self._outcome(sent, future.result)
        outcome = self._outcome(sent, lambda: method(data, **options))
        return lambda: outcome

    def send(self, sent: Request) -> Outcome:
        return self.start(sent)()

    def require(self, sent: Request) -> Any:
        """Repeat an idempotent request until it succeeds, and return the response."""
        deadline = time.monotonic() + _RETRY_SECONDS
        while (outcome := self.send(sent)).error:
            self.check_alive()
            if time.monotonic() > deadline:
                raise Failure(f"{self.label(sent.member)} keeps failing {sent}: {outcome}")
            time.sleep(0.02)
        return outcome.response

    def _outcome(self, sent: Request, wait: Callable[[], bytes]) -> Outcome:
        try:
            data = wait()
        except grpc.RpcError as error:
            text = error.details() or error.code().name
            if sent.token is Token.VALID and any(each in text for each in _TOKEN_ERRORS):
                self._retire_token(sent.user)
            return Outcome(error=text)
        # A txn's response can be nested too deeply to parse, so parse only its header.
        reply = etcdserverpb.CompactionResponse if sent.rpc is rpcs.KV_TXN else sent.rpc.reply
        response = lenient(reply).FromString(data)
        self.view.revision = max(self.view.revision, response.header.revision)
        if sent.rpc is rpcs.CLUSTER_MEMBER_ADD:
            self.view.learner_id = response.member.ID
        if "Auth/" in sent.rpc.path and any(verb in sent.rpc.name for verb in _AUTH_CHANGES):
            for user, token in list(self._tokens.items()):
                # Any change invalidates every JWT, and may let a user log in who could not before.
                if self._uses_jwt or not token or sent.rpc is rpcs.AUTH_AUTH_DISABLE:
                    self._retire_token(user)
        return Outcome(response)

    def _token(self, sent: Request) -> str:
        if sent.token is Token.NONE:
            return ""
        if sent.token is Token.STALE:
            return self._stale_tokens.get(sent.user, "unknown.1")
        if sent.user not in self._tokens:
            login = request(rpcs.AUTH_AUTHENTICATE, sent.member, name=sent.user, password=PASSWORD)
            login.token = Token.NONE
            response = self.send(login).response
            token = b"" if response is None else response.token
            self._tokens[sent.user] = token.decode() if len(token) < _MAX_TOKEN_BYTES else ""
        return self._tokens[sent.user]

    def _retire_token(self, user: bytes) -> None:
        if token := self._tokens.pop(user, ""):
            self._stale_tokens[user] = token

    def _propose_checkpoint(self, sent: Request) -> Outcome:
        """Hand a member the proposal over the peer protocol, as a follower would forward it."""
        self._proposals += 1
        entry = lenient(etcdserverpb.InternalRaftRequest)(
            header={"ID": self._proposals}, lease_checkpoint=sent.message
        )
        ids = self.view.member_ids
        sender = ids[1 if sent.member == 0 else 0]  # An etcd, as the headers say.
        message = raftpb.Message(
            type=raftpb.MsgProp,
            to=ids[sent.member],
            entries=[raftpb.Entry(Data=entry.SerializeToString())],
            **{"from": sender},
        )
        headers = {
            "X-Etcd-Cluster-ID": f"{self._cluster_id:x}",
            "X-Server-From": f"{sender:x}",
            "X-Server-Version": self._version,
        }
        url = f"{self.members[sent.member].peer_url}/raft"
        post = urllib.request.Request(url, message.SerializeToString(), headers)
        try:
            urllib.request.urlopen(post, timeout=_CALL_SECONDS).close()
        except OSError as error:
            return Outcome(error=str(error))
        return Outcome()

    # Members

    def check_alive(self) -> None:
        """Raise ``Failure`` if a member has exited."""
        exited = [index for index in self.up if not self.members[index].is_alive]
        if exited:
            names = ", ".join(map(self.label, exited))
            lines = self.members[exited[0]].output.splitlines()
            panic = next((i for i, line in enumerate(lines) if line.startswith("panic")), None)
            shown = lines[-25:] if panic is None else lines[max(panic - 1, 0) : panic + 20]
            output = "\n".join(line[:600] for line in shown)
            raise Failure(f"exited: {names}\nOutput of {self.label(exited[0])}:\n{output}")

    def is_downgraded(self) -> bool:
        """Return whether a downgrade is enabled, or the cluster version is still below etcd's."""
        is_enabled = self.require(request(rpcs.MAINTENANCE_STATUS)).downgradeInfo.enabled
        version = cluster_version(self.members[0])
        return is_enabled or not self._version.startswith(version.removesuffix("0"))

    def make_leader(self, index: int) -> None:
        target = self.view.member_ids[index]
        deadline = time.monotonic() + _RETRY_SECONDS
        while (leader := self.require(request(rpcs.MAINTENANCE_STATUS, index)).leader) != target:
            if time.monotonic() > deadline:
                raise Failure(f"{self.label(index)} does not become the leader")
            if leader in self.view.member_ids:
                through = self.view.member_ids.index(leader)
                self.send(request(rpcs.MAINTENANCE_MOVE_LEADER, through, targetID=target))
            time.sleep(0.01)

    def stop(self, index: int, *, kill: bool) -> None:
        """Stop a member, after moving the leadership away so that no election delays the run."""
        self.make_leader(0)
        self.down = index
        if kill:
            self.members[index].kill()
        else:
            self.members[index].stop()

    def restart(self) -> None:
        """Start the stopped member, if there is one, and wait until it serves requests."""
        if self.down is not None:
            index, self.down = self.down, None
            self.members[index].launch()
            self.members[index].is_ready_in(_RETRY_SECONDS)
            self.require(request(rpcs.AUTH_AUTH_STATUS, index))
