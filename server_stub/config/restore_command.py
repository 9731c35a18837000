"""The command line of ``etcd-pinwheel-server restore``."""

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
    "mark all earlier revisions as compacted; required with --bump-revision",
)


@dataclass(frozen=True, slots=True)
class RestoreRequest:
    """The snapshot to restore, and the settings of the new member."""

    file: Path
    settings: Settings
    """The settings of the member that will use the restored data."""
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
        "amount to add to the revision, so that clients never see it decrease",
    ).field()
    """The store is compacted up to the resulting revision."""


_MEMBER_FLAGS: Final = (
    "name",
    "data-dir",
    "wal-dir",
    "initial-advertise-peer-urls",
    "initial-cluster",
    "initial-cluster-token",
)
_FLAGS: Final[dict[str, Flag[Any]]] = {
    **{name: FLAGS[name] for name in _MEMBER_FLAGS},
    **{flag.name: flag for flag in (*flags_of(RestoreRequest).values(), _MARK_COMPACTED)},
}


def parse_restore(argv: Sequence[str]) -> RestoreRequest:
    """Parse the arguments after ``restore``, or raise ``FlagError`` or ``HelpRequested``."""
    operands: list[str] = []
    values = {name: flag.value(flag.default, "") for name, flag in _FLAGS.items()}
    is_switch = {**{name: flag.is_switch for name, flag in _FLAGS.items()}, "h": True, "help": True}
    for name, text in split(argv, is_switch, operands):
        if name in ("h", "help"):
            raise HelpRequested(_usage())
        values[name] = _FLAGS[name].value(text, f"--{name}")
    if len(operands) != 1:
        raise FlagError(f"restore takes exactly one snapshot file; got {len(operands)}")
    if bool(values["bump-revision"]) != values["mark-compacted"]:
        raise FlagError("--bump-revision and --mark-compacted must be set together")
    settings = {
        **fields_of(Settings, values),
        "data_dir": data_dir(values["data-dir"], values["name"]),
    }
    return RestoreRequest(
        Path(operands[0]), Settings(**settings), **fields_of(RestoreRequest, values)
    )


def _usage() -> str:
    lines = [
        "Restore a snapshot into the data directory of a new cluster's member.",
        "",
        "Usage:",
        "  etcd-pinwheel-server restore FILE [flags]",
        "",
    ]
    for flag in _FLAGS.values():
        lines += flag.usage()
    return "\n".join(lines)
