"""Dynamic configuration: publish releases, watch them, compare two, and roll back.

Set ETCD_PINWHEEL_ENDPOINTS if etcd is not on this machine.
"""

from queue import Queue

from etcd_pinwheel import Client

with Client() as etcd:
    releases = etcd.releases("billing", env="prod")
    good = releases.publish({"pool_size": 10, "currency": "EUR"}, comment="initial")

    settings = etcd.settings("billing", env="prod")
    sizes: Queue[int] = Queue()
    settings.on_change("pool_size")(sizes.put)
    with settings:
        print("initial pool size:", settings.current.pool_size)
        bad = releases.publish(
            {"pool_size": 500, "currency": "EUR"}, comment="more load", based_on=good.number
        )
        print("updated to", sizes.get(timeout=10))
        for change in releases.diff(good.number, bad.number):
            print(f"diff: {change.path}: {change.before} -> {change.after}")
        releases.rollback(good.number, comment="too many connections")
        print("rolled back to", sizes.get(timeout=10))

    for release in releases.history():
        print(release.number, release.comment)
