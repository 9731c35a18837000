"""The command line of ``etcd-pinwheel-server restore``."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from .command_line import HelpRequested, split
from .flag import Flag, FlagError, fields_of, flags_of
from .flags import FLAGS
from .settings import Settings
from .values import between, boolean, data_dir

_RESTORE: Final = "Restore"
_MARK_COMPACTED: Final = Flag(
    _RESTORE,
    "mark-compacted",
    "false",
    boolean,
    "tell clients that older revisions are compacted; needed with --bump-revision",
)


@dataclass(frozen=True, slots=True)
class RestoreRequest:
    """The snapshot to restore, and the settings of the new member."""

    file: Path
    settings: Settings
    """Of the member that will use the restored data."""
    skip_hash_check: bool = Flag(
        _RESTORE,
        "skip-hash-check",
        "false",
        boolean,
        "accept a file without a checksum, such as a copy of member/snap/db",
    ).field()
    bump_revision: int = Flag(
        _RESTORE,
        "bump-revision",
        "0",
        between(0, 1 << 62),
        "add this to the revision, so that it is not lower than what clients have seen",
    ).field()
    """The store is compacted up to there."""


_OF_THE_MEMBER: Final = (
    "name",
    "data-dir",
    "wal-dir",
    "initial-advertise-peer-urls",
    "initial-cluster",
    "initial-cluster-token",
)
_FLAGS: Final[dict[str, Flag[Any]]] = {
    **{name: FLAGS[name] for name in _OF_THE_MEMBER},
    **{flag.name: flag for flag in (*flags_of(RestoreRequest).values(), _MARK_COMPACTED)},
}


def parse_restore(argv: Sequence[str]) -> RestoreRequest:
    """Read the command line after ``restore``. Raises ``FlagError`` or ``HelpRequested``."""
    operands: list[str] = []
    values = {name: flag.value(flag.default, "") for name, flag in _FLAGS.items()}
    is_switch = {**{name: flag.is_switch for name, flag in _FLAGS.items()}, "h": True, "help": True}
    for name, text in split(argv, is_switch, operands):
        if name in ("h", "help"):
            raise HelpRequested(_usage())
        values[name] = _FLAGS[name].value(text, f"--{name}")
    if len(operands) != 1:
        raise FlagError(f"restore needs one file, not {len(operands)}")
    if bool(values["bump-revision"]) != values["mark-compacted"]:
        raise FlagError("--bump-revision and --mark-compacted need each other")
    settings = {
        **fields_of(Settings, values),
        "data_dir": data_dir(values["data-dir"], values["name"]),
    }
    return RestoreRequest(
        Path(operands[0]), Settings(**settings), **fields_of(RestoreRequest, values)
    )


def _usage() -> str:
    lines = [
        "Create the data directory of a member of a new cluster from a snapshot.",
        "",
        "Usage:",
        "  etcd-pinwheel-server restore FILE [flags]",
        "",
    ]
    for flag in _FLAGS.values():
        lines += flag.usage()
    return "\n".join(lines)
