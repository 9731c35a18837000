"""Authentication for a simulated cluster, where alice may access the keys from "a"."""

from etcd_pinwheel import AsyncClient

ROOT = {"username": "root", "password": "root's"}
ALICE = {"username": "alice", "password": "alice's"}


async def enable_auth(cluster):
    async with AsyncClient(cluster.endpoints, balancer="round_robin") as etcd:
        await etcd.auth.add_role("alice")
        await etcd.auth.grant_permission("alice", "a", prefix=True)
        for name, password in (ROOT.values(), ALICE.values()):
            await etcd.auth.add_user(name, password)
            await etcd.auth.grant_role(name, name)
        await etcd.auth.enable()
