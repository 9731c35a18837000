"""The jobs that exactly one worker runs."""

import os
from datetime import UTC, datetime

from apscheduler.schedulers.background import BackgroundScheduler

from etcd_pinwheel import Client, Leadership, put


def report(etcd: Client, leadership: Leadership) -> None:
    text = f"written by process {os.getpid()} at {datetime.now(UTC)}"
    # The fence: etcd rejects the write if this worker no longer leads
    etcd.txn().when(leadership.condition).then(put("report", text)).commit()


def run_scheduler(etcd: Client, leadership: Leadership) -> None:
    scheduler = BackgroundScheduler()
    # An interval trigger would start over with each leader, and a long one might never fire
    scheduler.add_job(report, "cron", (etcd, leadership), second="*")
    scheduler.start()
    try:
        leadership.lost.wait()
    finally:
        scheduler.shutdown()  # waits for running jobs
