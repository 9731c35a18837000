"""Choosing a balancer and other settings by URL, file and environment variable."""

import sys
import traceback
from dataclasses import fields
from pathlib import Path
from urllib.parse import quote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import AsyncClient, Client, Config, ConfigError, Endpoint
from etcd_pinwheel.client.balancing import BUILT_IN, policy_of
from etcd_pinwheel.client.config import resolve_config
from etcd_pinwheel.client.config_sources.schema import NAMES

POLICIES = """
from dataclasses import replace
from etcd_pinwheel.client.balancing import BUILT_IN

plain = replace(BUILT_IN["round_robin"], name="plain")
wrapper = replace(BUILT_IN["health_aware"], name="wrapper")
number = 7
"""


pytestmark = pytest.mark.usefixtures("no_variables")


@pytest.fixture
def toml(tmp_path):
    def write(text, name="etcd.toml"):
        (tmp_path / name).write_text(text)
        return tmp_path / name

    return write


@pytest.fixture
def own_policies(tmp_path, monkeypatch):
    (tmp_path / "own_policies.py").write_text(POLICIES)
    (tmp_path / "broken_policies.py").write_text("1 / 0")
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop("own_policies", None)


def urls(config):
    return [endpoint.url for endpoint in config.endpoints]


def variables(**settings):
    return {f"ETCD_PINWHEEL_{name.upper()}": str(value) for name, value in settings.items()}


def test_the_schema_has_every_field_of_config():
    assert tuple(field.name for field in fields(Config)) == NAMES


# Connection URLs

URL = "etcd://a:2379,b?balancer=round_robin&timeout=3"


@pytest.mark.parametrize(
    "read",
    [
        lambda toml: Client(URL).config,
        lambda toml: AsyncClient([URL]).config,
        lambda toml: Client(URL, config=Config()).config,
        lambda toml: Client(config={"endpoints": URL}).config,
        lambda toml: Config.from_url(URL),
        lambda toml: Config.from_environment(variables(endpoints=URL)),
        lambda toml: Config.from_toml(toml(f'endpoints = "{URL}"')),
    ],
)
def test_a_url_works_wherever_endpoints_do(read, toml):
    assert read(toml) == Config(endpoints="a:2379,b:2379", balancer="round_robin", timeout=3)


@pytest.mark.parametrize(
    ("url", "settings"),
    [
        ("etcds://a,[::1]:5/", {"endpoints": "https://a,https://[::1]:5"}),
        (" ETCD://a, b, ", {"endpoints": "a,b"}),
        ("etcds://a?ca=/etc/c+a%20.pem", {"endpoints": "https://a", "ca": "/etc/c+a .pem"}),
        ("etcd://u:p,:@w@a", {"endpoints": "a", "username": "u", "password": "p,:@w"}),
        ("etcd://a?keepalive_time=off&", {"endpoints": "a", "keepalive_time": None}),
        (
            "etcd://a?balancer_options.probe_interval=3&balancer_options.latency_window=.5",
            {"endpoints": "a", "balancer_options": {"probe_interval": 3, "latency_window": 0.5}},
        ),
    ],
)
def test_a_url_is_parsed_into_settings(url, settings):
    assert Config.from_url(url) == Config(**settings)


@given(st.text(st.characters(codec="utf-8"), min_size=1))
def test_any_password_survives_percent_encoding(password):
    assert Config.from_url(f"etcd://u:{quote(password, safe='')}@a").password == password


def test_a_url_ranks_just_below_the_source_that_has_it():
    environ = variables(balancer="pinned_multi", timeout=9, retry="exactly_once")
    config = resolve_config(arguments={"endpoints": URL, "timeout": 1}, environ=environ)
    assert (config.timeout, config.balancer, config.retry) == (1, "round_robin", "exactly_once")
    assert resolve_config(environ=variables(endpoints=URL, timeout=9)).timeout == 9


def test_an_overridden_url_does_not_leak_its_password_to_another_cluster():
    environ = variables(endpoints="etcd://root:secret@prod?timeout=9")
    assert resolve_config(arguments={"endpoints": "staging"}, environ=environ) == Config(
        endpoints="staging"
    )


