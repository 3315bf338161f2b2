"""A network of containers: a namespace with only loopback, in which each container has an address of 127.0.0.0/8."""
import contextlib
import pathlib
import shutil
import socket
import sys
import threading

from ..processes import Process


class Network:
    """The namespaces for users and network that containers share, and the ports that they publish."""

    def __init__(self, names: list[str]) -> None:
        self.addresses = {name: f"127.0.0.{10 + number}" for number, name in enumerate(names)}
        self._lock = threading.Lock()
        self._ports: list[Port] = []
        self._holder, theirs = socket.socketpair()
        with theirs:
            holder = [sys.executable, "-I", str(pathlib.Path(__file__).with_name("holder.py")), str(theirs.fileno())]
            self._process = Process(["unshare", "--user", "--map-root-user", "--net", *holder], pass_fds=[theirs.fileno()])
        self._socket().close()

    def entered(self) -> list[str]:
        """Returns the words before a command that runs in the network."""
        return [program("nsenter"), f"--target={self._process.pid}", "--user", "--net", "--preserve-credentials"]

    def hosts(self) -> str:
        """Returns the /etc/hosts of a container."""
        return "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in self.addresses.items())

    def connect(self, name: str, port: int) -> socket.socket:
        """Connects to a container from inside of the network."""
        connection = self._socket()
        try:
            connection.connect((self.addresses[name], port))
        except OSError:
            connection.close()
            raise
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def publish(self, name: str, port: int) -> int:
        """Returns a free port of this machine that leads to a port of a container. Containers cannot reach it.

        With the port 0 it leads to the container's port of the same number.
        """
        self._ports.append(Port(self, name, port))
        return self._ports[-1].listener.getsockname()[1]

    def close(self) -> None:
        for port in self._ports:
            port.listener.shutdown(socket.SHUT_RDWR)
            port.listener.close()
        self._holder.close()
        self._process.wait()

    def _socket(self) -> socket.socket:
        with self._lock:
            self._holder.sendall(b"s")
            descriptors = socket.recv_fds(self._holder, 1, 1)[1]
        if not descriptors:
            raise OSError("no network namespace can be made: the lane needs user namespaces")
        return socket.socket(fileno=descriptors[0])


class Port:
    """A published port. Like Docker's proxy, it accepts a connection and closes it if the container does not listen."""

    def __init__(self, network: Network, name: str, port: int) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self._accept, args=(network, name, port or self.listener.getsockname()[1]), daemon=True).start()

    def _accept(self, network: Network, name: str, port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                outer = self.listener.accept()[0]
                threading.Thread(target=_relay, args=(outer, network, name, port), daemon=True).start()


def _relay(outer: socket.socket, network: Network, name: str, port: int) -> None:
    with contextlib.suppress(OSError), outer, network.connect(name, port) as inner:
        back = threading.Thread(target=_copy, args=(inner, outer), daemon=True)
        back.start()
        _copy(outer, inner)
        back.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def program(name: str) -> str:
    """Returns the path of a program of util-linux. It is started with the PATH of a container."""
    path = shutil.which(name)
    if path is None:
        raise SystemExit(f"{name} is missing: install util-linux")
    return path
