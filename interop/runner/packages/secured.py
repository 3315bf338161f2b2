"""A secured cluster on machines with systemd and sshd. A workstation types the commands of docs/deploy/secure-cluster.md."""
import contextlib
import pathlib

from .. import processes
from ..network import Network
from ..tally import Tally
from ..waiting import until
from .files import Packages, commands
from .machine import Machine
from .single import expect

PAGE = "deploy/secure-cluster.md"
NAMES = ["kafka1", "kafka2", "kafka3", "kafka4", "desk"]
ADMIN = "--command-config ottla-secure/admin.properties"


class Fleet:
    """The machines, which know each other's names, and let the workstation's key in."""

    def __init__(self, system: pathlib.Path, folder: pathlib.Path, network: Network) -> None:
        self.system, self.folder, self.network = system, folder, network
        self.power = {name: contextlib.ExitStack() for name in NAMES}
        self.machines: dict[str, Machine] = {}
        folder.mkdir(parents=True)
        processes.output(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / "id_ed25519")])

    def unbox(self, name: str) -> Machine:
        """Starts an empty machine, in place of the one that had this name."""
        self.power[name].close()
        processes.output(["rm", "-rf", str(self.folder / name)])
        machine = Machine(self.system, self.folder / name)
        with (machine.root / "etc/hosts").open("a") as hosts:
            hosts.writelines(f"{Network.address(number)} {other}\n" for number, other in enumerate(NAMES, 1))
        keys = machine.root / "root/.ssh"
        keys.mkdir(mode=0o700, exist_ok=True)
        processes.output(["cp", "-p", str(self.folder / "id_ed25519"), str(keys)])
        (keys / "authorized_keys").write_text((self.folder / "id_ed25519.pub").read_text())
        (keys / "config").write_text("StrictHostKeyChecking accept-new\nBatchMode yes\n")
        self.machines[name] = self.power[name].enter_context(machine.switched_on(self.network.space(NAMES.index(name) + 1)))
        return machine

    def desk(self, line: str) -> str:
        """Runs a line on the workstation."""
        return self.machines["desk"].run(line)

    def tool(self, words: str, at: str = "kafka1") -> str:
        """Runs a tool as the administrator."""
        name, _, rest = words.partition(" ")
        return self.desk(f"ottla {name} --bootstrap-server {at}:9092 {ADMIN} {rest}")

    def type(self, heading: str) -> None:
        """Types the commands below a heading."""
        for line in commands(PAGE, heading):
            self.desk(line)

    def until_whole(self, brokers: int) -> None:
        """Waits until all brokers serve, and all replicas are in sync."""
        until(f"{brokers} brokers serve", lambda: self.tool("broker-api-versions").count("(id:") == brokers)
        until("all replicas are in sync", lambda: not self.tool("topics --describe --under-replicated-partitions"))

    def read(self, at: str) -> str:
        """The first record."""
        return self.tool("console-consumer --topic hello --partition 0 --offset earliest --max-messages 1", at)

    def serial(self, name: str) -> str:
        """The serial number of the certificate that a node shows, which OpenSSL has checked."""
        return self.desk(f"openssl s_client -connect {name}:9092 -CAfile ottla-secure/ca.pem -verify_hostname {name} "
                         "-verify_return_error 2>/dev/null | openssl x509 -noout -serial")


def run(packages: Packages, system: pathlib.Path, folder: pathlib.Path, tally: Tally) -> bool:
    """Tells the stories in order, on one cluster."""
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(contextlib.closing(Network(range(1, len(NAMES) + 1))))
        fleet = Fleet(system, folder, network)
        for name in NAMES:
            stack.enter_context(fleet.power[name])
            fleet.unbox(name)
        fleet.desk(f"dpkg --install {fleet.machines['desk'].receive(packages.one('.deb'))}")
        stories = [_founded, _closed, _user_has_only_its_rights, _joined, _renewed, _stop_waits, _replaced, _own_authority]
        return all(tally.check(story.__doc__, lambda story=story: story(fleet)) for story in stories)


def _founded(fleet: Fleet) -> None:
    """six commands lead from three empty machines to a record with three replicas"""
    expect("the commands", len(commands(PAGE, "Three machines")), 6)
    fleet.type("Three machines")
    fleet.until_whole(3)
    expect("the record at each node", [fleet.read(name) for name in NAMES[:3]], ["hello\n"] * 3)
    expect("a second copy", fleet.machines["desk"].tried(commands(PAGE, "Three machines")[2]).returncode, 1)
    until("the node may stop", lambda: fleet.machines["kafka1"].tried(
        "cd /var/lib/ottla && ottla safe-to-stop --server-config /etc/kafka/server.properties").returncode == 0)
    expect("the replicas", "ReplicationFactor: 3" in fleet.tool("topics --describe --topic hello"), True)


