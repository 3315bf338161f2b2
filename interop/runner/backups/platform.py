"""A cluster whose first node has a schema registry, a Connect worker and the console."""
import json
import pathlib
import urllib.parse
import urllib.request
from typing import Any

from ..mirrors.sites import MirrorSite
from ..servers import free_ports
from ..waiting import PATIENCE_S, until


class Platform(MirrorSite):
    """The worker starts at its first request, as in a quick start."""

    def __init__(self, folder: pathlib.Path, nodes: int, settings: dict[str, str]) -> None:
        super().__init__(folder, ["ottla"] * nodes, {"share.coordinator.state.topic.num.partitions": "2"} | settings)
        self.registry, self.worker, self.console = (f"http://127.0.0.1:{port}" for port in free_ports(3))
        self.nodes[0].add_settings({"ottla.quick.start": "local", "schema.registry.listeners": self.registry, "ottla.connect.listeners": self.worker,
                                    "ottla.console.listeners": self.console, "ottla.rest.listeners": "", "ottla.connect.plugin.path": "connect-file",
                                    "ottla.lake.listeners": ""})

    def register(self, name: str) -> int:
        """Registers an Avro record of one number for the topic of that name, and returns its id."""
        schema = json.dumps({"type": "record", "name": name, "fields": [{"name": "n", "type": "long"}]})
        return int(call("POST", f"{self.registry}/subjects/{name}-value/versions", {"schema": schema})["id"])

    def schema_name(self, number: int) -> str:
        """Returns the name of the record that an id stands for."""
        return str(json.loads(call("GET", f"{self.registry}/schemas/ids/{number}")["schema"])["name"])

    def page(self, path: str, form: dict[str, str] | None = None) -> str:
        """Returns a page of the console, after sending a form if one is given."""
        body = urllib.parse.urlencode(form).encode() if form else None
        with urllib.request.urlopen(urllib.request.Request(self.console + path, body, {"Origin": self.console}), timeout=PATIENCE_S) as response:
            return str(response.read().decode())


def call(method: str, url: str, body: object = None) -> Any:
    """Returns the JSON of a response. A server that starts or elects its leader is waited for."""
    request = urllib.request.Request(url, json.dumps(body).encode() if body else None, {"Content-Type": "application/json"}, method=method)
    outcomes: list[Any] = []

    def is_served() -> bool:
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
                outcomes.append(json.loads(response.read() or "null"))
        except OSError as error:
            outcomes.append(error)
        return not isinstance(outcomes[-1], OSError)

    until(f"{url} is served", is_served, lambda: outcomes[-1], pause_s=0.2)
    return outcomes[-1]
