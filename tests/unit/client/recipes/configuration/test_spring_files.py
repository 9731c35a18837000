"""Dotted names, profiles and ``.properties`` files, as Spring applications have them."""

import pytest

from etcd_pinwheel import InvalidArgument, load_settings, save_settings
from etcd_pinwheel.client.recipes.configuration.dotted_names import name_with_dots
from etcd_pinwheel.client.recipes.configuration.files import read_defaults
from etcd_pinwheel.client.recipes.configuration.profiles import matches


@pytest.fixture
def load(tmp_path):
    def write_and_load(name, text, **options):
        (tmp_path / name).write_text(text)
        return load_settings(tmp_path / name, **options)

    return write_and_load


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("! comment\ndb.url = jdbc:h2:dir#x", {"db": {"url": "jdbc:h2:dir#x"}}),
        (r"greeting=\u4f60\u597d\n", {"greeting": "你好\n"}),
        ("hosts[1].port=2\nhosts[0].port=1", {"hosts": [{"port": "1"}, {"port": "2"}]}),
        ("pages[404]=a\nserver.0=b", {"pages": {"404": "a"}, "server": {"0": "b"}}),
        ("a[x.com].b=1\nc.[/**].d=2", {"a": {"x.com": {"b": "1"}}, "c": {"/**": {"d": "2"}}}),
        ("10.0.0.1=a\n*.txt=b\nempty", {"10.0.0.1": "a", "*.txt": "b", "empty": ""}),
    ],
)
def test_properties_are_nested(load, text, values):
    assert load("a.properties", text) == values


def test_a_repeated_property_warns_without_its_value(load, logged):
    assert load("a.properties", "a=\\\n 1\nb=1\nb=1\na=hunter2") == {"a": "hunter2", "b": "1"}
    (event,) = logged
    assert event["reason"] == "line 5 sets a again, and the last value is used"


def test_a_name_with_a_value_and_a_section_is_ambiguous(load, tmp_path):
    text = "log.out=console\nlog.out.layout=pattern\nlog.out.layout.width=80\n"
    with pytest.raises(InvalidArgument, match=r"log\.out has a value, and log\.out\.layout is"):
        load("a.properties", text)
    flat = load("a.properties", text, dotted_names="keep")
    assert flat == dict(line.split("=") for line in text.split())
    nested = load("a.properties", text, dotted_names="nest")
    assert nested == {"log": {"out": "console", "out.layout": "pattern", "out.layout.width": "80"}}
    for values in (flat, nested):
        save_settings(values, tmp_path / "b.properties")
        assert (tmp_path / "b.properties").read_text() == text


def test_other_formats_nest_dotted_names_on_request(load):
    text = "db.pool: 1\ndb: {host.name: a, 80: b}\nroutes: [{rate.limit: 2}]\nn: {'[x.y]': 3}"
    assert load("a.yml", text)["db.pool"] == 1
    assert load("a.yml", text, dotted_names="nest") == {
        "db": {"pool": 1, "host": {"name": "a"}, 80: "b"},
        "routes": [{"rate": {"limit": 2}}],
        "n": {"x.y": 3},
    }
    with pytest.raises(InvalidArgument, match=r"a\.b is set twice"):
        load("a.json", '{"a.b": 1, "a": {"b": 2}}', dotted_names="nest")


@pytest.mark.parametrize(
    "name", ["10.0.0.1", "1.2", "*.txt", ".git", "e.g.", "k8s.io/name", "a@b.com", "Dr. No"]
)
def test_names_that_cannot_be_paths_are_not_ambiguous(load, name):
    assert name_with_dots({name: 1}) == ""
    assert load("a.json", f'{{"{name}": 1}}', dotted_names="nest") == {name: 1}


PROFILES = """\
pool: 1
hosts: [a, b]
spring.profiles.group.live: [prod, eu]
---
spring: {config: {activate: {on-profile: prod}}, name: shop}
pool: 2
hosts: [c]
---
spring.config.activate.onProfile: prod & eu
pool: 3
---
spring:
  profiles: dev, test
  profiles.include: debug
---
spring.profiles: [debug]
pool: 4
---
spring.config.activate.on-cloud-platform: kubernetes
pool: 5
"""


@pytest.mark.parametrize(
    ("profile", "pool"),
    [
        *(("default", 1), ("eu", 1), ("prod", 2), ("prod,eu", 3), (["eu", "prod"], 3)),
        *(("live", 3), ("test", 4), ("prod,kubernetes", 5)),
    ],
)
def test_a_profile_selects_documents(load, profile, pool):
    assert load("a.yml", PROFILES, profile=profile)["pool"] == pool


