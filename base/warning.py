"""Warnings that name the application code that called the client."""

import os
import warnings
from typing import Final

_PACKAGE_DIRECTORY: Final = os.path.dirname(os.path.dirname(__file__)) + os.sep


def warn(text: str, category: type[Warning]) -> None:
    """Issue a warning for the first frame outside this package."""
    warnings.warn(text, category, skip_file_prefixes=(_PACKAGE_DIRECTORY,))
