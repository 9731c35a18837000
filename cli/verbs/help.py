"""The ``help`` command."""

import click

from ..flags import LocalVerb


@click.command("help", cls=LocalVerb)
@click.argument("words", metavar="[COMMAND ...]", nargs=-1)
def help_(words: tuple[str, ...]) -> None:
    """Show the help for a command.

    \b
    Example:
      pinwheel help member add
    """
    context = click.get_current_context().find_root()
    for word in words:
        group = context.command
        if not isinstance(group, click.Group):
            raise click.UsageError(f"{context.command_path} has no subcommand {word!r}")
        name, found, _ = group.resolve_command(context, [word])
        assert found is not None
        context = click.Context(found, info_name=name, parent=context)
    click.echo(context.get_help())
