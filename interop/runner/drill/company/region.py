"""A secured cluster with its registry and its workers, and the operator's commands for it."""
import base64
import json
import pathlib
import re
import shutil
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from typing import Any

from ... import processes
from ...programs import ottla_binary
from ...servers import write_properties
from ...site import Site
from ...waiting import PATIENCE_S, until
from .. import journal
from .machine import CLIENT_PORT, Machine

USER = "shop"
PASSWORD = "shop-secret"


class Region(Site):
    def __init__(self, folder: pathlib.Path, machines: list[Machine], settings: dict[str, str]) -> None:
        super().__init__(",".join(f"{machine.host}:{CLIENT_PORT}" for machine in machines))
        self.name = folder.name
        self.folder = folder
        self.machines = machines
        self.settings = settings
        self.authority = folder / "ca.pem"
        self.admin = folder / "admin.properties"

    def create(self, binary: str) -> None:
        """Follows secure-cluster.md."""
        processes.output([binary, "secure", "--dir", self.folder, "--nodes", ",".join(machine.host for machine in self.machines)])
        for machine in self.machines:
            machine.install(self.folder / machine.host, binary, self.settings)
            machine.start("node")
        for machine in self.machines:
            machine.wait_until_serving()
        self.insist("configs", "--alter", "--user", USER, "--add-config", f"SCRAM-SHA-512=[password={PASSWORD}]")

    def secure(self, *words: str) -> str:
        return processes.output([ottla_binary(), "secure", "--dir", self.folder, *words])

    def join(self, machine: Machine) -> None:
        """Starts a new node, or the replacement of a lost one."""
        shutil.rmtree(self.folder / machine.host, ignore_errors=True)
        self.secure("--join", machine.host)
        machine.install(self.folder / machine.host, ottla_binary(), self.settings)
        machine.start("node")
        machine.wait_until_serving()

    def command(self, name: str, *words: str) -> list[str]:
        return super().command(name, "--command-config", str(self.admin), *words)

    def type(self, name: str, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a command of the operator, which may fail, and keeps it in the journal."""
        done = processes.run(self.command(name, *words), within_s=2 * PATIENCE_S, stderr=subprocess.STDOUT)
        journal.note(f"{self.name}$ ottla {name} {' '.join(words)}\n{done.stdout}exit code {done.returncode}")
        return done

    def insist(self, name: str, *words: str) -> str:
        """Repeats a command until it succeeds, because a second fault may be under way. Returns the output of all attempts."""
        deadline = time.monotonic() + PATIENCE_S
        output = ""
        while (done := self.type(name, *words)).returncode:
            assert time.monotonic() < deadline, f"{name} {' '.join(words)} keeps failing in {self.name}: {done.stdout[-3000:]}"
            output += done.stdout
            time.sleep(3)
        return output + done.stdout

    def findings(self) -> list[dict[str, Any]]:
        """Returns the findings that keep `ottla health` from being green."""
        done = self.attempt("health", "--json")
        return list(json.loads(done.stdout)["findings"]) if done.returncode else []

    @property
    def client(self) -> dict[str, Any]:
        return {"bootstrap.servers": self.address, "security.protocol": "SASL_SSL", "ssl.ca.location": str(self.authority),
                "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": USER, "sasl.password": PASSWORD}

    def write_client_file(self, file: pathlib.Path, settings: dict[str, str]) -> str:
        """Writes the administrator's settings with further ones, and returns the path."""
        own = dict(line.split("=", 1) for line in self.admin.read_text().splitlines() if not line.startswith("#"))
        write_properties(file, own | {"bootstrap.servers": self.address} | settings)
        return str(file)

    def registry_settings(self, prefix: str = "") -> dict[str, str]:
        settings = {"schema.registry.url": ",".join(f"https://{machine.host}:8081" for machine in self.machines),
                    "basic.auth.user.info": self._login(), "schema.registry.ssl.truststore.type": "PEM",
                    "schema.registry.ssl.truststore.location": str(self.authority)}
        return {prefix + name: value for name, value in settings.items()}

    def connect(self, method: str, path: str, body: object = None) -> Any:
        """Calls Connect's REST interface at one worker after the other until one succeeds, and returns the response."""
        context = ssl.create_default_context(cafile=self.authority)
        headers = {"Content-Type": "application/json", "Authorization": f"Basic {base64.b64encode(self._login().encode()).decode()}"}
        responses: list[str] = []

        def succeeds() -> bool:
            host = self.machines[len(responses) % len(self.machines)].host
            request = urllib.request.Request(f"https://{host}:8083{path}", json.dumps(body).encode() if body else None, headers, method=method)
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
            try:
                with opener.open(request, timeout=30) as response:
                    responses.append(response.read().decode())
            except OSError as error:
                responses.append(error.read().decode() if isinstance(error, urllib.error.HTTPError) else str(error))
                return False
            return True

        until(f"{method} {path} succeeds in {self.name}", succeeds, lambda: responses[-3:], pause_s=1)
        journal.note(f"{self.name}$ {method} {path}: {responses}")
        return json.loads(responses[-1] or "null")

    def _login(self) -> str:
        return "admin:" + str(re.findall('password="(.*)"', self.admin.read_text())[0])
