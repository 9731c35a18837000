"""Messages on standard error. All of them are escaped, because they may quote untrusted text.

Commands use these functions instead of ``click.echo(..., err=True)``.
"""

import os

import click

from ...base.text.escaping import escape_line, escape_message


def notice(text: str = "") -> None:
    """Write exactly one line."""
    click.echo(escape_line(text), err=True)


def warning(text: str) -> None:
    """Write a ``Warning:`` message. Any further lines are indented."""
    _write_labeled("Warning:", "yellow", text)


def error(text: str) -> None:
    """Write an ``Error:`` message. Any further lines are indented."""
    _write_labeled("Error:", "red", text)


def _write_labeled(label: str, color: str, text: str) -> None:
    if not os.environ.get("NO_COLOR"):
        label = click.style(label, fg=color)
    click.echo(f"{label} {escape_message(text)}", err=True)
