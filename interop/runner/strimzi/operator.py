"""Plays the parts of Strimzi's operator and of the kubelet for one pod."""
import contextlib
import signal
import ssl
from collections.abc import Iterator

from ..image import clients
from ..image.clients import Settings
from ..image.engine import Container, Engine, Spec
from . import api_server
from .api_server import CORE, ApiServer

POD = "shop-nodes-0"
MOUNTED = "/opt/kafka/custom-config"
ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
READINESS = "/opt/kafka/kafka_readiness.sh"
LOG_DIRS = [f"/var/lib/kafka/data-{volume}/kafka-log0" for volume in (0, 1)]
MUTUAL_TLS = {
    "keystore.type": "PEM",
    "keystore.key": f"${{secrets:shop/{POD}:{POD}.key}}",
    "keystore.certificate.chain": f"${{secrets:shop/{POD}:{POD}.crt}}",
    "truststore.type": "PEM",
    "truststore.certificates": "${secrets:shop/shop-cluster-ca-cert:*.crt}",
    "client.auth": "required",
}


class Operator:
    """Owns the secrets, the settings and the volumes of the pod. Clients reach it at `port`."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.keys = engine.volume("keys")
        self.mounted = engine.volume("config")
        self.port = engine.network.publish(POD, 9092)
        of_api = engine.volume("api")
        clients.certificates(self.keys, [POD])
        clients.certificates(of_api, [api_server.NAME])
        api = ApiServer(engine.network, of_api)
        pem = {name: (self.keys / name).read_text() for name in ("node.key", "node.pem", "ca.pem")}
        api.create(f"{CORE}/secrets", POD, stringData={f"{POD}.key": pem["node.key"], f"{POD}.crt": pem["node.pem"]})
        api.create(f"{CORE}/secrets", "shop-cluster-ca-cert", stringData={"ca.crt": pem["ca.pem"]}, data={"ca.p12": "//4="})
        api.create(f"{CORE}/configmaps", "sizes", data={"partitions": "3"})
        account = engine.volume("account")
        (account / "token").write_text(api.account_token([POD, "shop-cluster-ca-cert", "sizes", "absent"]))
        (account / "namespace").write_text("shop")
        (account / "ca.crt").write_text((of_api / "ca.pem").read_text())
        (self.mounted / "cluster.id").write_text("-L6g3nShT-eMCtK--X86sw")
        (self.mounted / "metadata.version").write_text("4.3-IV0")
        (self.mounted / "log4j2.properties").write_text("rootLogger.level = INFO\n")

    def start(self, settings: Settings, environment: Settings | None = None) -> Container:
        """Starts the pod with a read-only root, and with these settings over the usual ones."""
        (self.mounted / "server.config").write_text("".join(f"{name}={value}\n" for name, value in (self._usual() | settings).items()))
        volumes = {MOUNTED: "config", ACCOUNT: "account", "/var/lib/kafka/data-0": "data-0", "/var/lib/kafka/data-1": "data-1"}
        variables = {"KAFKA_CLUSTER_NAME": "shop", "KUBERNETES_SERVICE_HOST": api_server.NAME, "KUBERNETES_SERVICE_PORT": str(api_server.PORT)}
        mounts = {path: self.engine.volume(name) for path, name in volumes.items()}
        return self.engine.run(Spec(POD, variables | (environment or {}), ["/opt/kafka/kafka_run.sh"], mounts, {"/", MOUNTED, ACCOUNT}, (1001, 0)))

    @contextlib.contextmanager
    def ready(self, settings: Settings, environment: Settings | None = None) -> Iterator[Container]:
        """Gives the pod when its probe succeeds, and stops it afterwards."""
        pod = self.start(settings, environment)
        pod.until_succeeds(READINESS)
        yield pod
        stop(pod)

    def tls(self) -> ssl.SSLContext:
        """Returns the operator's side of mutual TLS."""
        context = ssl.create_default_context(cafile=self.keys / "ca.pem")
        context.load_cert_chain(self.keys / "node.pem", self.keys / "node.key")
        return context

    def get(self, port: int, path: str, tls: ssl.SSLContext | None = None) -> str | None:
        """Returns a page of the pod, or None if the connection is refused or closed."""
        try:
            with contextlib.closing(api_server.connect(self.engine.network, POD, port, tls)) as connection:
                connection.request("GET", path)
                return connection.getresponse().read().decode()
        except OSError:
            return None

    def _usual(self) -> Settings:
        return {f"listener.name.{listener}.ssl.{name}": value for listener in ("control", "replication") for name, value in MUTUAL_TLS.items()} | {
            "node.id": "0",
            "process.roles": "broker,controller",
            "controller.quorum.voters": f"0@{POD}:9090",
            "controller.listener.names": "CONTROL",
            "inter.broker.listener.name": "REPLICATION",
            "listeners": "CONTROL://0.0.0.0:9090,REPLICATION://0.0.0.0:9091,APPS://0.0.0.0:9092",
            "advertised.listeners": f"CONTROL://{POD}:9090,REPLICATION://{POD}:9091,APPS://localhost:{self.port}",
            "listener.security.protocol.map": "CONTROL:SSL,REPLICATION:SSL,APPS:PLAINTEXT",
            "log.dirs": LOG_DIRS[0],
            "offsets.topic.replication.factor": "1",
            "offsets.topic.num.partitions": "1",
            "num.partitions": "${maps:sizes:partitions}",
            "config.providers": "secrets,maps",
            "config.providers.secrets.class": "io.strimzi.kafka.KubernetesSecretConfigProvider",
            "config.providers.maps.class": "io.strimzi.kafka.KubernetesConfigMapConfigProvider",
        }


def stop(pod: Container) -> None:
    pod.send(signal.SIGTERM)
    assert pod.wait() == 0, pod.errors()
