"""Fail over to a mirror at a standby site, and fail back.

Each site is a local member, which requires: pip install './etcd-pinwheel[server]'
"""

from etcd_pinwheel import Client, MirrorConflict
from etcd_pinwheel.testing import LocalMember


def color(etcd: Client) -> str:
    found = etcd.get("app/color")
    return found.text if found else "none"


with (
    LocalMember() as first_site,
    LocalMember() as second_site,
    Client(first_site.endpoint) as first,
    Client(second_site.endpoint) as second,
):
    app = Client(first_site.endpoint)  # the application's client

    # Normal operation: a mirror runs at the second site.
    with first.make_mirror(second, prefix="app/") as mirror:
        app.put("app/color", "blue")
        mirror.sync(timeout=30)
        print("the second site has", color(second))

        # The first site fails. Stop its mirror permanently, so that it can no longer write here.
        # This also starts the expiry of copied locks and other leased keys.
        if stopped := second.stop_mirror("app/"):
            print("complete as of", stopped.synced_at, "with", stopped.keys, "key")
        app.put("app/color", "red")  # too late to be replicated
        try:
            mirror.wait(30)
        except MirrorConflict as ended:
            print("the mirror:", ended)

    # Move the application. Writes to the first site after `synced_at` may be missing.
    app.set_endpoints(second_site.endpoint)
    app.put("app/color", "green")

    # The first site recovers. Mirror the second site to it, which discards its unreplicated writes.
    with second.make_mirror(first, prefix="app/", overwrite=True) as back:
        back.sync(timeout=30)
        print("the first site has", color(first))

        # Fail back. Allow no writes from here until the application has moved.
        back.sync(timeout=30)
        first.stop_mirror("app/")
    app.set_endpoints(first_site.endpoint)
    print("the application reads", color(app))
    app.close()

    # Resume mirroring to the second site.
    with first.make_mirror(second, prefix="app/", overwrite=True) as mirror:
        mirror.sync(timeout=30)
        print("behind by", mirror.lag.revisions, "revisions")
