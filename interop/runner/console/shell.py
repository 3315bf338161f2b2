"""The shell commands that pages show, run as a person would run them."""
import os
import shlex

from .. import processes
from ..programs import ottla_binary
from .visitor import Visitor


def shown(me: Visitor) -> str:
    """Returns the first command of the page, which is that of the last action if there was one."""
    return str(me.page.locator(".shell pre").first.text_content())


def run(command: str) -> str:
    """Runs a command line in which `ottla` is the program under test, and returns its output."""
    script = f'ottla() {{ {shlex.quote(str(ottla_binary()))} "$@"; }}\n{command}'
    done = processes.run(["sh", "-c", script], env=os.environ | {"no_proxy": "*"})
    # As Kafka's do, the tools of groups end with 0 after an error, and call it an error that a group is empty.
    has_error = any("Error" in line and "has no active members" not in line for line in done.stdout.splitlines())
    assert done.returncode == 0 and not has_error, f"{command}: {done.returncode} {done.stdout} {done.stderr}"
    return done.stdout


def tool(address: str, name: str, arguments: str) -> str:
    return run(f"ottla {name} --bootstrap-server {address} {arguments}")


def confirm(me: Visitor, name: str, button: str) -> None:
    """Types the name that a dangerous action demands, and presses its button."""
    me.fill("Type ", name)
    me.press(button)
