"""The etcdctl releases whose output can be reproduced, and the columns and fields they added."""

from typing import Final

RELEASES: Final = ("3.5", "3.6", "3.7")
LATEST: Final = RELEASES[-1]

COLUMNS_SINCE_3_6: Final = frozenset(
    {
        "storage version",
        "in use",
        "percentage not in use",
        "quota",
        "downgrade target version",
        "downgrade enabled",
        "hash revision",
    }
)
FIELDS_SINCE_3_6: Final = frozenset(
    {
        "StorageVersion",
        "DBSizeInUse",
        "DBSizeQuota",
        "DowngradeTargetVersion",
        "DowngradeEnabled",
        "HashRevision",
    }
)