def test_selectors_are_removed_and_lists_are_replaced(load):
    assert load("a.yml", PROFILES, profile="prod", dotted_names="nest") == {
        "pool": 2,
        "hosts": ["c"],
        "spring": {"profiles": {"group": {"live": ["prod", "eu"]}}, "name": "shop"},
    }


def test_a_missing_or_misspelled_profile_is_rejected(load, tmp_path):
    known = "prod, eu, dev, test, debug, kubernetes"
    with pytest.raises(InvalidArgument, match=f"has the profiles {known}; .* profile='prod'"):
        load("a.yml", PROFILES)
    with pytest.raises(InvalidArgument, match=f"no profile 'prd', only {known}"):
        load("a.yml", PROFILES, profile="prd")
    with pytest.raises(InvalidArgument, match=r"defaults=load_settings\(path, profile='prod'\)"):
        read_defaults(tmp_path / "a.yml")


@pytest.mark.parametrize(
    ("name", "text"),
    [("a.yml", "a: x"), ("a.json", '{"a": "x"}'), (".env", "A=x"), ("a.ini", "a=x")],
)
def test_a_file_without_profiles_accepts_only_the_default(load, name, text):
    with pytest.raises(InvalidArgument, match="no profile 'prod'; pass profile='default'"):
        load(name, text, profile="prod")
    assert load(name, text, profile="default") == {"a": "x"}


def test_a_profile_that_is_only_in_its_own_file_is_not_called_unknown(load):
    load("application-prod.yml", "a: 2")
    load("application-default.yml", "a: 3")
    assert load("application.yml", "a: 1") == {"a": 1}
    with pytest.raises(InvalidArgument, match=r"has settings in application-prod\.yml"):
        load("application.yml", "a: 1", profile="prod")


def test_a_single_document_keeps_its_selector(load):
    assert load("a.yml", "spring: {profiles: dev}") == {"spring": {"profiles": "dev"}}


def test_documents_without_profiles_are_merged_unless_they_disagree(load):
    assert load("a.yml", "a: {b: 1}\n---\na: {b: 1, c: 2}") == {"a": {"b": 1, "c": 2}}
    for later in ("a: {b: 2}", "a.b: 2", "a: {b: {c: 2}}"):
        with pytest.raises(InvalidArgument, match=r"a\.b has different values.*profile='default'"):
            load("a.yml", f"a: {{b: 1}}\n---\n{later}")


def test_properties_files_have_profiles_too(load):
    text = "a[0]=x\na[1]=y\nb.c=1\n#---\nspring.config.activate.on-profile=prod\na[0]=z\nb.d=2"
    assert load("a.properties", text, profile="prod") == {"a": ["z"], "b": {"c": "1", "d": "2"}}
    flat = load("a.properties", text, profile="prod", dotted_names="keep")
    assert flat == {"a[0]": "z", "b.c": "1", "b.d": "2"}


def test_legacy_exclusions_must_all_hold(load):
    text = "a: 1\n---\nspring.profiles: '!dev, !test'\na: 2"
    assert [load("a.yml", text, profile=each)["a"] for each in ("dev", "default")] == [1, 2]


def test_profile_expressions():
    assert all(matches(each, {"a"}) for each in ("a", "!b", "b | a", "a & !(b | c)", "!!a"))
    assert not any(matches(each, {"a"}) for each in ("b", "!a", "a & b", "(b | c) & a"))
    for each in ("", "a b", "a &", "(a", "a)", "a & b | c", "()"):
        with pytest.raises(ValueError, match="is malformed"):
            matches(each, {"a"})
    with pytest.raises(ValueError, match="exceeds 200"):
        matches("(" * 1000, {"a"})


def test_a_setting_may_be_repeated_with_the_same_value(load):
    assert load("a.yml", "a.b: x\na: {b: x}", dotted_names="nest") == {"a": {"b": "x"}}
    with pytest.raises(InvalidArgument, match=r"a\.b is set twice"):
        load("a.yml", "a.b: 1\na: {b: true}", dotted_names="nest")


@pytest.mark.parametrize("dotted_names", [None, "keep", "nest"])
def test_an_empty_section_in_a_profile_overrides_nothing(load, dotted_names):
    text = "a: {db: {url: x}, size: 1}\n---\nspring.profiles: prod\na:\n  size:\n  db:\n  # url: y"
    loaded = load("a.yml", text, profile="prod", dotted_names=dotted_names)
    assert loaded == {"a": {"db": {"url": "x"}, "size": None}}


@pytest.mark.parametrize("dotted_names", [None, "keep"])
def test_an_override_in_another_spelling_is_not_ignored(load, dotted_names):
    text = "db: {url: dev}\n---\nspring.profiles: prod\ndb.url: prod"
    with pytest.raises(InvalidArgument, match=r"db\.url is set twice.*dotted_names='nest'"):
        load("a.yml", text, profile="prod", dotted_names=dotted_names)
    assert load("a.yml", text, profile="prod", dotted_names="nest") == {"db": {"url": "prod"}}


