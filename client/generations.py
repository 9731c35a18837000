"""The former path of balancing.py."""

from .balancing import *  # noqa: F403
from .balancing import __all__ as __all__
