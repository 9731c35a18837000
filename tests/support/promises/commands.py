"""The commands of ``pinwheel`` as tables: a row for each flag, and one for the arguments."""

from collections.abc import Iterator, Sequence

import click

from etcd_pinwheel.cli.flags import connection_flags
from etcd_pinwheel.cli.program import program

Table = dict[str, str]


def commands() -> dict[str, Table]:
    """Describe all commands; under ``pinwheel`` are the flags that each of them takes."""
    of_all = _table([*program.params, *connection_flags()])
    return {
        **dict(_within(program, click.Context(program, info_name="pinwheel"))),
        "pinwheel": of_all,
    }


def _within(command: click.Command, context: click.Context) -> Iterator[tuple[str, Table]]:
    yield context.command_path, _table(command.params)
    if isinstance(command, click.Group):
        for name in command.list_commands(context):
            each = command.get_command(context, name)
            assert each, name
            yield from _within(each, click.Context(each, parent=context, info_name=name))


def _table(parameters: Sequence[click.Parameter]) -> Table:
    """Write the arguments as those of a function, which has no names for them."""
    found = {}
    arguments = []
    for parameter in parameters:
        about = parameter.to_info_dict()
        if isinstance(parameter, click.Argument):
            name = f"_{len(arguments) + 1}"
            default = "" if about["required"] else " = None"
            arguments.append(f"*{name}" if about["nargs"] < 0 else name + default)
            continue
        kind = "switch" if about["is_flag"] else about["type"]["name"]
        several = ", several times" if about["multiple"] else ""
        variable = f", ${about['envvar']}" if about["envvar"] else ""
        for flag in (*parameter.opts, *parameter.secondary_opts):
            found[flag] = f"= {kind}{several}, {about['default']!r}{variable}"
    return {"arguments": f"({', '.join(arguments)}) -> None", **found}