@pytest.mark.parametrize(
    ("url", "message"),
    [
        ("etcd://", "endpoints: at least one"),
        ("etcd://a/prefix", "one scheme and no path"),
        ("etcd://a,etcd://b", "one scheme and no path"),
        ("etcd://a?timeout=3x", "timeout: must be a number of seconds, or a duration"),
        ("etcd://a?timeout=1&timeout=2", "timeout: appears twice"),
        (
            "etcd://a?policy=round_robin",
            "policy: no such setting (connection URL); did you mean balancer?",
        ),
        ("etcd://a?ca=ca.pem", "use etcds://"),
        ("etcd://a?endpoints=b", "list the hosts"),
        ("etcd://u@a", "password"),
        ("etcd://u:%ff@a", "password: is not percent-encoded UTF-8"),
    ],
)
def test_a_wrong_url_is_explained(url, message):
    with pytest.raises(ConfigError) as caught:
        Config.from_url(url)
    assert message in str(caught.value)


@pytest.mark.parametrize(
    "url",
    [
        "http://root:SECRET@a:2379",
        "root:SECRET@a:2379",
        "https://root:SECRET,SECRET@a",
        "http://root:SECRET/SECRET@a",
        "redis://root:SECRET@a",
        "http://a?password=SECRET",
        "b,etcd://root:SECRET@a",
        "etcd://root:SECRET@a:port",
        "etcd://root:SECRET@a?timout=3",
        "etcd://root:SECRET/SECRET@a",
        "etcd://root:SECRET?SECRET@a",
        "etcd://root:SECRET#SECRET@a",
        "etcd://root@a?password=SECRET&SECRET",
        "etcd://root@a?timeout=3;password=SECRET",
        "etcd://root@a&password=SECRET",
        "etcd://root:SECRET%40a:1",
        "etcd://root:SECRET",
    ],
)
@pytest.mark.parametrize(
    "use",
    [
        Client,
        Endpoint,
        lambda url: Client(["c", url]),
        lambda url: Client([{"url": url}]),
        lambda url: Config(endpoints=url),
        lambda url: Config.from_environment(variables(endpoints=url)),
        lambda url: Client(config=url) if "://" in url else Client(url),
    ],
)
def test_no_error_repeats_a_password(url, use):
    with pytest.raises(ConfigError) as caught:
        use(url)
    assert "SECRET" not in "".join(traceback.format_exception(caught.value)).upper()


@pytest.mark.parametrize(
    "settings",
    [
        {"host": "http://root:SECRET@a"},
        {"config": Path("etcd://root:SECRET@a")},
        {"endpoints": ["http://root:SECRET\udcff@a"]},
    ],
)
def test_a_url_in_the_wrong_argument_is_not_repeated(settings):
    with pytest.raises(ConfigError) as caught:
        Client(**settings)
    assert "SECRET" not in str(caught.value)


def test_a_unix_socket_may_have_an_at_sign():
    assert urls(Config(endpoints="unix:///run/etcd@1.sock")) == ["unix:///run/etcd@1.sock"]


# Files


@pytest.mark.parametrize("kind", [str, lambda path: path])
def test_config_may_be_a_path_that_the_environment_overrides(toml, monkeypatch, kind):
    monkeypatch.setenv("ETCD_PINWHEEL_TIMEOUT", "9")
    config = Client(config=kind(toml('balancer = "round_robin"\ntimeout = 3'))).config
    assert (config.balancer, config.timeout) == ("round_robin", 9)


def test_a_variable_names_the_file_unless_the_caller_does(toml, monkeypatch):
    monkeypatch.setenv("ETCD_PINWHEEL_CONFIG", str(toml('balancer = "round_robin"')))
    assert Client().config.balancer == Client(config={}).config.balancer == "round_robin"
    assert Client(config=toml("timeout = 1", "other.toml")).config == Config(timeout=1)
    assert Client(config=Config()).config == Config()
    with pytest.raises(ConfigError, match=r"nowhere\.toml: cannot be read"):
        Config.from_environment(variables(config="nowhere.toml"))


@pytest.mark.parametrize("table", ["tool.etcd_pinwheel", "tool.etcd-pinwheel"])
def test_a_named_pyproject_has_a_tool_table(toml, table):
    path = toml(f'[project]\nname = "app"\n[{table}]\nbalancer = "round_robin"', "pyproject.toml")
    assert Client(config=path).config == Config(balancer="round_robin")


def test_a_pyproject_without_the_table_is_an_error(toml):
    with pytest.raises(ConfigError, match=r"has no \[tool.etcd_pinwheel\] table"):
        Client(config=toml('[project]\nname = "app"', "pyproject.toml"))


