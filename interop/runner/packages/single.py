"""One machine: each kind of package is installed, serves a record, is upgraded and removed."""
import configparser
import pathlib
import socket

from .. import processes
from ..processes import Process
from ..waiting import until
from .files import Packages, commands
from .machine import PATIENCE_S, Machine

READ = "ottla console-consumer --topic hello --from-beginning --timeout-ms 120000 --max-messages"
DATA = "var/lib/ottla/data"


class Unit:
    """Does with the installed unit what systemd does, on a machine without systemd."""

    def __init__(self, machine: Machine) -> None:
        unit = configparser.ConfigParser(interpolation=None)
        unit.read(machine.root / "usr/lib/systemd/system/ottla.service")
        self.machine, self.service = machine, unit["Service"]
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        path = machine.root / "run/notify"
        path.unlink(missing_ok=True)
        self.socket.bind(f"/proc/{machine.pid}/root/run/notify")
        path.chmod(0o666)
        self.socket.settimeout(PATIENCE_S)
        line = f"echo $$ >/run/main.pid; export NOTIFY_SOCKET=/run/notify; {self._as_user('ExecStart')} 2>>/root/log"
        self.process = Process(machine.command(line))
        expect("the first message to systemd", self.socket.recv(64), b"READY=1")

    def stop(self) -> None:
        """Stops the service, and checks that the stop is clean."""
        # READY=1 may come while logs are being opened, and a stop in that time is not clean.
        ready = (r"exec 3<>/dev/tcp/127.0.0.1/9404; printf 'GET /ready HTTP/1.1\r\nHost: node\r\n\r\n' >&3; "
                 "read -r _ status _ <&3; test $status = 200")
        until("all logs are open", lambda: self.machine.tried(ready).returncode == 0)
        asked = self.machine.tried(self._as_user("ExecStop"))
        expect("safe-to-stop names the only replica", "hello-0 would have no leader" in asked.stdout, True)
        self.machine.run("kill -TERM $(cat /run/main.pid)")
        expect("the message before the end", self.socket.recv(64), b"STOPPING=1")
        expect("the exit code", self.process.wait(), 0)
        expect("the mark of a clean stop", (self.machine.root / DATA / ".kafka_cleanshutdown").exists(), True)
        self.socket.close()

    def _as_user(self, key: str) -> str:
        service = self.service
        return (f"cd {service['WorkingDirectory']}; exec setpriv --reuid {service['User']} --regid {service['Group']} "
                f"--clear-groups --no-new-privs {service[key].removeprefix('-')}")


def expect(what: str, found: object, wanted: object) -> None:
    """Raises unless two values are equal."""
    if found != wanted:
        raise AssertionError(f"{what}: {found!r}, not {wanted!r}")


def deb(packages: Packages, machine: Machine) -> None:
    """The earlier release takes a record. It is still there after an upgrade, and its files after a purge."""
    machine.run(f"dpkg --install {machine.receive(packages.earlier_deb())}")
    _first_record(machine)
    machine.run("echo num.partitions=7 >>/etc/kafka/server.properties")
    machine.run(f"dpkg --force-confold --install {machine.receive(packages.one('.deb'))}")
    expect("the operator's setting", machine.run("tail -n 1 /etc/kafka/server.properties"), "num.partitions=7\n")
    unit = Unit(machine)
    machine.run("echo second | /usr/lib/ottla/bin/kafka-console-producer.sh --bootstrap-server localhost:9092 --topic hello")
    expect("the records", machine.run(f"{READ} 2"), "first\nsecond\n")
    unit.stop()
    machine.run("dpkg --purge ottla")
    _only_data_is_left(machine)


def rpm(packages: Packages, machine: Machine) -> None:
    """The same for the rpm, which this machine's rpm installs into the other."""
    command = ["rpm", "--root", str(machine.root), "--nodeps"]
    processes.output([*command, "--install", str(packages.one(".rpm"))])
    _first_record(machine)
    processes.output([*command, "--erase", "ottla"])
    _only_data_is_left(machine)


def tarball(packages: Packages, machine: Machine) -> None:
    """The commands of the page, and the completions."""
    machine.receive(packages.one(".tar.gz"))
    *before, start = commands("start/install.md", "Archive")
    machine.run("; ".join([*before, f"{start} >/root/log 2>&1 &"]))
    tools = "PATH=$(echo ~/ottla-*/bin):$PATH"
    machine.run(f"{tools}; echo first | kafka-console-producer --bootstrap-server localhost:9092 --topic hello")
    expect("the record", machine.run(f"{tools}; {READ} 1"), "first\n")
    completed = machine.run("set +e; . ottla-*/share/bash-completion/completions/ottla; COMP_WORDS=(ottla safe-t) COMP_CWORD=1; "
                            "_ottla ottla safe-t ottla; echo $COMPREPLY")
    expect("the completion", completed, "safe-to-stop\n")


