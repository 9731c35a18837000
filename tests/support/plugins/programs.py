"""Prebuilt programs and packages that tests in several folders use."""

from tests.support.go_programs import built
from tests.support.node_packages import with_packages
from tests.support.wheels import build_wheel

from .builds import prebuilt


@prebuilt
def go_reader(directory):
    """A program that reads services and takes locks with etcd's Go client."""
    return built("reader", directory)


@prebuilt
def node_etcd3(directory):
    """A ``NODE_PATH`` with the etcd3 package."""
    return with_packages(directory, "etcd3@1.1.2")


@prebuilt
def wheel_file(directory):
    """The wheel of the working tree."""
    return build_wheel(directory)
