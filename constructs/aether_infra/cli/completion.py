"""`aether-infra completion`: print a shell completion script."""

from typing import Final

import click
from click.shell_completion import get_completion_class

BASH: Final = r"""_aether_infra_completion() {
    local IFS=$'\n' response line
    COMPREPLY=()
    response=$(env COMP_WORDS="${COMP_WORDS[*]}" COMP_CWORD="$COMP_CWORD" _AETHER_INFRA_COMPLETE=bash_complete "$1")
    for line in $response; do
        case $line in
        plain,*) COMPREPLY+=("${line#plain,}") ;;
        dir,*) compopt +o default -o dirnames 2>/dev/null ;;
        esac
    done
    return 0
}
complete -o default -o nosort -F _aether_infra_completion aether-infra 2>/dev/null ||
    complete -o default -F _aether_infra_completion aether-infra"""
"""Click's own script needs bash 4.4 for `nosort` and 4.0 for `compopt`, but macOS has 3.2."""


@click.command("completion")
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
@click.pass_context
def command(context: click.Context, shell: str) -> None:
    r"""Print a shell completion script.

    \b
    eval "$(aether-infra completion bash)"    in ~/.bashrc
    eval "$(aether-infra completion zsh)"     in ~/.zshrc
    aether-infra completion fish > ~/.config/fish/completions/aether-infra.fish
    """
    if shell == "bash":
        click.echo(BASH)
        return
    complete = get_completion_class(shell)
    assert complete  # noqa: S101 - click supports both shells
    click.echo(complete(context.find_root().command, {}, "aether-infra", "_AETHER_INFRA_COMPLETE").source())
