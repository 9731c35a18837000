"""Requirements for the Kubernetes manifests in the manual."""

import pytest
import yaml

from tests.support.frameworks.pages import Page


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_the_pod_has_a_startup_probe(kind):
    texts = Page("kubernetes").files.values()
    (manifest,) = [
        each for text in texts for each in yaml.safe_load_all(text) if each["kind"] == kind
    ]
    (container,) = manifest["spec"]["template"]["spec"]["containers"]
    assert "startupProbe" in container
