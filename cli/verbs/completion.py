"""The ``completion`` command."""

import click
from click.shell_completion import get_completion_class

from ..exits import Failure
from ..flags import LocalVerb

SHELLS = ("bash", "zsh", "fish", "powershell")


@click.command(cls=LocalVerb)
@click.argument("shell", type=click.Choice(SHELLS))
def completion(shell: str) -> None:
    """Print a shell completion script.

    \b
    Examples:
      source <(pinwheel completion bash)    # in ~/.bashrc
      source <(pinwheel completion zsh)     # in ~/.zshrc
      pinwheel completion fish > ~/.config/fish/completions/pinwheel.fish
      pinwheel completion powershell >> $PROFILE
    """
    root = click.get_current_context().find_root()
    name = root.info_name or ""
    completer = get_completion_class(shell)
    if completer is None:
        raise Failure(f"{shell} completion requires click 8.5: pip install --upgrade click")
    click.echo(completer(root.command, {}, name, f"_{name.upper()}_COMPLETE").source())
