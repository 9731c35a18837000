"""The Java gRPC example, built with Debian's packages."""

import shutil
import subprocess
from pathlib import Path

import pytest

from .paths import ROOT

JARS = Path("/usr/share/java")
GRPC = ("api", "context", "core", "netty", "protobuf-lite", "stub")
NETTY = (
    "buffer",
    "codec",
    "codec-http",
    "codec-http2",
    "common",
    "handler",
    "resolver",
    "transport",
)
NEEDED = [
    JARS / f"{name}.jar"
    for name in (
        *(f"grpc-{part}" for part in GRPC),
        *(f"netty-{part}" for part in NETTY),
        "netty-transport-native-unix-common",
        "guava",
        "perfmark-api",
        "protobuf",
    )
]
PROTOS = ("authpb", "etcdserverpb", "membershippb", "mvccpb")
ANNOTATION = (
    "package javax.annotation; public @interface Generated { String value(); String comments(); }"
)
"""Source that the generated classes refer to, but that the JDK no longer includes."""


def built_over_grpc(source: Path, folder: Path) -> list[str]:
    """Build a program with the classes for etcd's services, and return its command."""
    plugin = shutil.which("grpc_java_plugin")
    if plugin is None or not all(jar.exists() for jar in NEEDED):
        libraries = "libgrpc-java, libperfmark-java, libprotobuf-java"
        pytest.skip(f"needs {libraries}, protobuf-compiler-grpc-java-plugin")
    made = folder / "made"
    annotation = made / "javax" / "annotation" / "Generated.java"
    annotation.parent.mkdir(parents=True)
    annotation.write_text(ANNOTATION)
    protos = [ROOT / "src" / "etcd_pinwheel" / "protos" / f"{name}.proto" for name in PROTOS]
    options = (
        f"--plugin=protoc-gen-grpc-java={plugin}",
        f"--java_out=lite:{made}",  # cuts the compile time to a third
        f"--grpc-java_out=lite:{made}",
    )
    subprocess.run(["protoc", f"-I{ROOT / 'src'}", *options, *protos], check=True)
    path = ":".join(map(str, NEEDED))
    classes = folder / "classes"
    options = ("-proc:none", "-J-XX:TieredStopAtLevel=1")  # skip the optimizing JIT
    subprocess.run(
        ["javac", *options, "-cp", path, "-d", classes, source, *made.rglob("*.java")],
        check=True,
    )
    quiet = "--sun-misc-unsafe-memory-access=allow"  # Java warns that Debian's Netty uses Unsafe
    return ["java", quiet, "-cp", f"{classes}:{path}", source.stem]
