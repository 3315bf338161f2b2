"""Faults of machines, links, disks and the store."""
import contextlib
import resource
import signal
import socket
import time

from ...background import repeated
from ...neighbours import clients, requests
from .. import journal
from ..company.machine import CLIENT_PORT, DESCRIPTORS
from ..company.region import PASSWORD, USER
from ..company.shop import ORDERS
from .scene import LENGTHS_S, Scene

HEAVY_CLIENTS = 32


def kill(scene: Scene) -> None:
    programs = scene.machine.kill()
    scene.last(f"{scene.machine} is dead")
    scene.machine.start(*programs)


def kill_all(scene: Scene) -> None:
    programs = {machine: machine.kill() for machine in scene.company.east.machines}
    scene.last("all machines of east are dead")
    for machine, names in programs.items():
        machine.start(*names)


def pause(scene: Scene) -> None:
    scene.machine.send(signal.SIGSTOP)
    scene.last(f"{scene.machine} is frozen")
    scene.machine.send(signal.SIGCONT)


def cut_link(scene: Scene) -> None:
    """The machine loses one or both of its peers, while clients still reach it."""
    peers = [machine.number for machine in scene.company.east.machines if machine is not scene.machine]
    lost = scene.chance.sample(peers, scene.chance.choice([1, 2]))
    for peer in lost:
        scene.company.network.cut(scene.machine.number, peer)
    scene.last(f"{scene.machine} is cut from {lost}")
    for peer in lost:
        scene.company.network.mend(scene.machine.number, peer)


def full_disk(scene: Scene) -> None:
    """Another program fills the disk, and also takes the room that the node frees."""
    scene.machine.disk.fill()
    with repeated(scene.machine.disk.fill, pause_s=1):
        scene.last(f"the disk of {scene.machine} is full")
    scene.machine.disk.free()


def lost_disk(scene: Scene) -> None:
    """secure-cluster.md, "Replace a lost machine"."""
    scene.machine.kill()
    scene.last(f"{scene.machine} has lost its disk, and is away")
    scene.company.east.join(scene.machine)
    scene.machine.start("worker")


def exhausted_descriptors(scene: Scene) -> None:
    """A client leaks as many connections as the node may have files, and replaces those that the node closes."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    leaked: list[socket.socket] = []

    def leak() -> None:
        leaked[:] = filter(_stays_open, leaked)
        with contextlib.suppress(OSError):
            while len(leaked) < DESCRIPTORS:
                leaked.append(socket.create_connection((scene.machine.host, CLIENT_PORT), timeout=2))

    leak()
    with repeated(leak, pause_s=1):
        scene.last(f"a client takes all connections of {scene.machine}")
    for connection in leaked:
        connection.close()


def _stays_open(connection: socket.socket) -> bool:
    connection.setblocking(False)
    with contextlib.suppress(ConnectionError):
        try:
            connection.recv(1)
        except BlockingIOError:
            return True
    connection.close()
    return False


def overload(scene: Scene) -> None:
    """Clients log in and request huge metadata without a pause. That is no outage, so health may stay green while orders flow."""
    def client(_number: int) -> clients.Steps:
        while True:
            with requests.log_in(scene.machine.host, CLIENT_PORT, USER, PASSWORD) as connection:
                requests.describe_many(connection, ORDERS)
            yield 1

    seconds = scene.chance.choice(LENGTHS_S[1:])
    journal.announce(f"{scene.machine} is overloaded for {seconds} s")
    with clients.running(HEAVY_CLIENTS, client) as progress:
        time.sleep(seconds)
    journal.note(f"{scene.machine} has served {sum(progress.amounts):.0f} heavy requests, and {len(progress.errors)} have failed")
    assert all(progress.amounts), f"{scene.machine} has not served every heavy client: {progress.errors[:3]}"


def store_down(scene: Scene) -> None:
    scene.company.store.process.kill()
    scene.last("the store is down")
    scene.company.store.start()


def store_hangs(scene: Scene) -> None:
    scene.company.store.process.send_signal(signal.SIGSTOP)
    scene.last("the store hangs")
    scene.company.store.process.send_signal(signal.SIGCONT)