def _closed(fleet: Fleet) -> None:
    """no port of any node serves a client without TLS, without a login, or with a wrong password"""
    admin = "ottla-secure/admin.properties"
    fleet.desk(f"echo >plain; sed 's/SASL_SSL/SSL/' {admin} >anonymous; sed 's/password=\"/&x/' {admin} >wrong; "
              f"sed 's/SASL_SSL/SASL_PLAINTEXT/' {admin} >clear; cp {admin} uncertified")
    tries = [(9092, file) for file in ("plain", "anonymous", "wrong", "clear")]
    tries += [(port, file) for port in (9093, 9094) for file in ("plain", "anonymous", "uncertified")]
    fleet.desk("for file in plain anonymous wrong clear uncertified; do echo default.api.timeout.ms=1000 >>$file; done")
    for name in NAMES[:3]:
        for port, file in tries:
            option = "--bootstrap-controller" if port == 9093 else "--bootstrap-server"
            done = fleet.machines["desk"].tried(f"ottla features {option} {name}:{port} --command-config {file} describe")
            expect(f"{name}:{port} with the settings {file}", (done.returncode, done.stdout), (1, ""))
        expect("with the login", "metadata.version" in fleet.tool("features describe", name), True)


def _user_has_only_its_rights(fleet: Fleet) -> None:
    """a new user has the rights that the administrator gives, and no others"""
    fleet.type("Users")
    fleet.desk("sed 's/username=.*/username=\"shop\" password=\"shop-secret\";/' ottla-secure/admin.properties >shop")
    write = "echo one | ottla console-producer --bootstrap-server kafka2:9092 --command-config shop --topic"
    until("the user may write", lambda: fleet.machines["desk"].tried(f"{write} orders").returncode == 0)
    expect("writing another topic", fleet.machines["desk"].tried(f"{write} hello").returncode, 1)


def _joined(fleet: Fleet) -> None:
    """a fourth machine joins and takes its share of the replicas"""
    fleet.tool("topics --create --topic wide --partitions 8")
    fleet.type("A fourth machine")
    fleet.until_whole(4)
    expect("the record at the new node", fleet.read("kafka4"), "hello\n")
    lists = [line.split("Replicas: ")[1].split()[0] for line in fleet.tool("topics --describe").splitlines() if "\tReplicas: " in line]
    expect("broker 4 has replicas", any("4" in replicas for replicas in lists), True)


def _renewed(fleet: Fleet) -> None:
    """running nodes take renewed certificates"""
    pids = "for m in kafka1 kafka2 kafka3 kafka4; do ssh $m systemctl show -p MainPID ottla; done"
    former, processes = {name: fleet.serial(name) for name in NAMES[:4]}, fleet.desk(pids)
    fleet.type("Renew the certificates")
    until("all nodes show new certificates", lambda: all(fleet.serial(name) != serial for name, serial in former.items()))
    expect("the processes", fleet.desk(pids), processes)
    expect("the record", fleet.read("kafka3"), "hello\n")


def _stop_waits(fleet: Fleet) -> None:
    """a planned stop waits while another controller is down, and goes on when that one is back"""
    second, third = fleet.machines["kafka2"], fleet.machines["kafka3"]
    second.run("systemctl stop ottla")
    until("the cluster misses kafka2", lambda: "__cluster_metadata" in fleet.machines["desk"].tried(
        f"ottla safe-to-stop 3 --bootstrap-server kafka1:9092 {ADMIN}").stdout)
    third.run("systemctl stop --no-block ottla")
    until("the stop waits", lambda: "waiting for up to" in third.run("journalctl -u ottla"))
    fleet.desk(f"echo meanwhile | ottla console-producer --bootstrap-server kafka3:9092 {ADMIN} --topic hello")
    second.run("systemctl start ottla")
    until("kafka3 has stopped", lambda: third.tried("systemctl is-active ottla").stdout == "inactive\n")
    expect("the verdict", "broker 3 may be stopped" in third.run("journalctl -u ottla"), True)
    third.run("systemctl start ottla")
    fleet.until_whole(4)


def _replaced(fleet: Fleet) -> None:
    """the replacement of a lost controller gets its replicas and its vote"""
    def voters() -> str:
        return fleet.tool("metadata-quorum describe --status").split("CurrentVoters:")[1].splitlines()[0]

    former = voters()
    fleet.unbox("kafka2")
    fleet.type("Replace a lost machine")
    until("the new machine votes", lambda: (now := voters()) != former and now.count("directoryId") == 3)
    fleet.until_whole(4)
    expect("the record at the new node", fleet.read("kafka2"), "hello\n")


def _own_authority(fleet: Fleet) -> None:
    """the running cluster moves to certificates of another authority, made by OpenSSL"""
    fleet.desk("mkdir own; cd own; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -keyout ca.key -out ca.pem 2>&1; "
              "cat ca.pem >>../ottla-secure/ca.pem; for m in kafka1 kafka2 kafka3 kafka4; do "
              "ssh $m 'cat >>/var/lib/ottla/ca.pem' <ca.pem; done")
    for name in NAMES[:4]:
        former = fleet.serial(name)
        fleet.desk("; ".join(["cd own", *commands(PAGE, "An authority of your own")]).replace("kafka1", name))
        fleet.desk(f"ssh {name} 'cat >/var/lib/ottla/node.pem' <own/node.pem")
        until(f"{name} shows the new certificate", lambda: fleet.serial(name) != former)  # noqa: B023
    fleet.machines["kafka1"].run("systemctl restart ottla")
    fleet.until_whole(4)
    expect("the record", fleet.read("kafka1"), "hello\n")