def test_the_working_directory_is_never_searched(toml, tmp_path, monkeypatch):
    for name in ("pyproject.toml", "etcd.toml", "etcd_pinwheel.toml"):
        toml('[tool.etcd_pinwheel]\nbalancer = "round_robin"', name)
    monkeypatch.chdir(tmp_path)
    assert Client().config == Config()


@pytest.mark.parametrize(
    ("text", "key"),
    [
        ('endpoints = "a"\ntimeout = 30\n[etcd_pinwheel.grpc_options]\nx = 1', "endpoints"),
        ('name = "shop"\nendpoints = ["a:1"]\n[etcd_pinwheel]\ntimeout = 3', "endpoints"),
        ('endpoints = "etcd://a"\n[tool.etcd_pinwheel]\ntimeout = 3', "endpoints"),
        ('ca = "ca.pem"\n[etcd_pinwheel.balancer_options]\n[logging]', "ca"),
        ('endpoint = "a"\ntimeout = 30\n[etcd_pinwheel.balancer_options]', "timeout"),
        ('balancer = "round_robin"\n[etcd_pinwheel]\nendpoints = "a"', "balancer"),
        ('balancer = "mine:policy"\n[etcd_pinwheel]\nendpoints = "a"', "balancer"),
        (
            '[etcd_pinwheel]\nendpoints = "a"\n[balancers.health_aware]\nlatency_window = 1',
            "balancers",
        ),
    ],
)
def test_a_misplaced_setting_is_an_error_not_dropped(toml, text, key):
    with pytest.raises(ConfigError, match=rf"^{key}: is at the top level .*etcd_pinwheel\]; move"):
        Config.from_toml(toml(text))


@pytest.mark.parametrize(
    "text",
    [
        'timeout = 30\nusername = "shop"\npassword = "of the database"\n[etcd_pinwheel]',
        'name = "shop"\ntimeout = 30\n[etcd_pinwheel.balancer_options]',
        'endpoints = ["/api"]\nbalancer = "lb:80"\n[server]\nport = 80\n[etcd_pinwheel]',
        '[endpoints]\nhealth = "/h"\n[metrics]\nport = 1\n[etcd_pinwheel.balancer_options]',
        'endpoints = ["https://api"]\n[etcd_pinwheel]\nendpoints = "127.0.0.1"',
    ],
)
def test_the_applications_keys_in_a_shared_file_are_ignored(toml, text):
    assert Config.from_toml(toml(text)) == Config()


def test_another_source_resolves_ambiguous_endpoints(toml):
    path = toml('endpoints = "https://api"\npassword = "x"\n[etcd_pinwheel]\ntimeout = 3')
    assert Config.from_toml(path, endpoints="b") == Config(endpoints="b", timeout=3)


def test_two_client_tables_are_an_error(toml):
    with pytest.raises(ConfigError, match="keep only one table"):
        Config.from_toml(toml("[etcd_pinwheel]\n[tool.etcd_pinwheel]"))


@pytest.mark.parametrize(
    "read",
    [
        lambda toml: Client(policy="round_robin"),
        lambda toml: Config.from_toml(toml('policy = "round_robin"')),
        lambda toml: Config.from_environment(variables(policy="round_robin")),
    ],
)
def test_policy_suggests_balancer(read, toml):
    with pytest.raises(ConfigError, match=r"did you mean balancer\?"):
        read(toml)


# Balancer options

TABLES = """
[balancers.health_aware]
probe_interval = 3
latency_window = 0.5
[balancers.pinned_single]
dial_timeout_seconds = 5
[balancers.installed_elsewhere]
speed = 1
"""
FLAT = "[balancer_options]\nprobe_interval = 3"


