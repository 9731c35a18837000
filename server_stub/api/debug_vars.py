"""The ``/debug/vars`` endpoint, with the command line and the Raft status in etcd's format."""

import json
import sys
from collections.abc import Mapping
from typing import Any, Final

from ..raft.core import Raft
from ..system import soft_limit
from .call import HttpHandler, HttpRequest, HttpResponse
from .probes import NOT_ALLOWED

PATH: Final = "/debug/vars"


def routes(raft: Raft) -> Mapping[str, HttpHandler]:
    """Return the handler, by path."""

    async def handle(request: HttpRequest) -> HttpResponse:
        if request.method != "GET":
            return NOT_ALLOWED
        variables = {
            "cmdline": sys.argv,
            "file_descriptor_limit": soft_limit("RLIMIT_NOFILE"),
            "raft.status": status_of(raft),
        }
        lines = (
            f"{json.dumps(name)}: {json.dumps(value, separators=(',', ':'))}"
            for name, value in variables.items()
        )
        body = "{\n" + ",\n".join(lines) + "\n}\n"
        return HttpResponse(200, body.encode(), "application/json; charset=utf-8")

    return {PATH: handle}


def status_of(raft: Raft) -> Mapping[str, Any]:
    """Return the Raft status with hexadecimal IDs. Only a leader reports follower progress."""
    progress = {
        f"{member:x}": {
            "match": each.match,
            "next": each.next,
            "state": f"State{each.state.value.capitalize()}",
        }
        for member, each in raft.progress.items()
    }
    return {
        "id": f"{raft.id:x}",
        "term": raft.term,
        "vote": f"{raft.vote:x}",
        "commit": raft.commit_index,
        "lead": f"{raft.leader:x}",
        "raftState": "State" + "".join(word.capitalize() for word in raft.role.name.split("_")),
        "applied": raft.applied_index,
        "progress": progress if raft.is_leader else {},
        "leadtransferee": f"{raft.transferee:x}",
    }
