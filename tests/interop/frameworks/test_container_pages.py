"""The containers page and examples/containers, tested without a Docker engine or a kubelet.

The files are validated with docker-compose and the Kubernetes schemas. The Dockerfile is applied to
the host's Python in place of the base image. Each service, pod and probe runs in Linux namespaces,
as PID 1 and user 10001 with a read-only root.
"""

import json
import re
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
import yaml

from etcd_pinwheel import Client
from tests.support.frameworks.containers import (
    Container,
    Image,
    Node,
    copy_clone,
    own_network,
    why_not,
)
from tests.support.frameworks.pages import Page
from tests.support.frameworks.programs import WAIT_SECONDS, get
from tests.support.plugins.builds import prebuilt
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

DOCKER, KUBERNETES = Page("docker"), Page("kubernetes")
SERVICES = yaml.safe_load(DOCKER.files["compose.yaml"])["services"]
MANIFESTS = {
    manifest["kind"]: manifest
    for text in KUBERNETES.files.values()
    for manifest in yaml.safe_load_all(text)
}


def test_compose_accepts_the_file(tmp_path: Path) -> None:
    compose = shutil.which("docker-compose")
    if compose is None:
        pytest.skip("docker-compose is not in the PATH")
    DOCKER.write_files(tmp_path)
    command = [compose, "--project-name=shop", "config", "--format=json"]
    read = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (read.stderr, read.returncode) == ("", 0)
    assert json.loads(read.stdout)["services"]["etcd"]["command"] == SERVICES["etcd"]["command"]

    misspelt = DOCKER.files["compose.yaml"].replace("read_only", "readonly")
    (tmp_path / "compose.yaml").write_text(misspelt)
    read = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "readonly" in read.stderr


def test_the_manifests_match_the_schemas() -> None:
    schemas = pytest.importorskip("kubernetes_validate")
    assert MANIFESTS.keys() == {"Deployment", "Service", "StatefulSet"}
    for manifest in MANIFESTS.values():
        assert schemas.validate(manifest, "1.37", strict=True) == "1.37"
    misspelt = json.dumps(MANIFESTS["StatefulSet"]).replace("readOnlyRoot", "readonlyRoot")
    with pytest.raises(schemas.ValidationError, match="readonlyRoot"):
        schemas.validate(json.loads(misspelt), "1.37", strict=True)


def test_the_manifests_are_consistent() -> None:
    """What no schema knows, and the run below takes for granted."""
    service, members = MANIFESTS["Service"], MANIFESTS["StatefulSet"]["spec"]
    assert members["serviceName"] == service["metadata"]["name"]
    assert service["spec"]["selector"] == members["template"]["metadata"]["labels"]
    assert service["spec"]["clusterIP"] == "None"
    assert service["spec"]["publishNotReadyAddresses"] is True
    assert members["podManagementPolicy"] == "Parallel"
    for spec in (members, MANIFESTS["Deployment"]["spec"]):
        assert spec["selector"]["matchLabels"] == spec["template"]["metadata"]["labels"]


@prebuilt
def image(directory: Path) -> Image:
    if reason := why_not():
        pytest.skip(reason)
    context = directory / "context"
    context.mkdir()
    DOCKER.write_files(context)
    copy_clone(context / "etcd-pinwheel")
    return Image(directory / "root", DOCKER.files["Dockerfile"], context)


@pytest.fixture
def node(image: Image, tmp_path: Path) -> Iterator[Node]:
    with own_network(), ExitStack() as stack:
        yield Node(tmp_path, stack)


def client_of(*members: Container) -> Client:
    """grpcio's threads would be outside the test's network."""
    return Client([each.host for each in members], transport="http2", timeout=30)


def up(node: Node, image: Image, name: str, **changes: object) -> Container:
    """Start a service of compose.yaml."""
    service = SERVICES[name] | changes
    mounts = {place: node.volume(f"{name}-tmpfs", 0o1777) for place in service.get("tmpfs", ())}
    command, environ = service.get("command", image.command), service.get("environment", {})
    container = node.start(image, command, environ, mounts, service["read_only"])
    node.publish({name: container.host})
    return container


def test_compose_up_and_stop(node: Node, image: Image) -> None:
    kind, *check = SERVICES["etcd"]["healthcheck"]["test"]
    assert kind == "CMD"
    member = up(node, image, "etcd")
    eventually(lambda: member.run(check).returncode == 0, WAIT_SECONDS)
    member.assert_confined()
    with client_of(member) as etcd, etcd.services("shop") as shops:
        app = up(node, image, "app")
        eventually(lambda: app.run(image.health_check).returncode == 0, WAIT_SECONDS)
        app.assert_confined()
        assert shops.wait_for(len, timeout=WAIT_SECONDS)
        assert [each.address for each in shops.instances] == [f"{app.host}:8000"]
        assert app.stop() == 143
        assert etcd.count("services/", prefix=True) == 0

        without = DOCKER.files["app.py"].replace("etcd.close_on_signal()", "")
        deaf = up(node, image, "app", command=["python", "-c", without])
        eventually(lambda: deaf.run(image.health_check).returncode == 0, WAIT_SECONDS)
        deaf.process.terminate()
        assert deaf.run(image.health_check).returncode == 0
        deaf.stop(signal.SIGKILL)
        assert etcd.count("services/", prefix=True) > 0

    app = up(node, image, "app")
    eventually(lambda: app.run(image.health_check).returncode == 0, WAIT_SECONDS)
    assert member.run(image.health_check).returncode == 1  # it can fail: no program is there
    assert member.stop() == 0
    assert app.run(image.health_check).returncode == 0
    assert app.run([*check, "--command-timeout=200ms", "--dial-timeout=200ms"]).returncode == 1


