"""Run a program and restart its member midway."""

import subprocess
import sys

from etcd_pinwheel.server_stub.local import LocalMember


def run_with_restart(program: str, member: LocalMember | None, *arguments: str) -> str:
    """Run a program, and return its stdout and stderr.

    When the program prints ``restart``, restart the member and then send the program a line.
    """
    command = [sys.executable, "-W", "ignore", "-c", program, *arguments]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        assert process.stderr is not None
        lines = []
        try:
            for line in process.stdout:
                if line != "restart\n":
                    lines.append(line)
                    continue
                assert member is not None
                member.kill()
                member.start()
                process.stdin.write("\n")
                process.stdin.flush()
            return "".join(lines) + process.stderr.read()
        finally:
            process.kill()