@pytest.mark.usefixtures("own_policies")
@pytest.mark.parametrize(
    ("text", "environ", "options"),
    [
        (TABLES, {}, {"probe_interval": 3, "latency_window": 0.5}),
        (TABLES, {"balancer": "pinned_single"}, {"dial_timeout_seconds": 5}),
        (TABLES, {"balancer": "round_robin"}, {}),
        (
            TABLES,
            {"balancer_options": "latency_window = 2,"},
            {"probe_interval": 3, "latency_window": 2},
        ),
        (
            FLAT,
            {"balancer_options": '{"latency_window": 2}'},
            {"probe_interval": 3, "latency_window": 2},
        ),
        (FLAT, {"balancer_options": ""}, {"probe_interval": 3}),
        (FLAT, {"balancer": "round_robin"}, {}),
        (f'balancer = "health_aware"\n{FLAT}', {"balancer": "round_robin"}, {}),
        (
            FLAT,
            {"balancer": "pinned_multi", "balancer_options": "on_error=switch"},
            {"on_error": "switch"},
        ),
        (FLAT, {"balancer": "own_policies:plain"}, {}),
        ("[balancer_options]\ndial_timeout_seconds = 5", {"balancer": "health_aware"}, {}),
        (f'balancer = "not_installed"\n{FLAT}', {"balancer": "round_robin"}, {}),
        (FLAT, {"balancer": "own_policies:wrapper"}, {"probe_interval": 3}),
        (
            "[balancer_options]\ndial_timeout_seconds = 5",
            {"balancer": "pinned_single"},
            {"dial_timeout_seconds": 5},
        ),
        (
            '[balancers."own_policies:wrapper"]\nlatency_window = 2',
            {"balancer": "own_policies:wrapper"},
            {"latency_window": 2},
        ),
    ],
)
def test_the_selected_policy_gets_its_own_options(toml, text, environ, options):
    config = resolve_config(file=toml(text), environ=variables(**environ))
    assert Client(config=config).config.balancer_options == options


def test_an_argument_replaces_the_options_and_may_switch_the_policy(toml):
    config = Config.from_toml(toml(TABLES), balancer_options={"hedge_ratio": 1})
    assert config.balancer_options == {"hedge_ratio": 1}
    assert Client(config=config, balancer="round_robin").config.balancer_options == {}


@pytest.mark.parametrize(
    ("text", "environ", "message"),
    [
        ("[balancers.health_awre]", {}, "did you mean health_aware?"),
        ("[balancers.HealthAware]", {}, "did you mean health_aware?"),
        ("[balancer_options]\ndial_timeout_seconds = 5", {}, "health_aware has no option"),
        (
            'balancer = "round_robin"\n[balancer_options]\nsilense = 1',
            {"balancer": "health_aware"},
            "no option 'silense'",
        ),
        ("[balancers]\nhealth_aware = 1", {}, "balancers.health_aware: must be a table"),
        ("[balancers.health_aware]\nsilense = 1", {}, "no option 'silense'"),
        ("[balancer_options.health_aware]", {}, "write [balancers.health_aware]"),
        ("[balancer_options]\ndial_timeout = 1", {"balancer": "pinned_single"}, "no option"),
        (FLAT, {"balancer": "round_robin", "balancer_options": "x=1"}, "no option 'x'"),
        ("", {"balancer_options": "fast"}, "ETCD_PINWHEEL_BALANCER_OPTIONS: must be name=value"),
        ("", {"balancer_options": "{fast}"}, "is not valid JSON"),
    ],
)
def test_a_mistake_in_the_options_is_still_an_error(toml, text, environ, message):
    with pytest.raises(ConfigError) as caught:
        Client(config=resolve_config(file=toml(text), environ=variables(**environ)))
    assert message in str(caught.value)


# Custom policies


@pytest.mark.usefixtures("own_policies")
def test_a_custom_policy_is_named_by_its_import_path(toml, etcd_member):
    assert policy_of("own_policies:plain").name == "plain"
    assert policy_of("own_policies:plain") not in BUILT_IN.values()
    with Client(etcd_member.endpoint, config=toml('balancer = "own_policies:plain"')) as etcd:
        etcd.put("color", "blue")
        assert etcd.get("color").text == "blue"


@pytest.mark.usefixtures("own_policies")
@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("nowhere:policy", "No module named 'nowhere'"),
        ("own_policies:absent", "has no attribute 'absent'"),
        ("own_policies:number", "does not name a BalancingPolicy; got int"),
        ("broken_policies:policy", "ZeroDivisionError"),
        ("./own_policies.py:plain", "cannot import"),
        ("own_policies.plain", "or module:attribute; got 'own_policies.plain'"),
    ],
)
def test_a_custom_policy_that_cannot_be_loaded_is_explained(name, message):
    with pytest.raises(ConfigError, match=r"^balancer: ") as caught:
        Client(balancer=name)
    assert message in str(caught.value)