class Pod:
    """A pod of a Deployment or StatefulSet, made as the kubelet would."""

    def __init__(self, node: Node, image: Image, kind: str, name: str, disk: str = "") -> None:
        self.name = name
        pod = MANIFESTS[kind]["spec"]["template"]["spec"]
        (self._spec,) = pod["containers"]
        fields = {"metadata.name": name, "status.podIP": node.next_host}
        environ = {
            each["name"]: each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
            for each in self._spec["env"]
        }
        command = [
            re.sub(r"\$\((\w+)\)", lambda found: environ[found[1]], word)
            for word in self._spec.get("command", ())
        ]
        mounts = {
            each["mountPath"]: node.volume(
                f"{each['name']}-{disk or name}", 0o2775, pod["securityContext"]["fsGroup"]
            )
            for each in self._spec.get("volumeMounts", ())
        }
        read_only = self._spec["securityContext"]["readOnlyRootFilesystem"]
        self.container = node.start(image, command or image.command, environ, mounts, read_only)

    def passes(self, kind: str) -> bool:
        """Probe once, within the probe's time."""
        probe: dict[str, Any] = self._spec[f"{kind}Probe"]
        address = f"{self.container.host}:{probe['httpGet']['port']}"
        status, _ = get(address, probe["httpGet"]["path"], probe.get("timeoutSeconds", 1))
        return 200 <= status < 400

    def comes_to_pass(self, kind: str) -> bool:
        return eventually(lambda: self.passes(kind), WAIT_SECONDS)


def publish(node: Node, *pods: Pod) -> None:
    """Do what the headless Service does."""
    service = MANIFESTS["Service"]["metadata"]["name"]
    node.publish({f"{pod.name}.{service}": pod.container.host for pod in pods})


def test_the_pods_start_in_any_order_and_survive_a_lost_one(
    node: Node, image: Image, capfd: pytest.CaptureFixture[str]
) -> None:
    shop = Pod(node, image, "Deployment", "shop")
    stateful = MANIFESTS["StatefulSet"]
    names = [f"{stateful['metadata']['name']}-{n}" for n in range(stateful["spec"]["replicas"])]
    pods = {name: Pod(node, image, "StatefulSet", name) for name in names}

    # No name resolves yet: all live, and none is ready
    for pod in (shop, *pods.values()):
        assert pod.comes_to_pass("startup")
        assert pod.comes_to_pass("liveness")
        assert not pod.passes("readiness")
        pod.container.assert_confined()
    publish(node, *pods.values())
    for pod in pods.values():
        assert pod.comes_to_pass("readiness")
    assert not shop.passes("readiness")
    with client_of(*(pod.container for pod in pods.values())) as etcd:
        etcd.releases("shop").publish({"greeting": "ahoy"})
    assert shop.comes_to_pass("readiness")

    # A pod is killed, and comes back with its volume at another address
    with client_of(*(pod.container for pod in pods.values())) as etcd:
        etcd.put("colour", "blue")
        pods["etcd-0"].container.stop(signal.SIGKILL)
        etcd.put("colour", "green", retry="exactly_once")
    again = pods["etcd-0"] = Pod(node, image, "StatefulSet", "etcd-0")
    publish(node, again)
    assert again.comes_to_pass("readiness")
    with client_of(again.container) as etcd:
        assert etcd.get("colour", serializable=True).text == "green"
        with etcd.services("shop") as shops:
            assert shops.wait_for(len, timeout=WAIT_SECONDS)
            assert shops.pick().address == f"{shop.container.host}:8000"

    # Without its volume it is refused
    assert pods.pop("etcd-2").container.stop() == 0
    empty = Pod(node, image, "StatefulSet", "etcd-2", disk="empty")
    eventually(lambda: not empty.container.is_running(), WAIT_SECONDS)
    assert empty.container.stop() == 1
    assert "has already been bootstrapped" in capfd.readouterr().err

    # Without a quorum no liveness probe fails, and the program stays ready
    pods.pop("etcd-1").container.stop(signal.SIGKILL)
    assert not again.passes("readiness")
    assert again.comes_to_pass("liveness")
    again.container.stop(signal.SIGKILL)
    assert shop.comes_to_pass("liveness")
    assert shop.comes_to_pass("readiness")
