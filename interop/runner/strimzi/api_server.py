"""Kubernetes' own API server with its etcd, inside the network of the containers."""
import http.client
import json
import pathlib
import secrets
import ssl
from typing import Any

from ..image.archive import tool
from ..image.network import Network
from ..processes import Process

NAME = "kubernetes"
PORT = 6443
CORE = "/api/v1/namespaces/shop"
RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/shop"


def connect(network: Network, name: str, port: int, tls: ssl.SSLContext | None = None) -> http.client.HTTPConnection:
    """Returns a connection to a port in the network."""
    connection = http.client.HTTPConnection(name, port)
    plain = network.connect(name, port)
    plain.settimeout(60)
    connection.sock = tls.wrap_socket(plain, server_hostname=name) if tls else plain
    return connection


class ApiServer:
    """Has the namespace `shop` and its service account `kafka`. `keys` has the files of `clients.certificates`."""

    def __init__(self, network: Network, keys: pathlib.Path) -> None:
        self._network = network
        self._tls = ssl.create_default_context(cafile=keys / "ca.pem")
        self._token = secrets.token_hex()
        (keys / "tokens").write_text(f"{self._token},operator,1,system:masters\n")
        Process([*network.entered(), tool("etcd=3.4.16", "etcd"), "--data-dir=etcd"], keys / "etcd.log", cwd=keys)
        options = f"""--etcd-servers=http://127.0.0.1:2379 --feature-gates=WatchList=false --secure-port={PORT}
            --advertise-address={network.addresses[NAME]} --endpoint-reconciler-type=none --service-cluster-ip-range=10.0.0.0/24
            --tls-cert-file=node.pem --tls-private-key-file=node.key --token-auth-file=tokens --authorization-mode=RBAC
            --service-account-issuer=https://{NAME} --service-account-key-file=node.pem --service-account-signing-key-file=node.key"""
        server = Process([*network.entered(), tool("kubernetes-server=1.34.3", "kube-apiserver"), *options.split()], keys / "api.log", cwd=keys)
        server.until("the API server is ready", self._is_ready, pause_s=0.5)
        self.create("/api/v1/namespaces", "shop")
        self.create(f"{CORE}/serviceaccounts", "kafka")

    def create(self, path: str, name: str, **fields: object) -> Any:
        return json.loads(self._call("POST", path, json.dumps({"metadata": {"name": name}, **fields})))

    def account_token(self, readable: list[str]) -> str:
        """Returns a token of the service account, which may get these Secrets and ConfigMaps and nothing else."""
        rule = {"apiGroups": [""], "resources": ["secrets", "configmaps"], "resourceNames": readable, "verbs": ["get"]}
        self.create(f"{RBAC}/roles", "kafka", rules=[rule])
        self.create(f"{RBAC}/rolebindings", "kafka", roleRef={"kind": "Role", "name": "kafka"}, subjects=[{"kind": "ServiceAccount", "name": "kafka"}])
        return str(self.create(f"{CORE}/serviceaccounts/kafka/token", "kafka", spec={})["status"]["token"])

    def _is_ready(self) -> bool:
        try:
            return self._call("GET", "/readyz", None) == b"ok"
        except OSError:
            return False

    def _call(self, method: str, path: str, body: str | None) -> bytes:
        connection = connect(self._network, NAME, PORT, self._tls)
        connection.request(method, path, body, {"Authorization": f"Bearer {self._token}", "Content-Type": "application/json"})
        with connection.getresponse() as response:
            if response.status >= 300:
                raise OSError(f"{method} {path}: {response.read()!r}")
            return response.read()
