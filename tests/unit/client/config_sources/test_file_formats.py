"""YAML and JSON files give the same settings and errors as TOML files."""

import json
import traceback
from contextlib import suppress
from pathlib import Path

import pytest
import tomli_w
import yaml
from hypothesis import given

from etcd_pinwheel import Client, Config, ConfigError
from etcd_pinwheel.base.extras import install
from etcd_pinwheel.client.config import resolve_config
from tests.support.malformed import DEPTHS, as_bytes, mutated
from tests.support.missing_libraries import outcome_without

pytestmark = pytest.mark.usefixtures("no_variables")

WRITERS = {"toml": tomli_w.dumps, "yaml": yaml.safe_dump, "json": json.dumps}
SETTINGS = {
    "endpoints": ["a:2379", {"url": "https://b", "zone": "zürich", "labels": {"rack": "1"}}],
    "timeout": "500ms",
    "keepalive_time": "off",
    "batch_reads": True,
    "balancer": "pinned_multi",
    "balancers": {"health_aware": {"latency_window": 1}},
}
COMMENTED = {
    "etcd.yml": "---\n# staging\nbalancer: round_robin\t# as in Go\n"
    "zone: zürich\ntimeout: 3s\n...\n",
    "etcd.json": '{\n // staging\n "balancer": "round_robin", /* as in Go */\n'
    ' "zone": "zürich",\n "timeout": "3s",\n}\n',
}
YAML = """\
defaults: &defaults {timeout: 3s}
etcd_pinwheel:
  <<: *defaults
  endpoints: [a:2379, {url: "https://b", labels: {rack: "1"}}]
  metadata: {a: b}
  balancers:
    health_aware: {latency_window: 250ms}
"""


@pytest.fixture
def read(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def read_config(name, text):
        Path(name).write_bytes(text if isinstance(text, bytes) else text.encode())
        return resolve_config(name)

    return read_config


def error_of(read, name, text):
    with pytest.raises(ConfigError) as raised:
        read(name, text)
    return str(raised.value)


@pytest.mark.parametrize("suffix", WRITERS)
@pytest.mark.parametrize(
    "document",
    [
        SETTINGS,
        {"etcd_pinwheel": SETTINGS, "password": "the application's"},
        {"tool": {"etcd-pinwheel": SETTINGS}},
    ],
)
def test_every_format_gives_the_same_settings(read, suffix, document):
    assert read(f"etcd.{suffix}", WRITERS[suffix](document)) == resolve_config(SETTINGS)


@pytest.mark.parametrize(
    "document",
    [
        {"timout": 3},
        {"timeout": "soon"},
        {"endpoints": ["a", "a"]},
        {"balancer_options": 3},
        {"etcd_pinwheel": 3},
        {"balancer": "round_robin", "etcd_pinwheel": {"timeout": 3}},
        {"etcd_pinwheel": {}, "tool": {"etcd_pinwheel": {}}},
    ],
)
def test_every_format_gives_the_same_error(read, document):
    errors = {
        error_of(read, f"etcd.{suffix}", write(document)).replace(f"etcd.{suffix}", "FILE")
        for suffix, write in WRITERS.items()
    }
    assert len(errors) == 1, errors


@pytest.mark.parametrize("name", COMMENTED)
@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_is_read_as_editors_save_it(read, name, line_end, encoding):
    config = read(name, COMMENTED[name].replace("\n", line_end).encode(encoding))
    assert config == Config(balancer="round_robin", zone="zürich", timeout=3)


@pytest.mark.parametrize(
    "text",
    [
        "balancer_options:\n  # latency_window: 1\ngrpc_options:\nzone: null\n",
        "balancers:\n  health_aware:\n    # latency_window: 1\n",
        "404: not found\netcd_pinwheel:\n  balancers: {}\n",
    ],
)
def test_yaml_without_active_settings_gives_the_defaults(read, text):
    assert read("etcd.yaml", text) == Config()


def test_null_disables_an_optional_duration(read):
    assert read("etcd.json", '{"keepalive_time": null}').keepalive_time is None


@pytest.mark.parametrize("name", ["etcd.conf", "etcd.yaml", "etcd.json", "etcd.env"])
def test_toml_may_have_any_name(read, name):
    assert read(name, "timeout = 3").timeout == 3


def test_the_config_variable_may_name_a_yaml_file(tmp_path):
    (tmp_path / "etcd.yaml").write_text(YAML)
    config = Config.from_environment({"ETCD_PINWHEEL_CONFIG": str(tmp_path / "etcd.yaml")})
    assert (config.timeout, config.balancer_options) == (3, {"latency_window": "250ms"})


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("etcd.conf", "timeout: 3", "is not TOML: .*must end in .yaml or .json"),
        ("etcd.yaml", "timeout: 3\ntimeout: 4", "is not YAML: .*duplicate key.*line 2"),
        ("etcd.yaml", "etcd_pinwheel:\n\ttimeout: 3", "is not YAML: a tab indents this line"),
        ("etcd.yaml", "timeout: 3\n---\ntimeout: 4", "2 documents; keep only one"),
        ("etcd.yaml", "- a:2379", "must be a mapping of settings; got list"),
        ("etcd.yaml", "endpoints:\n", "endpoints: must be a string or a list"),
        ("etcd.yaml", "username: app\npassword: 123456", "password: .*put it in quotes"),
        ("etcd.json", '{"timeout": 3, "timeout": 4}', "is not JSON: duplicate key 'timeout'"),
        ("etcd.json", "{\u201ctimeout\u201d: 3}", "is not JSON: .*typographic quotes"),
        (".env", "ETCD_PINWHEEL_TIMEOUT=3", "is a .env file; .*load_dotenv"),
        (".env.local", "export ETCD_PINWHEEL_ENDPOINTS=a:1\r\n", "is a .env file; .*load_dotenv"),
    ],
)
def test_an_error_names_the_mistake(read, name, text, message):
    with pytest.raises(ConfigError, match=message):
        read(name, text)


