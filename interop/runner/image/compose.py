"""Runs the compose files of interop/image/compose, which follow common public ones and differ in the image's name.

`x-client` in a file has the settings of a client on the host, and `x-refused` changes to them that must not get in.
`x-topics` has the partitions of topics that exist in the end. `${NAME:-port}` on the host's side becomes a free port.
The indented lines of a file's comments are commands that prepare it.
"""
import functools
import pathlib
import re
import shlex
import shutil
from collections.abc import Callable, Iterator
from typing import Any

from .. import cache, processes
from ..waiting import until
from . import clients
from .archive import Image
from .engine import Container, Engine, Spec, engine

FILES = cache.INTEROP / "image" / "compose"
PUBLISHED = r"\$\{(\w+):-\d+\}"


def yaml() -> Any:
    return cache.python_module("yaml", "pyyaml==6.0.5")


def checks() -> Iterator[tuple[str, Callable[[Image, pathlib.Path], None]]]:
    for file in sorted(FILES.glob("*.yaml")):
        yield f"compose: {file.stem}", functools.partial(_up, file.read_text())
    example = (cache.INTEROP.parent / "docs" / "deploy/containers.md").read_text().split("```yaml\n")[1].split("```")[0]
    example = example.replace('"9092:', '"${PORT:-9092}:').replace("//localhost:9092", "//localhost:${PORT:-9092}")
    yield "compose: the example of docs/deploy/containers.md", functools.partial(_up, f"x-topics: {{orders: 3}}\n{example}")


def _up(text: str, image: Image, folder: pathlib.Path) -> None:
    project = folder / "project"
    services = yaml().safe_load(text)["services"]
    shutil.copytree(FILES, project)
    processes.output(["sh", "-ec", "\n".join(re.findall("^#   (.*)", text, re.MULTILINE))], cwd=project)
    with engine(image, folder, list(services)) as docker:
        docker.volumes.give_to_host_user(project)
        ports = _publish(docker, services)
        text = re.sub(PUBLISHED, lambda match: str(ports[match[1]]), text).replace("$$", "$")
        compose = yaml().safe_load(text.replace("./secrets", str(project / "secrets")))
        _start(docker, compose["services"], project)
        _use(compose, next(iter(ports.values())), len(ports))
        for container in docker.containers:
            assert "unknown setting" not in container.errors(), container.errors()


def _publish(docker: Engine, services: dict[str, Any]) -> dict[str, int]:
    ports = {}
    for name, service in services.items():
        # A mapping with a variable on both sides has the same port inside.
        for variable, inner in re.findall(PUBLISHED + r":(\d*)", " ".join(service.get("ports", []))):
            ports[variable] = docker.network.publish(name, int(inner or 0))
    return ports


def _start(docker: Engine, services: dict[str, Any], project: pathlib.Path) -> None:
    """Starts the services in the order of the file. Those with a command and no health check are jobs, and have to succeed."""
    containers: dict[str, Container] = {}
    for name, service in services.items():
        for other, dependency in service.get("depends_on", {}).items():
            if dependency["condition"] == "service_healthy":
                containers[other].until_healthy(services[other].get("healthcheck"))
        containers[name] = docker.run(_spec(name, service, project))
    for name, container in containers.items():
        if "healthcheck" in services[name] or "command" not in services[name]:
            container.until_healthy(services[name].get("healthcheck"))
        else:
            assert container.wait() == 0, container.output() + container.errors()


def _spec(name: str, service: dict[str, Any], project: pathlib.Path) -> Spec:
    def words(key: str) -> list[str]:
        return shlex.split(value) if isinstance(value := service.get(key, []), str) else value

    given = service.get("environment", {})
    pairs = given.items() if isinstance(given, dict) else (pair.split("=", 1) for pair in given)
    spec = Spec(name, {key: str(value) for key, value in pairs}, words("entrypoint") + words("command") or None)
    if "user" in service:
        user, _, group = service["user"].partition(":")
        spec.user = (int(user), int(group or 0))
    spec.read_only = {"/"} if service.get("read_only") else set()
    for volume in service.get("volumes", []):
        source, path, *options = volume.split(":")
        if "/" in source:
            spec.mounts[path] = project / source
        else:
            spec.volumes[path] = source
        spec.read_only |= {path} if options == ["ro"] else set()
    return spec


def _use(compose: dict[str, Any], port: int, brokers: int) -> None:
    def shape() -> tuple[int, dict[str, int]]:
        found = clients.metadata(port, settings)
        return len(found.brokers), {name: len(found.topics[name].partitions) for name in topics if name in found.topics}

    settings, topics = compose.get("x-client", {}), compose.get("x-topics", {})
    until(f"{brokers} brokers and the topics {topics}", lambda: shape() == (brokers, topics), lambda: str(shape()))
    clients.round_trip(port, settings)
    for changes in compose.get("x-refused", []):
        changed = {name: value for name, value in (settings | changes).items() if value is not None}
        assert clients.is_refused(port, changed), f"a client with {changes} is served"
