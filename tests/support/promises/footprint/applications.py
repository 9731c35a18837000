"""Everyday applications. Without ``async`` and ``await``, the same text runs on ``Client``.

``idle()`` takes a minute of virtual time, and no real time.
"""

REPEATS = 20
SCAN_KEYS = 8000


async def first_get(etcd, idle):
    await etcd.get("a/color")


async def puts_and_gets(etcd, idle):
    for _ in range(REPEATS):
        await etcd.put("a/color", "blue")
        await etcd.get("a/color")


async def prefix_reads(etcd, idle):
    for _ in range(REPEATS):
        await etcd.get_prefix("a/")


async def scan(etcd, idle):
    assert sum([len(page) async for page in etcd.pages("pods/", prefix=True)]) == SCAN_KEYS


async def exactly_once_puts(etcd, idle):
    for _ in range(REPEATS):
        await etcd.put("a/color", "blue", retry="exactly_once")


async def held_lease(etcd, idle):
    async with etcd.lease(75) as lease:
        await etcd.leases.keep_alive_once(lease)
        await idle()


async def held_lock(etcd, idle):
    async with etcd.lock("door", ttl=75):
        await idle()


async def unused_lock(etcd, idle):
    etcd.lock("door")


async def idle_watch(etcd, idle):
    async with etcd.watch("a/color"):
        await idle()


async def login(etcd, idle):
    await etcd.get("a/color")
    await idle()


NAMES = [name for name, value in list(globals().items()) if callable(value)]
