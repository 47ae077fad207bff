"""How Docker logs in to a cloud's container registry, for `image push` and for the exported `push-image.sh`."""

import re

from attrs import frozen


@frozen(kw_only=True)
class RegistryLogin:
    """A login that keeps the password off every command line."""

    command: str = ""
    """A command of the cloud's CLI, in which `{0}` is the first label of the registry's host name, and so on.
    Empty if Docker prompts for the credentials."""
    user: str = ""
    """The user whose password the command prints. Empty if the command stores Docker's credentials by itself."""
    hint: str = ""
    """What to enter if Docker prompts."""

    def arguments(self, host: str) -> list[str]:
        """The command's arguments, without the name of the executable."""
        return self.command.format(*host.split(".")).split()[1:]

    @property
    def script(self) -> str:
        """The shell command that logs in to the registry at `$host`."""
        if not self.command:
            return f'docker login "$host" # {self.hint}'
        command = re.sub(
            r"\{(\d)}", lambda label: f'"$(echo "$host" | cut -d . -f {int(label[1]) + 1})"', self.command
        )
        if not self.user:
            return command
        return f'{command} |\n        docker login --username {self.user} --password-stdin "$host"'
