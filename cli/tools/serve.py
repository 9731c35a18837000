"""``pinwheel serve``: the bundled server."""

import click

lazy from ...server_stub.__main__ import main


@click.command(
    short_help="Run the bundled server, which accepts etcd's flags.",
    context_settings={"ignore_unknown_options": True, "help_option_names": []},
)
@click.argument("flags", nargs=-1, type=click.UNPROCESSED)
def serve(flags: tuple[str, ...]) -> int:
    """Run the bundled server. It accepts etcd's flags, which 'pinwheel serve --help' lists."""
    return main(flags)
