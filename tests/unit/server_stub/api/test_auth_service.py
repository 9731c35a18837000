"""The checks and rewrites of the Auth service before it proposes an entry."""

import asyncio
import json

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.authpb import Permission
from etcd_pinwheel.protos.errors import Refused
from etcd_pinwheel.server_stub.api.call import Call, HttpRequest
from etcd_pinwheel.server_stub.api.gateway import Gateway
from etcd_pinwheel.server_stub.auth.names import entry_for, raw_type
from etcd_pinwheel.server_stub.services.authentication import NAME_NOT_UTF8, NAME_STOPS_ETCD
from etcd_pinwheel.server_stub.services.member_kinds import MemberKinds
from tests.support.server_stub.inprocess.secured import secure
from tests.support.server_stub.inprocess.served import Served

READ, WRITE, READWRITE = Permission.READ, Permission.WRITE, Permission.READWRITE
LATIN_1 = b"j\xf6rg"


@pytest.fixture
async def etcd(tmp_path):
    async with Served(tmp_path, bcrypt_cost=4) as served:
        await served(rpcs.AUTH_ROLE_ADD, name="r")
        yield served


async def grant(etcd, end, kind):
    perm = Permission(permType=kind, key=b"a", range_end=end)
    await etcd(rpcs.AUTH_ROLE_GRANT_PERMISSION, name="r", perm=perm)


async def types_of(etcd, end):
    role = await etcd(rpcs.AUTH_ROLE_GET, role="r")
    return [each.permType for each in role.perm if each.range_end == end]


async def call_raw(etcd, rpc, token="", **fields):
    """Call a method with bytes in its string fields, as the listener would."""
    method = etcd.methods[rpc.path]
    request = method.parse(raw_type(rpc.request)(**fields).SerializeToString())
    return await method.serve(request, Call({"token": token} if token else {}))


async def add_as_etcd(etcd, field, rpc):
    await etcd.member.proposals.propose(entry_for(field, raw_type(rpc.request)(name=LATIN_1)))


@pytest.mark.parametrize(("old", "new"), [(READWRITE, READ), (READWRITE, WRITE), (WRITE, READ)])
async def test_lowering_a_permission_takes_effect(etcd, old, new):
    for end, kind in ((b"", READ), (b"b", old), (b"b", new)):
        await grant(etcd, end, kind)
    assert (await types_of(etcd, b""), await types_of(etcd, b"b")) == ([READ], [new])


async def test_lowering_takes_effect_if_the_wider_grant_was_not_applied_yet(etcd):
    await grant(etcd, b"", READ)
    await asyncio.gather(grant(etcd, b"b", READWRITE), grant(etcd, b"b", READ))
    assert len(set(await types_of(etcd, b"b"))) == 1


async def test_other_grants_take_one_entry_and_never_revoke(etcd):
    for end, kind in ((b"", READWRITE), (b"", READ), (b"b", READ), (b"b", READWRITE)):
        await grant(etcd, end, kind)
    assert etcd.member.applier.auth.revision == 6


async def test_a_user_who_is_not_root_cannot_lower_a_permission(etcd):
    await grant(etcd, b"", READ)
    await grant(etcd, b"b", READWRITE)
    ann = await (await secure(etcd))("ann")
    revision = etcd.member.applier.auth.revision
    with pytest.raises(Refused, match="permission denied"):
        await grant(ann, b"b", READ)
    assert etcd.member.applier.auth.revision == revision


@pytest.mark.parametrize("rpc", [rpcs.AUTH_USER_ADD, rpcs.AUTH_ROLE_ADD], ids=["user", "role"])
async def test_a_name_that_would_stop_an_etcd_is_not_proposed(etcd, rpc, monkeypatch):
    await etcd(rpc, name="n" * 32_768)
    with monkeypatch.context() as patch:
        patch.delattr(type(etcd.member.proposals), "propose")
        assert "longer than 32768 bytes" in (await etcd.refusal(rpc, name="n" * 32_769)).text
        with pytest.raises(Refused) as caught:
            await call_raw(etcd, rpc, name=LATIN_1)
    assert caught.value.refusal is NAME_NOT_UTF8


async def test_names_that_etcd_added_stay_usable(etcd, monkeypatch):
    await add_as_etcd(etcd, "auth_user_add", rpcs.AUTH_USER_ADD)
    await add_as_etcd(etcd, "auth_role_add", rpcs.AUTH_ROLE_ADD)
    await call_raw(etcd, rpcs.AUTH_USER_GRANT_ROLE, user=LATIN_1, role=LATIN_1)
    await call_raw(etcd, rpcs.AUTH_USER_CHANGE_PASSWORD, name=LATIN_1, password=b"\xe9")
    perm = Permission(permType=READWRITE, key=b"k")
    await call_raw(etcd, rpcs.AUTH_ROLE_GRANT_PERMISSION, name=LATIN_1, perm=perm)
    await etcd.restart()
    assert (await etcd(rpcs.AUTH_USER_LIST)).users == [LATIN_1]
    path = "/v3/auth/role/list"
    listed = await Gateway(etcd.methods, lambda: False).routes()[path](HttpRequest("POST", path))
    assert json.loads(listed.body)["roles"] == ["j\ufffdrg", "r"]

    await secure(etcd)
    token = (await call_raw(etcd, rpcs.AUTH_AUTHENTICATE, name=LATIN_1, password=b"\xe9")).token
    assert (await call_raw(etcd, rpcs.AUTH_USER_GET, token, name=LATIN_1)).roles == [LATIN_1]
    assert (await call_raw(etcd, rpcs.AUTH_ROLE_GET, token, role=LATIN_1)).perm == [perm]
    put = etcd.methods[rpcs.KV_PUT.path].serve
    await put(rpcs.KV_PUT.request(key=b"k"), Call({"token": token}))

    monkeypatch.setattr(MemberKinds, "are_all_bundled", False)
    monkeypatch.setattr(etcd.member.membership, "version", "3.7.0")
    with pytest.raises(Refused) as caught:
        await put(rpcs.KV_PUT.request(key=b"k"), Call({"token": token}))
    assert caught.value.refusal is NAME_STOPS_ETCD
