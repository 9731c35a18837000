"""An RPC as client and server know it: its path and its message types."""

from dataclasses import dataclass

from google.protobuf.message import Message


@dataclass(frozen=True, eq=False)
class Rpc[Request: Message, Reply: Message]:
    """One RPC, compared and hashed by identity: :mod:`.rpcs` has the only object for each."""

    path: str
    """The HTTP/2 path, e.g. ``/etcdserverpb.KV/Range``."""
    request: type[Request]
    reply: type[Reply]
    client_streaming: bool = False
    server_streaming: bool = False

    def __post_init__(self) -> None:
        # tenacity's callbacks get the RPC in place of a function, and read a function's names
        module, _, service = self.path[1:].rpartition("/")[0].rpartition(".")
        qualified = f"{service}.{self.name}"
        vars(self).update(__name__=self.name, __qualname__=qualified, __module__=module)

    def __repr__(self) -> str:
        return f"<Rpc {self.path}>"

    @property
    def name(self) -> str:
        """The method's own name, e.g. ``Range``."""
        return self.path.rpartition("/")[2]
