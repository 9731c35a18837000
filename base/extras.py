"""Build the command that installs a missing extra, for error messages.

The command repeats the way this copy was installed: the same source, installer and environment.
Installers record the source in ``direct_url.json`` (PEP 610).
"""

import os
import re
import sys
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from importlib.metadata import Distribution

NAME: Final = "etcd-pinwheel"


def install(extra: str) -> str:
    """Return the shell command that adds an extra, or several such as ``cli,server``."""
    # Imported here because they are slow to import and only error messages need them.
    import shlex
    from importlib.metadata import PackageNotFoundError, distribution

    try:
        installed = distribution(NAME)
    except PackageNotFoundError:  # vendored, frozen, or run from a source tree
        return f"pip install './{NAME}[{extra}]' (use the path of your clone)"
    words = [
        *_installer(installed),
        *(_source(installed, extra) or _requirements(installed, extra)),
    ]
    if os.name == "nt":  # double quotes work in both cmd.exe and PowerShell
        return " ".join(
            word if re.fullmatch(r"[\w.:\\-]+", word) else f'"{word}"' for word in words
        )
    return shlex.join(words)


def _installer(installed: Distribution) -> list[str]:
    from shutil import which

    if (installed.read_text("INSTALLER") or "").strip() == "uv":
        is_active = os.environ.get("VIRTUAL_ENV") == sys.prefix
        return ["uv", "pip", "install", *([] if is_active else ["--python", sys.executable])]
    pip = which("pip")
    is_own_pip = pip is not None and os.path.dirname(pip) == os.path.dirname(sys.executable)
    return ["pip", "install"] if is_own_pip else [sys.executable, "-m", "pip", "install"]


def _source(installed: Distribution, extra: str) -> list[str]:
    """Return the arguments that name the original source, or none if it is unknown or gone."""
    import json
    from urllib.parse import urlsplit
    from urllib.request import url2pathname

    origin: dict[str, Any] = json.loads(installed.read_text("direct_url.json") or "{}")
    if not (url := origin.get("url")):
        return []
    path = url2pathname(urlsplit(url).path) if url.startswith("file:") else None
    if path is not None and not os.path.exists(path):
        return []
    if vcs := origin.get("vcs_info"):
        url = re.sub("^file:///", "file://localhost/", url)  # pip 23.2 requires a host
        url = f"{vcs['vcs']}+{url}@{vcs['commit_id']}"
    if subdirectory := origin.get("subdirectory"):
        url = f"{url}#subdirectory={subdirectory}"
    if path is None or vcs or subdirectory:
        return [f"{NAME}[{extra}] @ {url}"]
    is_editable = origin.get("dir_info", {}).get("editable")
    return [*(["-e"] if is_editable else []), f"{path}[{extra}]"]


def _requirements(installed: Distribution, extra: str) -> list[str]:
    """Return the libraries that an extra requires, including those of the extras that it names.

    They are right for any source, whereas the package's name on an index may be someone else's.
    """
    found: list[str] = []
    for requirement in installed.requires or ():
        name, _, marker = (part.strip() for part in requirement.partition(";"))
        if re.search(rf"== ['\"]({extra.replace(',', '|')})['\"]", marker):
            included = re.fullmatch(rf"{NAME}\[(.+)]", name)
            found += _requirements(installed, included[1]) if included else [name]
    return list(dict.fromkeys(found))