@pytest.mark.parametrize("start", ["*", "!", "!a!", "@", "`", "%", "|", "'", "a: ", "[", "{"])
def test_a_yaml_error_never_quotes_a_password(read, start):
    secret = "hunter" + "2"
    with pytest.raises(ConfigError) as raised:
        read("etcd.yaml", f"username: app\npassword: {start}{secret}\n")
    assert secret not in "".join(traceback.format_exception(raised.value))


@pytest.mark.parametrize("depth", DEPTHS)
@pytest.mark.parametrize("name", ["etcd.yaml", "etcd.json"])
def test_every_format_has_the_same_nesting_limit(read, name, depth):
    text = '{"timeout": ' + "[" * depth + "]" * depth + "}"
    limit = "cannot be read: nesting exceeds the limit of 100 levels"
    assert error_of(read, name, text) == f"{name}: {limit}"


def test_yaml_aliases_cannot_expand_without_limit(read):
    lines = ["a0: &a0 [x, x]", *(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]" for n in range(40))]
    assert "when its aliases are expanded" in error_of(read, "etcd.yaml", "\n".join(lines))


def test_yaml_without_its_library_names_the_extra(tmp_path):
    (path := tmp_path / "etcd.yaml").write_text("timeout: 3")
    error = outcome_without("ruamel.yaml", f"Client(config={str(path)!r})")
    assert error == f"{path}: YAML requires ruamel.yaml: {install('yaml')}"


@given(text=mutated(YAML, tokens=("null", "1: ", "? [a]\n", "!!set ", "!!binary ", "2027-01-01")))
def test_any_yaml_file_gives_a_config_or_a_config_error(tmp_path_factory, text):
    path = tmp_path_factory.getbasetemp() / "fuzzed.yaml"
    path.write_bytes(as_bytes(text))
    with suppress(ConfigError):
        assert resolve_config(path).endpoints


@pytest.mark.parametrize(
    "text", ['["a:1", "[::1]:2"]', ' [ "a:1",\n {"url": "[::1]:2"} ]', "a:1,[::1]:2"]
)
def test_the_endpoints_variable_may_be_a_json_list(text):
    config = Config.from_environment({"ETCD_PINWHEEL_ENDPOINTS": text})
    assert [each.url for each in config.endpoints] == ["http://a:1", "http://[::1]:2"]


@pytest.mark.parametrize("text", ["[::1]:2379", "[fe80::1%25eth0]", "[2001:db8::1]:1,b"])
def test_an_ipv6_address_is_not_taken_for_a_list(text):
    config = Config.from_environment({"ETCD_PINWHEEL_ENDPOINTS": text})
    assert config.endpoints == resolve_config({"endpoints": text}).endpoints


@pytest.mark.parametrize("text", ["['a:1', 'b:2']", "[a:1,b:2]", "[a:1 b:2]", '["a:1"'])
def test_a_malformed_list_of_endpoints_gets_the_accepted_forms(text):
    with pytest.raises(ConfigError, match=r"ENDPOINTS: is not a valid JSON list.*a:2379,b:2379"):
        Config.from_environment({"ETCD_PINWHEEL_ENDPOINTS": text})


@pytest.mark.parametrize(
    "file", ["etcd.toml", "/etc/app/etcd.yaml", "C:\\app\\ETCD.JSON", Path("etcd.toml")]
)
def test_a_file_passed_as_endpoints_mentions_config(file):
    with pytest.raises(ConfigError, match="config=path"):
        Client(file)


def test_a_host_with_a_file_suffix_works_with_a_port():
    assert resolve_config({"endpoints": "etcd.json:2379"}).endpoints[0].target == "etcd.json:2379"