@pytest.mark.parametrize("profile", ["", " ", [""]])
def test_an_empty_profile_name_is_rejected(load, profile):
    with pytest.raises(InvalidArgument, match="the profile name is empty"):
        load("a.yml", PROFILES, profile=profile)


def test_the_suggested_profile_is_not_the_default(load):
    with pytest.raises(InvalidArgument, match="select one with profile='docker'"):
        load("a.yml", "spring.profiles: default\n---\nspring.profiles: docker")


@pytest.mark.parametrize(
    ("path", "values"),
    [
        ("logging.level", {"logging": {"level": {"org": "INFO", "org.web": "DEBUG"}}}),
        ("Logging.LogLevel", {"Logging": {"LogLevel": {"org": "INFO", "org.web": "DEBUG"}}}),
        (
            "spring.jpa.properties",
            {"spring": {"jpa": {"properties": {"org": "INFO", "org.web": "DEBUG"}}}},
        ),
    ],
)
def test_names_in_well_known_maps_keep_their_dots(load, path, values):
    assert name_with_dots(values) == ""
    assert load("a.properties", f"{path}.org=INFO\n{path}.org.web=DEBUG") == values
    assert load("a.yml", f"{path}: {{org: INFO, org.web: DEBUG}}", dotted_names="nest") == values


def test_an_override_in_a_well_known_map_must_use_the_same_spelling(load):
    text = "logging.level: {org: {web: INFO}}\n---\nspring.profiles: dev\nlogging.level.org.web: X"
    with pytest.raises(InvalidArgument, match=r"org\.web is set twice.*use one spelling$"):
        load("a.yml", text, profile="dev", dotted_names="nest")


@pytest.mark.parametrize("text", ["a[0]=x\na[2]=y", "a[1]=x\na[2]=y", "a[1].b=x"])
def test_a_list_with_a_missing_item_is_rejected(load, text):
    with pytest.raises(InvalidArgument, match="items of a must be numbered from 0 without gaps"):
        load("a.properties", text)


def test_an_override_that_needs_relaxed_binding_is_rejected(load):
    text = "db: {max-size: 1, a_b: 1, ab: 2}\n---\nspring.profiles: prod\ndb: {ab: 3, maxSize: 2}"
    with pytest.raises(InvalidArgument, match=r"db\.maxSize would not override db\.max-size"):
        load("a.yml", text, profile="prod")
    assert load("a.yml", text.replace("maxSize", "max-size"), profile="prod")["db"]["ab"] == 3


def test_names_are_not_relaxed_without_a_profile(load):
    assert load("a.yml", "m: 1\n---\nM: 2") == {"m": 1, "M": 2}


@pytest.mark.parametrize("name", ["a.yml", "a.properties"])
@pytest.mark.parametrize(
    "location", ["db.yml", "optional:file:./db.yml", "classpath:/db.yml[.yml]"]
)
def test_an_import_is_rejected_only_if_the_file_is_there(load, name, location):
    text = f"spring.config.import: optional:configserver:,{location}"
    assert location in str(load(name, text))
    load("db.yml", "a: 1")
    with pytest.raises(InvalidArgument, match=r"import names \S*db\.yml, which is not read"):
        load(name, text)


@pytest.mark.parametrize(
    ("text", "selected", "separate"),
    [
        ("a: 1\n---\nspring.profiles: eu,prod", "eu,prod", "prod"),
        ("a: 1", "default", "default"),
        ("spring.profiles.group.prod: db", "prod", "db"),
        ("spring.profiles.include: common", "default", "common"),
        ("spring.profiles.include: common", None, "common"),
        ("quarkus.config.profile.parent: common", "prod", "common"),
        ("quarkus.config.profile.parent: common", None, "common"),
    ],
)
def test_an_active_profile_with_its_own_file_is_rejected(load, text, selected, separate):
    load("application-unused.yml", "a: 3")
    load("application.yml", text, profile=selected)
    assert load(f"application-{separate}.yml", "a: 2") == {"a": 2}
    with pytest.raises(InvalidArgument, match=rf"application-{separate}\.yml, .* move them to"):
        load("application.yml", text, profile=selected)


def test_the_file_of_a_profile_accepts_that_profile(tmp_path):
    (file := tmp_path / "application-prod.yml").write_text("size: 1")
    assert load_settings(file, profile="prod") == {"size": 1}
    with pytest.raises(InvalidArgument, match="no profile 'production'"):
        load_settings(file, profile="production")
