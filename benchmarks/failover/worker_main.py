"""The program of a worker process, whose argument is the path of its job."""

import asyncio
import gc
import os
import sys
import threading
from dataclasses import replace
from pathlib import Path

from .dns_stub import dns_record
from .fleet_worker import work_as_fleet
from .job import AUDIT, BEGIN, STOP, TRACEBACK_FILE, Job
from .observe import collect_events, discard_events
from .worker import Control, describe_failure, work


class Parent(Control):
    """The parent process, at the other end of stdin and stdout."""

    def __init__(self) -> None:
        super().__init__(self._print)
        self._loop = asyncio.get_running_loop()
        # A custom policy that prints must not corrupt the protocol.
        self._stdout, sys.stdout = sys.stdout, sys.stderr
        # On Windows, a pending read of standard input blocks the loading of extension modules.
        commands = os.dup(sys.stdin.fileno())
        with open(os.devnull, "rb") as empty:
            os.dup2(empty.fileno(), sys.stdin.fileno())
        threading.Thread(target=self._listen, args=[commands], daemon=True).start()

    def _print(self, word: str) -> None:
        print(word, file=self._stdout, flush=True)

    def _listen(self, descriptor: int) -> None:
        with open(descriptor, "rb", buffering=0) as commands:
            for line in commands:
                word, _, when = line.decode().strip().partition(" ")
                self._loop.call_soon_threadsafe(self._receive, word, when)
        os._exit(1)  # the parent was killed

    def _receive(self, word: str, when: str) -> None:
        if word == BEGIN:
            self.begins_at.set_result(float(when))
        elif word == STOP:
            self.stopped.set()
        elif word == AUDIT:
            self.may_audit.set()


async def record(job: Job) -> None:
    if job.clients > 1:
        discard_events()
        # A collection would stall all clients, for as long as it takes to scan all of them.
        gc.set_threshold(50_000)
        recording = await work_as_fleet(job, Parent(), when_started=gc.freeze)
        recording.save(Path(job.recording))
        return
    logged = collect_events()
    recording = await work(job, Parent())
    events = [replace(each, at=each.at - recording.began) for each in logged]
    replace(recording, client_events=events).save(Path(job.recording))


def main() -> None:
    path = Path(sys.argv[1])
    job = Job.load(path)
    sys.path += [entry for entry in job.import_path if entry not in sys.path]
    hosts, ports = zip(*(endpoint.split(":") for endpoint in job.members), strict=True)
    try:
        with dns_record(job.dns_name, hosts, ports):
            asyncio.run(record(job))
    except Exception as error:
        summary, traceback = describe_failure(error)
        path.with_name(TRACEBACK_FILE).write_text(traceback, "utf-8", errors="backslashreplace")
        print(summary, file=sys.stderr, flush=True)  # the parent reports the last line
        os._exit(1)


if __name__ == "__main__":
    main()
