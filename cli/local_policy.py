"""Import support for a custom balancing policy in the working directory."""

from __future__ import annotations

import sys
from pathlib import Path


def allow_local_import(balancer: object) -> None:
    """Append the working directory to ``sys.path`` if the policy is named as ``module:attribute``.

    Unlike ``python -m``, a console script does not have the working directory on its path. It goes
    last, so it cannot shadow an installed module.
    """
    if isinstance(balancer, str) and ":" in balancer and str(Path.cwd()) not in sys.path:
        sys.path.append(str(Path.cwd()))
