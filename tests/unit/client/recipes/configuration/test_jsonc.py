"""JSON settings files with comments and trailing commas."""

import json
import re
import subprocess
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import InvalidArgument, load_settings
from etcd_pinwheel.client.formats.json_file import read_json

VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=10,
)


@pytest.mark.parametrize("name", ["appsettings.json", "app.jsonc"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_comments_and_trailing_commas(tmp_path, name, encoding):
    text = '{\r\n// 秒\r\n"a": [5, /* x */], "b": "//c/*d*/,}",\r\n} // end'
    (tmp_path / name).write_bytes(text.encode(encoding))
    assert load_settings(tmp_path / name) == {"a": [5], "b": "//c/*d*/,}"}


@given(VALUES, st.booleans())
def test_values_are_the_same_as_in_plain_json(value, ensure_ascii):
    assert repr(read_json(f"[{json.dumps(value, ensure_ascii=ensure_ascii)},]")) == repr([value])


MALFORMED = {
    "duplicate": ('{"a": {"b": 1, "b": 2}}', "duplicate key 'b'"),
    "position": ('{"北京": 1 "b": 2}', "line 2 column 10"),
    "json5": ("{a: 1}", "line 2 column 2"),
    "nul": ("{}\0{}", "has null characters"),
    "unclosed": ("{}" + "/* " * 1_000_000, "line 2"),
    "empty": ("// {}", "empty"),
    "deep": ('{"a":' * 101 + "1" + "}" * 101, "limit of 100 levels"),
    "very deep": ("[" * 3_000_000, "limit of 100 levels"),
    "large": ("{}" + " " * 4_000_000, "at most 4,000,000 bytes"),
}


@pytest.mark.parametrize(("text", "message"), MALFORMED.values(), ids=list(MALFORMED))
def test_malformed_files(tmp_path, text, message):
    (tmp_path / "a.json").write_bytes(f"// 注释\n{text}".encode())
    with pytest.raises(InvalidArgument, match=message):
        load_settings(tmp_path / "a.json")


def test_only_jsonc_needs_the_extra():
    program = """if True:
        import sys
        sys.modules["rapidjson"] = None
        from etcd_pinwheel.client.formats.json_file import read_json
        for text in sys.argv[1:]:
            try:
                print(read_json(text))
            except ValueError as error:
                print(error)
    """
    texts = ['{"a": "//"}', "{\n// a\n}", '{\n"a": [1, 2],\n}']
    output = subprocess.check_output([sys.executable, "-c", program, *texts], text=True)
    plain, comment, comma = output.splitlines()
    assert plain == "{'a': '//'}"
    assert re.match("line 2 has a comment.*settings", comment)
    assert re.search("trailing comma.*line 2.*settings", comma)
