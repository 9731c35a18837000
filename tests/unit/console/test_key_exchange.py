"""Export and import of keys, on a real store."""

import json
from base64 import b64encode
from codecs import BOM_UTF8

import pytest

from etcd_pinwheel.client.recipes.configuration.masking import DOTS
from etcd_pinwheel.console.screen import ActionRejected
from tests.support.console.keys_user import as_file, user

__all__ = ["user"]


async def test_a_prefix_is_exported_and_imported(user):
    lease = await user.etcd.leases.grant(60)
    keys = {
        b"out/a": b"1\n\xc3\xa9",
        b"out/\xff": b"\0\xff",
        b'out/"b"': b'{"a": 1}',
        b"out/c/": b"",
    }
    for key, value in keys.items():
        await user.etcd.put(key, value)
    await user.etcd.put("out/leased", "1", lease=lease)
    text, headers = await user.export("out/")
    assert headers["content-disposition"] == 'attachment; filename="out.json"'
    assert len(text.splitlines()) == len(keys) + 2
    await user.etcd.put("out/a", "2")
    await user.etcd.delete(b"out/\xff")
    file = as_file(text)
    preview = await user.preview("import-preview", file=file)
    assert preview["rows"] == [("out/a", "2", "1\né"), (r"out/\xff", None, "00 ff")]
    assert (preview["new"], preview["changed"], preview["same"]) == (1, 1, 2)
    done = await user.do("import", file=file, known=preview["known"])
    assert done.said[1] == 2
    found = {kv.key: kv.value for kv in await user.etcd.get_prefix("out/") if not kv.lease}
    assert found == keys
    await user.undo(done)
    assert (await user.etcd.get("out/a")).text == "2"


@pytest.mark.parametrize(
    "save",
    [
        lambda text: BOM_UTF8 + text.encode(),
        lambda text: text.encode("utf-16"),
        lambda text: json.dumps(json.loads(text), indent=4).replace("\n", "\r\n").encode(),
    ],
)
async def test_any_common_encoding_and_layout_is_accepted(user, save):
    text = '{"folder": "saved/", "keys": [{"key": "saved/é", "value": "1"}]}'
    preview = await user.preview("import-preview", file=b64encode(save(text)).decode())
    assert preview["rows"] == [("saved/é", None, "1")]


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (b"", ["file-json", 1, 1]),
        (b"[]", ["no-export"]),
        (b"{}", ["no-export"]),
        (b'{"keys": []}', ["no-export"]),
        (b'{"keys": [1]}', ["file-entry", 1]),
        (b'{"keys": [{"key": "a"}]}', ["file-entry", 1]),
        (b'{"keys": [{"key": "a", "value": "1"}, {"key": "b", "value": 1}]}', ["file-entry", 2]),
        (b'{"keys": [{"key": "a", "value": {"base64": "?"}}]}', ["file-entry", 1]),
        (b'{"keys": [\n{"key": "a" "value": "1"}]}', ["file-json", 2, 13]),
        (b'{"keys": [{"key": "a", "value": "1"}, {"key": "a", "value": ""}]}', ["file-twice", "a"]),
        (b'{"keys": [], "leased": [{"key": "a", "value": ""}]}', ["file-entry", 1]),
        (b'{"keys": [{"key": "a", "value": "", "lease": "1", "ttl": -1}]}', ["file-entry", 1]),
        (b'{"keys": [], "leased": {}}', ["no-export"]),
        ('{"keys": [{"key": "a", "value": "中文"}]}'.encode("gb18030"), ["file-encoding"]),
        pytest.param(b'{"keys": ' + b"[" * 100_000, ["no-export"], id="deep"),
        pytest.param(b'{"keys": %b}' % (b"[" * 600 + b"]" * 600), ["no-export"], id="too-nested"),
    ],
)
async def test_a_malformed_file_is_rejected_with_the_reason(user, content, why):
    with pytest.raises(ActionRejected) as rejected:
        await user.preview("import-preview", file=b64encode(content).decode())
    assert rejected.value.why == [f"keys.{why[0]}", *why[1:]]


async def test_an_export_counts_the_leased_keys_that_it_omits(user):
    await user.etcd.put("count/a", "1")
    await user.etcd.put("count/b", "2", lease=await user.etcd.leases.grant(600))
    assert await user.read("export-summary", "count/") == {"count": 2, "checked": 2, "leased": 1}
    text, _ = await user.export("count/")
    assert (await user.preview("import-preview", file=as_file(text)))["leased_omitted"] == 1


async def test_an_import_never_makes_a_leased_key_permanent_by_default(user):
    lease = await user.etcd.leases.grant(600)
    await user.etcd.put("leased/a", "1", lease=lease)
    text, _ = await user.export("leased/", leased="1")
    assert json.loads(text)["keys"] == []  # Earlier releases import only this list.
    fields = {"file": as_file(text), "known": 1}

    await user.etcd.delete("leased/a")
    await user.do("import", **fields)
    assert (await user.etcd.get("leased/a")).lease == lease.id

    await user.etcd.leases.revoke(lease)
    with pytest.raises(ActionRejected, match="lease-expired"):
        await user.do("import", **fields)
    assert (await user.review("import", **fields)).has_former_ttls
    await user.do("import", **fields, expired="former-ttl")
    assert await user.granted_ttl("leased/a") == 600


async def test_an_import_preview_masks_secrets(user):
    await user.etcd.put("masked/password", "old")
    file = as_file({"masked/password": "new", "masked/db": '{"user": "a", "password": "b"}'})
    assert (await user.preview("import-preview", file=file))["rows"] == [
        ("masked/password", DOTS, DOTS),
        ("masked/db", None, f"user: a\npassword: {DOTS}"),
    ]
