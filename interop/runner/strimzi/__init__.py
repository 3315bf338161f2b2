"""The lane `strimzi`: the image does what Strimzi's operator expects of it, with secrets from a real API server."""
import argparse
import functools
import pathlib
import shutil
import ssl
import sys
import time
import urllib.request
from typing import Any

from ..image import archive, clients
from ..image.engine import engine
from ..processes import Process, output
from ..programs import ottla_binary
from ..provider import Provider
from ..site import kafka
from ..tally import Tally
from ..waiting import until
from . import api_server
from .operator import LOG_DIRS, POD, READINESS, Operator, stop

STATE = "/v1/broker-state/"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold `--only`, each with empty volumes."""
    image = archive.unpack(archive.build(folder / "built"), folder / "unpacked")
    with engine(image, folder, [POD, api_server.NAME]) as containers:
        operator = Operator(containers)
        for name, check in CHECKS.items():
            if (options.only or "") in name and not tally.check(name, functools.partial(check, operator)):
                return False
            for volume in ("data-0", "data-1"):
                shutil.rmtree(containers.volume(volume))
    return True


def _serves(operator: Operator) -> None:
    with operator.ready({}) as pod:
        pod.shell("/opt/kafka/kafka_liveness.sh")
        clients.round_trip(operator.port)
        assert len(clients.metadata(operator.port).topics["greetings"].partitions) == 3
        assert "WARN" not in pod.errors() and "PRIVATE KEY" not in pod.errors() + pod.output(), pod.errors()
        assert operator.get(8443, STATE, operator.tls()) == '{"brokerState":3}'
        assert operator.get(8443, STATE, ssl.create_default_context(cafile=operator.keys / "ca.pem")) is None
        assert operator.get(8080, STATE) is None and operator.get(9404, "/metrics") is None


def _without_quorum(operator: Operator) -> None:
    voters = {"controller.quorum.voters": f"0@{POD}:9090,1@{POD}:9190,2@{POD}:9290"}
    own = f"CONTROL://{POD}:9090"
    with operator.ready(voters | {"process.roles": "controller", "listeners": own, "advertised.listeners": own}):
        operator.engine.network.connect(POD, 9090).close()
    pod = operator.start(voters)
    pod.until(lambda: operator.get(8443, STATE, operator.tls()) == '{"brokerState":1}', "the state STARTING")
    pod.until_succeeds("nc", "-z", POD, "9090")
    assert pod.execute(READINESS).returncode != 0
    stop(pod)


def _agent_file(operator: Operator) -> None:
    file = operator.mounted / "agent.config"
    anonymous = ssl.create_default_context(cafile=operator.keys / "ca.pem")
    for text, tls in ((f"namespace=shop\nsslKeyStoreSecretName={POD}\n", anonymous), ("", None)):
        file.write_text(text)
        with operator.ready({}):
            assert operator.get(8443, STATE, tls) == '{"brokerState":3}'
    file.unlink()


def _unreadable_secrets(operator: Operator) -> None:
    for reference, reason in (("absent:a", "Secret shop/absent does not exist"), ("other:a", "a Role"), (f"{POD}:a", "has no key a")):
        pod = operator.start({"ssl.key.password": f"${{secrets:{reference}}}"})
        assert pod.wait() == 1 and reason in pod.errors() and "ssl.key.password" in pod.errors(), pod.errors()
    assert not any(operator.engine.volume("data-0").iterdir())


def _moves_metadata(operator: Operator) -> None:
    with operator.ready({}):
        clients.send(operator.port, "hello")
    for target in reversed(LOG_DIRS):
        with operator.ready({"log.dirs": ",".join(LOG_DIRS), "metadata.log.dir": target}) as pod:
            assert pod.shell("ls -d /var/lib/kafka/*/*/__cluster_metadata-0") == f"{target}/__cluster_metadata-0\n"
            assert clients.read(operator.port, 1) == ["hello"]


def _metrics_and_levels(operator: Operator) -> None:
    reporter = {"metric.reporters": "io.strimzi.kafka.metrics.prometheus.ServerKafkaMetricsReporter", "prometheus.metrics.reporter.listener.enable": "true"}
    with operator.ready(reporter) as pod:
        assert "_bytesinpersec_total" in str(operator.get(9404, "/metrics")) and "WARN" not in pod.errors(), pod.errors()
    with operator.ready({}, {"KAFKA_JMX_EXPORTER_ENABLED": "true"}) as pod:
        assert "_bytesin_total" in str(operator.get(9404, "/metrics"))
        describe = [ottla_binary(), "configs", "--describe", "--broker-logger=0", f"--bootstrap-server=localhost:{operator.port}"]
        (operator.mounted / "log4j2.properties").write_text("logger.a.name = kafka.log\nlogger.a.level = ERROR\n")
        pod.until(lambda: "ottla_log=ERROR" in output(describe), "the new level")


def _is_throttled(port: int, size: int) -> bool:
    waits = list[Any]()
    producer = kafka().Producer({"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0, "throttle_cb": waits.append, "client.id": str(size)})
    producer.produce("greetings", bytes(size))
    assert producer.flush(60) == 0
    return any(wait.throttle_time > 0 for wait in waits)


def _quotas(operator: Operator) -> None:
    prefix = "client.quota.callback.static."
    callback = {"client.quota.callback.class": "io.strimzi.kafka.quotas.StaticQuotaCallback", f"{prefix}kafka.admin.security.protocol": "SSL"}
    with operator.ready(callback | {f"{prefix}produce": "100", "quota.window.size.seconds": "100"}):
        assert [_is_throttled(operator.port, size) for size in (90_000, 90_001)] == [False, True]
    full = callback | {f"{prefix}storage.per.volume.limit.min.available.ratio": "1.0"}
    for excluded in ("User:other", "User:other;User:ANONYMOUS"):
        with operator.ready(full | {f"{prefix}excluded.principal.name.list": excluded}) as pod:
            pod.until(lambda: "reached the storage quota" in pod.errors(), "a check of the volumes")
            assert "storage quota holds" in output([ottla_binary(), "health", f"--bootstrap-server=localhost:{operator.port}"], code=1)
            assert _is_throttled(operator.port, 1000) == (excluded == "User:other")


def _oauth(operator: Operator) -> None:
    folder = operator.engine.volume("provider")
    provider = Provider(folder)
    urllib.request.urlretrieve(provider.url, folder / "keys")
    Process([*operator.engine.network.entered(), sys.executable, "-m", "http.server", "8000"], folder / "log", cwd=folder)
    until("the provider's keys", lambda: operator.get(8000, "/keys"))
    options = f"""oauth.jwks.endpoint.uri="http://localhost:8000/keys" oauth.valid.issuer.uri="{provider.url}" oauth.check.access.token.type=false
        oauth.username.claim=sub oauth.username.prefix="sso-" oauth.custom.claim.check="@.scope == 'kafka'" """.replace("\n", "")
    settings = {
        "listener.security.protocol.map": "CONTROL:SSL,REPLICATION:SSL,APPS:SASL_PLAINTEXT",
        "listener.name.apps.sasl.enabled.mechanisms": "OAUTHBEARER",
        "listener.name.apps.oauthbearer.sasl.server.callback.handler.class": "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler",
        "listener.name.apps.oauthbearer.sasl.jaas.config": f"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required {options};",
        "principal.builder.class": "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:CN=node;User:sso-alice",
    }

    def login(token: pathlib.Path) -> dict[str, Any]:
        return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _: (token.read_text(), time.time() + 600)}

    with operator.ready(settings):
        clients.round_trip(operator.port, login(provider.token))
        assert clients.is_refused(operator.port, login(provider.forged))
    with operator.ready(settings, {"OAUTH_CHECK_AUDIENCE": "true", "STRIMZI_JAVA_SYSTEM_PROPERTIES": "-Doauth.client.id=other"}):
        assert clients.is_refused(operator.port, login(provider.token))


CHECKS = {
    "start: a pod takes its secrets from the API server, and its agent admits only the operator": _serves,
    "probes: without a quorum a controller is ready, and a broker is neither ready nor in recovery": _without_quorum,
    "agent: agent.config decides on TLS and on client certificates": _agent_file,
    "secrets: a missing or forbidden one stops the start before anything is formatted": _unreadable_secrets,
    "volumes: the only controller keeps its metadata when that moves to a new volume and back": _moves_metadata,
    "metrics have the names of the chosen exporter, and log levels change without a restart": _metrics_and_levels,
    "quotas: clients share one limit, and a full volume holds all but the excluded": _quotas,
    "OAuth: Strimzi's handler checks tokens and names their users": _oauth,
}
