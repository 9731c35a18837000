"""A plugin that imports the application in the hook where pytest-django loads the settings."""

import pytest


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests():
    import shop  # noqa: F401
