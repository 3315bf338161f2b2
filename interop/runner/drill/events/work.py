"""An operator's planned work on the cluster."""
import contextlib
import functools
import re
import shutil
import ssl

from ...programs import ottla_binary
from ...waiting import until
from ..company.machine import CLIENT_PORT, Machine
from .scene import Scene

EARLIER_RELEASE = "5baefa6"


def upgrade(scene: Scene) -> None:
    """upgrading.md. The same restarts turn the backup and the audit on."""
    east = scene.company.east
    east.settings |= scene.company.new_settings()
    for machine in east.machines:
        east.insist("safe-to-stop", str(machine.number), "--wait-seconds", "120")
        machine.stop("worker", "node")
        machine.binary = ottla_binary()
        machine.add_settings(scene.company.new_settings())
        machine.start("node", "worker")
        machine.wait_until_serving()
    east.insist("leader-election", "--election-type", "preferred", "--all-topic-partitions")


def new_certificates(scene: Scene) -> None:
    """secure-cluster.md, "Renew the certificates"."""
    east = scene.company.east
    east.secure("--renew")
    for machine in east.machines:
        shutil.copyfile(east.folder / machine.host / "node.pem", machine.folder / "node.pem")
    for machine in east.machines:
        for port in (CLIENT_PORT, 8081, 8083):
            until(f"{machine} shows its new certificate on port {port}", functools.partial(_shows_certificate, machine, port), pause_s=1)


def _shows_certificate(machine: Machine, port: int) -> bool:
    with contextlib.suppress(OSError):
        return ssl.get_server_certificate((machine.host, port), timeout=5).strip() in (machine.folder / "node.pem").read_text()
    return False


def add_and_drain(scene: Scene) -> None:
    """cluster.md, "Add a broker" and "Remove a broker"."""
    east = scene.company.east
    spare = scene.company.spare
    east.join(spare)
    [node] = re.findall(r"^node\.id=(\d+)", spare.properties.read_text(), re.MULTILINE)
    east.insist("balance", "--execute")
    scene.company.wait_until_orders_flow()
    east.insist("drain", node)
    spare.stop("node")
    east.insist("cluster", "unregister", "--id", node)
