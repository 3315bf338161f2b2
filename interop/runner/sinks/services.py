"""The HTTP sink against OpenSearch's route for single documents, and against services of the checks."""
import json
import ssl
import threading
import time

from .. import processes
from ..servers import Node
from ..waiting import until
from .opensearch import OpenSearch
from .search import MALFORMED, check_thousand, thousand
from .service import Request, Response, Service
from .topics import AIVEN_HTTP, CONFLUENT_HTTP, SinkWorker, consume, dead_letters, produce

DOCUMENTS = {"request.method": "PUT", "request.body.format": "json", "batch.json.as.array": "false"}


def one_malformed(server: OpenSearch, node: Node) -> None:
    """Each record also has its report."""
    thousand(server, node, "posted")
    reports = {"reporter.bootstrap.servers": node.address, "reporter.result.topic.replication.factor": "1",
               "reporter.error.topic.replication.factor": "1"}
    with SinkWorker(node, "posted") as worker:
        url = {"http.api.url": f"{server.url}/${{topic}}/_doc/${{key}}"}
        worker.sink("posted", CONFLUENT_HTTP, url | DOCUMENTS | reports | dead_letters("posted-dead"))
        worker.wait_for_commit("posted", 1000)
    check_thousand(server, node, "posted")
    results, (error,) = consume(node, "posted-success"), consume(node, "posted-error")
    assert len(results) == 999 and json.loads(json.loads(results[5].partition("\t")[2]))["_id"] == "k5", results[:6]
    assert error.startswith(f"input_record_offset:{MALFORMED},") and "status_code:400" in error, error


def slow(node: Node) -> None:
    """The one batch takes longer than the time after which a call counts as hanging."""
    may_respond = threading.Event()
    bodies: list[bytes] = []

    def script(request: Request) -> Response:
        may_respond.wait()
        time.sleep(0.05)
        bodies.append(request.body)
        return Response(200)

    produce(node, "slow", (("k", n) for n in range(300)))
    with Service(script) as service, SinkWorker(node, "slow") as worker:
        worker.sink("slow", AIVEN_HTTP, {"http.url": service.url, "task.progress.timeout.ms": "10000"})
        worker.wait_for_words("slow", "RUNNING", f"waits for {service.url}, which is slow to respond")
        may_respond.set()
        until("a commit within the batch", lambda: 0 < worker.committed("slow") < 300)
        worker.stop()
        worker.start()
        worker.wait_for_commit("slow", 300)
    assert bodies == [str(n).encode() for n in range(300)], "a clean stop has repeated or lost a record"


def encrypted(node: Node) -> None:
    """One certificate serves both ends."""
    key, certificate = node.directory / "service.key", node.directory / "service.pem"
    processes.output(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=service", "-keyout", str(key), "-out", str(certificate),
                      "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    tls.load_verify_locations(certificate)
    tls.verify_mode = ssl.CERT_REQUIRED
    produce(node, "encrypted", [("k", 1)])
    with Service(lambda _: Response(200), tls) as service, SinkWorker(node, "encrypted") as worker:
        settings = {"http.api.url": service.url}
        worker.sink("encrypted", "HttpSink", settings)
        worker.wait_for_words("encrypted", "RUNNING", "certificate")
        worker.sink("encrypted", CONFLUENT_HTTP, settings | {
            "https.ssl.truststore.location": str(certificate), "https.ssl.keystore.type": "PEM",
            "https.ssl.keystore.certificate.chain": certificate.read_text(), "https.ssl.keystore.key": key.read_text()})
        worker.wait_for_commit("encrypted", 1)
