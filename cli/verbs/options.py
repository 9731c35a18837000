"""The ``options`` command."""

import click

from ..flags import LocalVerb, write_connection_flags


@click.command(cls=LocalVerb)
@click.argument("words", nargs=-1, metavar="")
def options(words: tuple[str, ...]) -> None:
    """List the global options."""
    context = click.get_current_context().find_root()
    formatter = context.make_formatter()
    write_connection_flags(context, formatter)
    click.echo(formatter.getvalue().strip())
