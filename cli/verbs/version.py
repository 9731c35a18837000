"""The ``version`` command."""

import click

from ...base import __version__
from ...server_stub.version import SERVER_VERSION
from ..flags import LocalVerb


@click.command(cls=LocalVerb)
@click.argument("words", nargs=-1, metavar="")
def version(words: tuple[str, ...]) -> None:
    """Show the version.

    Prints the etcdctl and API versions that this program is compatible with, then its own version.
    """
    show()


def show() -> None:
    """Print the output of ``version`` and ``--version``."""
    click.echo(f"etcdctl version: {SERVER_VERSION}")
    click.echo(f"API version: {SERVER_VERSION.rpartition('.')[0]}")
    click.echo(f"Program: etcd-pinwheel {__version__}")
