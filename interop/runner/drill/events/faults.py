"""Faults of machines, links, disks and the store."""
import contextlib
import resource
import signal
import socket

from ...background import repeated
from ..company.machine import CLIENT_PORT, DESCRIPTORS
from .scene import Scene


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


def store_down(scene: Scene) -> None:
    scene.company.store.process.kill()
    scene.last("the store is down")
    scene.company.store.start()


def store_hangs(scene: Scene) -> None:
    scene.company.store.process.send_signal(signal.SIGSTOP)
    scene.last("the store hangs")
    scene.company.store.process.send_signal(signal.SIGCONT)