def without_libraries(packages: Packages, folder: pathlib.Path) -> None:
    """The static program serves by a host name in a root without any library, whatever plugins nsswitch.conf names."""
    (folder / "etc").mkdir(parents=True)
    processes.output(["tar", "-xf", str(packages.one(".tar.gz")), "-C", str(folder), "--strip-components=1"])
    (folder / "etc/hosts").write_text("127.0.0.1 broker\n")
    (folder / "etc/nsswitch.conf").write_text("hosts: myhostname [NOTFOUND=return] resolve [UNAVAIL=return]\n")
    (folder / "proc").mkdir()
    (folder / "dev").mkdir()
    tool = f"chroot {folder} /bin/ottla"
    line = (f"ip link set lo up; mount -t proc proc {folder}/proc; mount --rbind /dev {folder}/dev; "
            f"{tool} --listen broker:9092 >/dev/null & "
            f"echo first | {tool} console-producer --bootstrap-server broker:9092 --topic hello; "
            f"{tool} {READ.removeprefix('ottla ')} 1 --bootstrap-server broker:9092")
    expect("the record", processes.output(["unshare", "--net", "--mount", "--pid", "--kill-child", "sh", "-ec", line]), "first\n")


def with_systemd(packages: Packages, machine: Machine) -> None:
    """The commands of the page under systemd, with the unit's sandbox: a record survives kill -9 and a restart."""
    machine.receive(packages.one(".deb"))
    printed = [machine.run(line) for line in commands("start/install.md", "Debian and Ubuntu")]
    expect("the last command", printed[-1], "hello\n")
    machine.run("systemd-analyze verify --man=no /usr/lib/systemd/system/ottla.service")
    rating = machine.run("systemd-analyze security ottla.service").splitlines()[-1]
    expect(rating, float(rating.split(": ")[1].split()[0]) < 2, True)
    machine.run("systemctl kill --signal=KILL ottla")
    until("systemd has started the broker again", lambda: machine.run("systemctl show -p NRestarts -p SubState ottla").split()
          == ["NRestarts=1", "SubState=running"])
    machine.run("echo ottla.durable.acks=true >>/etc/kafka/server.properties; systemctl restart ottla")
    machine.run("echo durable | ottla console-producer --topic hello")
    expect("the records", machine.run(f"{READ} 2"), "hello\ndurable\n")
    _worker(machine)
    machine.run("apt-get remove -y ottla")
    expect("the mark of a clean stop", (machine.root / DATA / ".kafka_cleanshutdown").exists(), True)


def _worker(machine: Machine) -> None:
    """The worker's unit runs a stored query, whose state is still there after a stop."""
    def until_counted(count: int) -> None:
        until(f"the count is {count}", lambda: f'"N":{count}' in machine.tried("ottla sql --json 'SELECT n FROM counts'").stdout)

    for line in commands("connect/workers.md", "As a service"):
        machine.run(line)
    machine.run("systemd-analyze verify --man=no /usr/lib/systemd/system/ottla-connect.service")
    until("the worker responds", lambda: machine.tried("ottla connectors list").returncode == 0)
    machine.run("""ottla sql "CREATE STREAM words (word STRING) WITH (KAFKA_TOPIC='words', VALUE_FORMAT='JSON', PARTITIONS=1);
        CREATE TABLE counts AS SELECT word, COUNT(*) AS n FROM words GROUP BY word; INSERT INTO words VALUES ('a')" """)
    until_counted(1)
    machine.run("systemctl stop ottla-connect")
    expect("the end of the worker", machine.run("systemctl show -P Result ottla-connect"), "success\n")
    expect("the state is kept", "sql-counts" in machine.run("find /var/lib/ottla-connect -type f"), True)
    machine.run("""systemctl start ottla-connect; echo '{"word":"a"}' | ottla console-producer --topic words""")
    until_counted(2)


def _first_record(machine: Machine) -> None:
    expect("the settings", machine.run("stat -c '%U %G %a' /etc/kafka/server.properties"), "root ottla 640\n")
    machine.run(next(line for line in commands("start/install.md", "Debian and Ubuntu") if "storage format" in line))
    unit = Unit(machine)
    machine.run("echo first | ottla console-producer --topic hello")
    expect("the record", machine.run(f"{READ} 1"), "first\n")
    unit.stop()


def _only_data_is_left(machine: Machine) -> None:
    expect("the program is there", (machine.root / "usr/bin/ottla").exists(), False)
    expect("the record is there", b"first" in (machine.root / DATA / "hello-0/00000000000000000000.log").read_bytes(), True)
