"""An operator's mistakes."""
import datetime
import re
import signal
import time

from ... import processes
from ...waiting import until
from .. import journal
from ..company import Company, Span
from ..company.applications import JOB
from ..company.shop import ORDERS
from .scene import LENGTHS_S, Scene

# Each of these lines could be left over from another cluster's file.
OTHER_SETTINGS = [{"rsm.config.key.prefix": "elsewhere/"}, {"ottla.lake.namespace": "elsewhere"}, {"ottla.backup.retention.ms": "1000"},
                  {"ottla.backup.location": ""}, {"ottla.audit.enable": "false"}, {"min.insync.replicas": "1", "default.replication.factor": "1"},
                  {"rsm.config.storage.aws.secret.access.key": "wrong", "ottla.lake.s3.secret.access.key": "wrong"}]


def deleted_topic(scene: Scene) -> None:
    """backup.md, "A deleted topic". The source connector may create the topic anew before the operator stops it."""
    company = scene.company
    east = company.east
    store = ["--config", str(scene.machine.properties)]
    until("the backup has the topic", lambda: ORDERS in east.type("backup", "--list", *store).stdout, pause_s=3)
    deleted = datetime.datetime.now(datetime.UTC)
    east.insist("topics", "--delete", "--topic", ORDERS)
    with company.outage("the topic of the orders is deleted"):
        time.sleep(scene.chance.choice(LENGTHS_S[:2]))
        company.stop_clients()
        stopped = time.time()
        east.insist("topics", "--delete", "--if-exists", "--topic", ORDERS)
        until("the job's group has no members", lambda: "Empty" in east.insist("consumer-groups", "--describe", "--state", "--group", JOB), pause_s=3)
        output = east.insist("restore", *store, "--topic", ORDERS, "--until", deleted.isoformat(timespec="milliseconds"))
    point = datetime.datetime.fromisoformat(re.findall(r"committed after (\S+) may be missing", output)[-1])
    company.losses.append(Span("the time after the restored point", point.timestamp(), stopped))
    company.queue_copies.append(time.time())
    _renew_copies(company)
    company.move_to(east)


def _renew_copies(company: Company) -> None:
    """A restored topic counts as a new one, so it needs a new table and a new copy on the standby."""
    table = f"orders_{len(company.losses)}"
    company.orders_tables.append(table)
    company.east.insist("configs", "--alter", "--topic", ORDERS, "--add-config", f"ottla.lake.enable=true,ottla.lake.table=kafka.{table}")
    company.west.insist("topics", "--delete", "--topic", ORDERS)


def old_copy(scene: Scene) -> None:
    """One node goes back to a snapshot of its disk, although backup.md forbids that."""
    machine = scene.machine
    snapshot = machine.folder / "snapshot"
    machine.send(signal.SIGSTOP)
    processes.output(["cp", "--archive", machine.data, snapshot])
    machine.send(signal.SIGCONT)
    time.sleep(scene.chance.choice(LENGTHS_S[1:]))
    journal.announce(f"{machine} starts from an old copy")
    programs = machine.kill()
    machine.replace_data(snapshot)
    machine.start(*programs)
    machine.wait_until_serving()


def other_settings(scene: Scene) -> None:
    """One node runs with a wrong line for a while, and leads its partitions."""
    machine = scene.machine
    right = machine.properties.read_text()
    wrong = scene.chance.choice(OTHER_SETTINGS)
    journal.announce(f"{machine} gets {wrong}")
    machine.add_settings(wrong)
    machine.restart_node()
    scene.company.east.insist("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    time.sleep(LENGTHS_S[-1])
    machine.properties.write_text(right)
    machine.restart_node()
