"""Fail over from one site to a copy in another, and go back.

Each site is a member on this machine: pip install '.[server]'.
"""

from etcd_pinwheel import Client, MirrorConflict
from etcd_pinwheel.testing import LocalMember


def colour(etcd: Client) -> str:
    found = etcd.get("app/colour")
    return found.text if found else "none"


with (
    LocalMember() as first_site,
    LocalMember() as second_site,
    Client(first_site.endpoint) as first,
    Client(second_site.endpoint) as second,
):
    app = Client(first_site.endpoint)  # what the programs use

    # Every day: a mirror runs at the second site.
    with first.make_mirror(second, prefix="app/") as mirror:
        app.put("app/colour", "blue")
        mirror.sync(timeout=30)
        print("the copy has", colour(second))

        # The first site fails. Stop its mirror for good, so that it cannot write here any more.
        if stopped := second.stop_mirror("app/"):
            print("complete as of", stopped.synced_at, "with", stopped.keys, "key")
        app.put("app/colour", "red")  # too late: it is not copied any more
        try:
            mirror.wait(30)
        except MirrorConflict as ended:
            print("the mirror:", ended)

    # Move the programs. What was written at the first site after `synced_at` may be missing.
    app.set_endpoints(second_site.endpoint)
    app.put("app/colour", "green")

    # The first site is back: make it a copy of the second. This discards what only it has.
    with second.make_mirror(first, prefix="app/", overwrite=True) as back:
        back.sync(timeout=30)
        print("the first site has", colour(first))

        # Go back at a quiet moment: no writes from here on until the programs have moved.
        back.sync(timeout=30)
        first.stop_mirror("app/")
    app.set_endpoints(first_site.endpoint)
    print("the programs read", colour(app))
    app.close()

    # And mirror to the second site again.
    with first.make_mirror(second, prefix="app/", overwrite=True) as mirror:
        mirror.sync(timeout=30)
        print("behind by", mirror.lag.revisions, "revisions")
