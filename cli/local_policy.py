"""Import support for a custom balancing policy or settings model in the working directory."""

import sys
from pathlib import Path


def allow_local_import(name: object) -> None:
    """Append the working directory to ``sys.path`` if ``name`` has the form ``module:attribute``.

    Unlike ``python -m``, a console script does not have the working directory on its path. It goes
    last, so it cannot shadow an installed module.
    """
    if isinstance(name, str) and ":" in name and str(Path.cwd()) not in sys.path:
        sys.path.append(str(Path.cwd()))
