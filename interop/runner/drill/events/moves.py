"""The company moves to its standby and back, as standby.md and moving-in.md describe it."""
import datetime
import re
import time

from ...waiting import until
from .. import journal
from ..company import Company, Span
from ..company.region import Region
from .scene import Scene

ALL = ["--topics", ".*"]


def switch(scene: Scene) -> None:
    _switch(scene.company, scene.company.west)
    _fail_back(scene.company)


def failover(scene: Scene) -> None:
    """The standby loses its link to `east` a moment before all of `east` dies, so that records are really lost."""
    company = scene.company
    [standby] = company.west.machines
    for machine in company.east.machines:
        company.network.cut(standby.number, machine.number)
    time.sleep(scene.chance.uniform(0, 5))
    with company.outage("east is lost"):
        company.applications.kill()
        for machine in company.east.machines:
            machine.kill()
            company.network.mend(standby.number, machine.number)
        _stop_mirror(company)
        company.move_to(company.west)
        _repair_source(company)
        company.wait_until_orders_flow()
    for machine in company.east.machines:
        machine.start("node")
    _fail_back(company)


def _stop_mirror(company: Company) -> None:
    began = time.time()
    output = company.west.insist("cluster-mirrors", "--mirror", "east", "--stop", *ALL)
    named = re.search(r"What the source took after (\S+) may be missing", output)
    assert named and "unknown" not in output, f"the failover does not name its loss: {output}"
    company.losses.append(Span("the lag of a failover", datetime.datetime.fromisoformat(named[1]).timestamp(), began))


def _repair_source(company: Company) -> None:
    """database-changes.md, "When the slot or the binlog is gone": the slot has passed the changes that only `east` got."""
    west = company.west
    sold = company.shop.last_id("orders")

    def has_failed() -> bool:
        return any("slot" in task.get("trace", "") for task in west.connect("GET", "/connectors/sales/status")["tasks"] if task["state"] == "FAILED")

    until("the source goes on or fails", lambda: company.shop.last_id("shipped") > sold or has_failed(), company.findings, pause_s=2)
    if company.shop.last_id("shipped") <= sold:
        west.connect("PUT", "/connectors/sales/stop")
        west.connect("DELETE", "/connectors/sales/offsets")
        west.connect("PUT", "/connectors/sales/resume")


def _fail_back(company: Company) -> None:
    journal.announce("east copies west")
    company.create_mirror(company.west, company.east)
    _start_mirror(company.east, "west")
    _switch(company, company.east)
    _start_mirror(company.west, "east")


def _start_mirror(target: Region, name: str) -> None:
    """Removes records only if the product asks for it."""
    def has_started() -> bool:
        done = target.type("cluster-mirrors", "--mirror", name, "--start", *ALL)
        if "--recover" in done.stdout:
            target.type("cluster-mirrors", "--mirror", name, "--recover", *ALL)
            return False
        return done.returncode == 0

    until(f"{target.name} copies {name}", has_started, target.findings, pause_s=3)


def _switch(company: Company, target: Region) -> None:
    source = company.active
    migrate = ["migrate", "--from", source.address, "--from-config", company.mirror_file(source, target)]
    target.insist(*migrate)
    journal.announce(f"the company switches to {target.name}")
    company.stop_clients()
    target.insist(*migrate, "--switch", "--yes")
    company.move_to(target)
    company.wait_until_orders_flow()
