"""Run Kubernetes' exported storage tests against the bundled server.

The Go module in this directory is the harness. ``storage_test.go`` says what it runs.
"""

import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.plugins.builds import prebuilt
from tests.support.plugins.skips import not_applicable

pytestmark = [
    pytest.mark.process,
    pytest.mark.timeout(1500),
    pytest.mark.skipif(shutil.which("go") is None, reason="needs Go"),
    not_applicable(sys.platform != "linux", "the harness needs Linux"),
]

HERE = Path(__file__).parent
SERVER = Path(sys.executable).with_name("etcd-pinwheel-server")
EXPECTED = {"TestStore": {"PASS": 378}, "TestCacher": {"PASS": 352, "SKIP": 4}}
"""Test cases by result. ``RunTestList`` skips the cases that do not apply to the cacher."""
MAX_REPORT_LINES = 200


@prebuilt
def storage_tests(directory: Path) -> Path:
    """Build the test binary. Unoptimized code without debug information compiles faster."""
    binary = directory / "storage.test"
    flags = ["-mod=readonly", "-vet=off", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"]
    built = subprocess.run(
        ["go", "test", "-c", *flags, "-o", binary], cwd=HERE, capture_output=True, text=True
    )
    if built.returncode:
        pytest.fail(f"the Go build failed:\n{built.stderr[-5000:]}", pytrace=False)
    return binary


def run(binary: Path, test: str) -> subprocess.CompletedProcess[str]:
    """Run one top-level Go test. Its parallel subtests mostly wait, so they all run at once."""
    return subprocess.run(
        [binary, f"-test.run=^{test}$", "-test.v", "-test.parallel=64", "-test.timeout=8m"],
        env={**os.environ, "STORAGE_TEST_SERVER": str(SERVER), "TMPDIR": str(binary.parent)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )


def count_cases(output: str) -> Counter[str]:
    """Count the results of the Go tests that have no subtests."""
    results = re.findall(r"^ *--- (PASS|FAIL|SKIP): (\S+)", output, re.M)
    return Counter(
        result
        for result, name in results
        if not any(other.startswith(f"{name}/") for _, other in results)
    )


def failure_report(output: str) -> str:
    """Return the failed tests' logs and any panic, or else the end of the output."""
    output, marker, panic = output.partition("\npanic: ")
    failed = re.findall(r"^ *--- FAIL: (\S+)", output, re.M)
    lines = [f"FAIL {name}" for name in failed]
    current = None
    for line in output.splitlines():
        if header := re.match(r"=== \w+ +(\S+)| *--- \w+: ", line):
            current = header[1]
        elif current in failed:
            lines.append(f"{current}: {line.strip()}")
    lines = (marker + panic).splitlines()[: MAX_REPORT_LINES // 2] + lines
    return "\n".join(lines[:MAX_REPORT_LINES] or output.splitlines()[-MAX_REPORT_LINES:])


def test_kubernetes_storage_tests_pass(storage_tests: Path) -> None:
    with ThreadPoolExecutor(len(EXPECTED)) as pool:
        runs = {test: pool.submit(run, storage_tests, test) for test in EXPECTED}
    results = {test: future.result() for test, future in runs.items()}

    if reports := [
        f"{test} exited with status {result.returncode}:\n{failure_report(result.stdout)}"
        for test, result in results.items()
        if result.returncode
    ]:
        pytest.fail("\n\n".join(reports), pytrace=False)
    assert {test: count_cases(result.stdout) for test, result in results.items()} == EXPECTED
