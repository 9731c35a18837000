"""The command that installs a missing extra, for error messages."""


def install(extra: str) -> str:
    """Return the shell command that adds an extra, or several such as ``cli,server``."""
    # Double quotes work in POSIX shells, cmd.exe and PowerShell
    return f'pip install "./etcd-pinwheel[{extra}]" (use the path of your clone)'
