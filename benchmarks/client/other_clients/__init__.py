"""Other projects' clients in the failover, startup and idle benchmarks."""

from pathlib import Path
from typing import Final

GO_SCRIPT: Final = Path(__file__).with_name("clientv3_script.go")
AETCD_IDLE: Final = Path(__file__).with_name("aetcd_idle_worker.py")
