"""A job queue whose jobs are redelivered if a worker dies."""

from contextlib import suppress

from etcd_pinwheel import Client, WaitTimedOut

with Client() as etcd:
    thumbnails = etcd.queue("thumbnails")
    for name in ("cat.jpg", "dog.jpg"):
        thumbnails.put(name)

    with etcd.lease(ttl=10) as lease, suppress(WaitTimedOut):
        while True:
            with thumbnails.take(lease=lease, timeout=1) as job:
                print("made", job.text)
