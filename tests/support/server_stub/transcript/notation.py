"""The notation of messages in transcripts."""

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft.messages import Message

NAMES = {
    raftpb.MsgProp: "prop",
    raftpb.MsgApp: "app",
    raftpb.MsgAppResp: "app-resp",
    raftpb.MsgVote: "vote",
    raftpb.MsgVoteResp: "vote-resp",
    raftpb.MsgPreVote: "pre-vote",
    raftpb.MsgPreVoteResp: "pre-vote-resp",
    raftpb.MsgSnap: "snap",
    raftpb.MsgHeartbeat: "heartbeat",
    raftpb.MsgHeartbeatResp: "heartbeat-resp",
    raftpb.MsgTransferLeader: "transfer",
    raftpb.MsgTimeoutNow: "timeout-now",
    raftpb.MsgReadIndex: "read",
    raftpb.MsgReadIndexResp: "read-resp",
}


def name_of(message: Message) -> str:
    """Return the type of a message; a rejection ends with an exclamation mark."""
    return NAMES[message.type] + "!" * message.reject


def shown(message: Message) -> str:
    """Return a message with the index that matters for its type, if there is one.

    ``app(5+2)`` has two entries after entry 5; ``app-resp(7)`` acknowledges 7; ``heartbeat(3)`` has
    the commit index 3; ``snap(9)`` has the state of entry 9.
    """
    name = name_of(message)
    match message.type:
        case raftpb.MsgApp:
            return f"{name}({message.index}+{len(message.entries)})"
        case raftpb.MsgHeartbeat:
            return f"{name}({message.commit})"
        case raftpb.MsgSnap:
            assert message.snapshot is not None
            return f"{name}({message.snapshot.metadata.index})"
        case raftpb.MsgAppResp | raftpb.MsgReadIndexResp:
            return f"{name}({message.index})"
    return name


def agrees(expected: str, message: Message) -> bool:
    """Whether a message is the expected one, given by its type or by type and index."""
    return expected in (name_of(message), shown(message))
