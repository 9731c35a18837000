"""``pinwheel once`` runs a command once per period, on one machine."""

import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.protos.etcdserverpb import AlarmRequest
from etcd_pinwheel.protos.rpcs import MAINTENANCE_ALARM
from tests.support.waiting import eventually

TIMEOUT_SECONDS = 30.0


@pytest.mark.process
def test_sigterm_leaves_the_run_to_another_machine(pinwheel, etcd_member):
    environment = {**os.environ, "ETCDCTL_ENDPOINTS": etcd_member.endpoint}
    command = [sys.executable, "-m", "etcd_pinwheel.cli", "once", "report", "--", "sleep", "60"]
    with Client(etcd_member.endpoint) as etcd, subprocess.Popen(command, env=environment) as first:
        eventually(etcd.election("report.once/turn").leader, TIMEOUT_SECONDS)
        first.send_signal(signal.SIGTERM)
        assert first.wait(TIMEOUT_SECONDS) == 143
    assert pinwheel("once", "report", "echo", "sent").out == "sent\n"


@pytest.mark.process
def test_lost_leadership_terminates_and_restarts_the_command(pinwheel, etcd_member, tmp_path):
    started = tmp_path / "started"
    script = f"if test -e {started}; then echo sent; else touch {started}; exec sleep 60; fi"
    command = ["once", "report", "--", "sh", "-c", script]
    with Client(etcd_member.endpoint) as etcd, ThreadPoolExecutor(1) as pool:

        def interfere():
            eventually(started.exists, TIMEOUT_SECONDS)
            etcd.delete("report.once/turn/", prefix=True)

        interfering = pool.submit(interfere)
        result = pinwheel(*command)
        interfering.result()
    assert (result.code, result.out) == (0, "sent\n")
    assert result.err == "The lock was lost (deleted); terminating sh\n"


@pytest.mark.process
def test_once_waits_for_etcd(pinwheel, etcd_member):
    etcd_member.stop()
    with subprocess.Popen(
        [sys.executable, "-m", "etcd_pinwheel.cli", "once", "report", "echo", "sent"],
        env={**os.environ, "ETCDCTL_ENDPOINTS": etcd_member.endpoint},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as waiting:
        assert waiting.stderr.readline().endswith("Waiting for etcd...\n")
        etcd_member.start()
        assert waiting.communicate(timeout=TIMEOUT_SECONDS) == ("sent\n", "")
        assert waiting.returncode == 0


@pytest.mark.sampled(cases=1)
@pytest.mark.process
@pytest.mark.parametrize("alarm", ["NOSPACE", "CORRUPT"])
def test_once_names_an_alarm_and_waits_for_its_end(etcd_member, alarm):
    with Client(etcd_member.endpoint) as etcd:
        etcd.call(MAINTENANCE_ALARM, AlarmRequest(action="ACTIVATE", memberID=1, alarm=alarm))
        with subprocess.Popen(
            [sys.executable, "-m", "etcd_pinwheel.cli", "once", "report", "echo", "sent"],
            env={**os.environ, "ETCDCTL_ENDPOINTS": etcd_member.endpoint},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        ) as waiting:
            try:
                assert f"{alarm} alarm" in waiting.stderr.readline()
                etcd.maintenance.disarm()
                assert waiting.communicate(timeout=TIMEOUT_SECONDS) == ("sent\n", "")
            finally:
                waiting.kill()


def test_the_command_runs_once_per_period(pinwheel):
    report = ("once", "report", "--", "sh", "-c", "echo sent as $ETCD_LOCK_KEY")
    first = pinwheel(*report)
    assert (first.code, first.err) == (0, "")
    assert first.out.startswith("sent as report.once/turn/")
    second = pinwheel(*report)
    assert (second.code, second.out, second.err) == (0, "", ""), "cron would email any output"
    assert pinwheel("once", "report", "--every=month", "echo", "sent").out == "sent\n"
    for sent in ("sent\n", ""):
        assert pinwheel("once", "report", "--period=2000-01-01", "echo", "sent").out == sent


@pytest.mark.parametrize(
    ("flags", "expires"),
    [([], True), (["--period=v7"], False), (["--period=v7", "--every=day"], True)],
)
def test_the_record_of_a_named_period_expires_only_with_every(
    pinwheel, etcd_client, flags, expires
):
    assert pinwheel("once", "migration", *flags, "true").code == 0
    (record,) = etcd_client.get_prefix("migration.once/done/")
    assert bool(record.lease) == expires


def test_a_failed_command_runs_again(pinwheel):
    for _ in range(2):
        failed = pinwheel("once", "report", "--", "sh", "-c", "exit 3")
        assert (failed.code, failed.out, failed.err) == (3, "", "")
    missing = pinwheel("once", "report", "there-is-no-such-command")
    assert (missing.code, missing.err) == (
        1,
        "Error: there-is-no-such-command: No such file or directory\n",
    )
    assert pinwheel("once", "report", "true").code == 0


@pytest.mark.parametrize("words", [[], ["report"], ["report", "--"], ["", "true"]])
def test_a_name_and_a_command_are_required(pinwheel, words):
    assert pinwheel("once", *words).code == 128
