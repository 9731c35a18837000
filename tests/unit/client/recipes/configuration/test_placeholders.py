"""A framework's placeholder is published only if it is quoted or escaped."""

import pytest

from etcd_pinwheel import InvalidArgument, load_settings, save_settings

pytestmark = pytest.mark.parametrize("text", ["${PW}", "x${PW:hunter2}", "<%= ENV['PW'] %>"])


@pytest.mark.parametrize(
    ("name", "written"),
    [("a.yml", "\na:\n- {}"), ("a.properties", "\n\na={}"), ("a.ini", "\n[a]\nb={}")],
)
def test_a_placeholder_is_rejected_with_its_line(tmp_path, name, written, text):
    (file := tmp_path / name).write_text(written.format(text))
    with pytest.raises(
        InvalidArgument, match=r"not filled in \(line 3\).*keep it as text"
    ) as caught:
        load_settings(file)
    assert "hunter2" not in str(caught.value).removeprefix(str(file))


@pytest.mark.parametrize(
    ("name", "written"), [("a.yml", 'a: "{}"'), ("a.ini", 'a="{}"'), ("a.properties", "a=\\{}")]
)
def test_quotes_or_a_backslash_keep_the_text(tmp_path, name, written, text):
    text = text.removeprefix("x")
    (file := tmp_path / name).write_text(written.format(text))
    assert load_settings(file) == {"a": text}


@pytest.mark.parametrize("name", ["a.yml", "a.properties"])
def test_a_saved_file_loads_back(tmp_path, name, text):
    values = {"a": text, "b": [f"\\{text}"]}
    save_settings(values, tmp_path / name)
    assert load_settings(tmp_path / name) == values


def test_names_and_unused_values_do_not_count(tmp_path, text):
    (file := tmp_path / "a.yml").write_text(f"{text}: 1\n---\nspring.profiles: prod\na: {text}")
    [name] = load_settings(file, profile="default")
    assert (name, type(name)) == (text, str)
