"""Code that runs in a simulation reaches clocks, threads and sockets only through a seam."""

import ast
import re
import sys

from etcd_pinwheel.base import environment
from tests.support.paths import ROOT

DIRECT_ACCESS = re.compile(
    r"time\.(time|monotonic)(_ns)?|datetime\.now|Random\(\)|random\.Random\(\)|SystemRandom"
    r"|socket\.(socket\(.*|create_server|create_connection|gethostname)|os\.(urandom|getpid)"
    r"|ThreadPoolExecutor|import (getpass|random|secrets|uuid)|from (secrets|uuid) import .*"
    r"|threading\.(R?Lock|Condition|Event|Semaphore|Thread|Timer)\(.*|(queue\.)?(Simple)?Queue\(\)"
    r"|time\.sleep|socket\.socketpair|select\.poll|selectors\.DefaultSelector"
)
NEVER_SIMULATED = (
    "client/doctor/",
    "client/integrations/",
    "client/recipes/discovery/channel.py",
    "client/process/forks.py",
    "client/runtime/thread_pool.py",
    "client/transport/grpcio/",
    "client/transport/version_page.py",
    "server_stub/local/",
    "server_stub/process.py",
    "server_stub/self_signed.py",
    "server_stub/simulation/",
    "server_stub/system.py",
)
EXCEPTIONS = {
    ("client/runtime/events.py", "threading.Lock()"),  # no holder waits or is preempted
    ("client/process/log_queue.py", "threading.Lock()"),  # never waited for
    ("client/runtime/waiting.py", "time.sleep"),  # at interpreter shutdown
    ("client/telemetry/spans.py", "time.time_ns"),  # OpenTelemetry's own clock
    ("client/recipes/discovery/address.py", "socket.socket(family, kind, protocol)"),  # guarded
    ("server_stub/acceptor.py", "socket.socket(unix_family())"),
    ("server_stub/replication/state_transfer.py", "threading.Event()"),  # only a flag
    ("server_stub/services/passwords.py", "os.urandom"),  # a password that never matches
    ("server_stub/storage/data_dir.py", "os.urandom"),  # a temporary file's name
    ("server_stub/storage/lmdb_file.py", "os.urandom"),  # a temporary file's name
}


def test_the_client_and_the_server_use_the_environment_module():
    kinds = ast.Attribute | ast.Name | ast.Call | ast.Import | ast.ImportFrom
    found = {
        (name, text)
        for package in ("client", "http2", "server_stub")
        for path in (ROOT / package).rglob("*.py")
        if not (name := path.relative_to(ROOT).as_posix()).startswith(NEVER_SIMULATED)
        for node in ast.walk(ast.parse(path.read_text("utf-8")))
        if isinstance(node, kinds) and DIRECT_ACCESS.fullmatch(text := ast.unparse(node))
    }
    assert found == EXCEPTIONS


async def test_a_real_request_does_not_call_the_seam(
    default_transport, etcd_client, etcd_async_client
):
    async def files_called():
        files = set()
        sys.setprofile(lambda frame, *_: files.add(frame.f_code.co_filename))
        try:
            etcd_client.put("key")
            etcd_client.get("key")
            await etcd_async_client.put("key")
            await etcd_async_client.get("key")
        finally:
            sys.setprofile(None)
        return files

    # Connecting and occasional timers do call it
    every_time = set.intersection(*[await files_called() for _ in range(200)])
    assert any(name.endswith("pick.py") for name in every_time)
    assert environment.__file__ not in every_time
