"""The bundled server with an adjustable disk latency.

The first argument is a file with the seconds to add to each fsync of the write-ahead log. The other
arguments are the server's flags.
"""

import sys
import time
from pathlib import Path
from unittest import mock

from ...base.environment import REAL
from ...server_stub import __main__ as server


def main() -> int:
    latency, real_fsync = Path(sys.argv[1]), REAL.fsync

    def fsync(descriptor: int, *, data_only: bool = False) -> None:
        if data_only:  # only the log is synced this way
            time.sleep(float(latency.read_text() or 0))  # the file is empty while it is rewritten
        real_fsync(descriptor, data_only=data_only)

    with mock.patch.object(REAL, "fsync", fsync):
        return server.main(sys.argv[2:])


if __name__ == "__main__":
    sys.exit(main())
