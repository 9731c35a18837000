"""Tells PyInstaller what a program with this package needs. It finds the hooks by itself."""


def hook_dirs() -> list[str]:
    """Return where the hooks are: the entry point ``hook-dirs`` of the group ``pyinstaller40``."""
    return list(__path__)
