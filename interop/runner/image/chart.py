"""The Helm chart without a cluster: its manifests are checked, and its pods run as containers.

A small kubelet follows the rendered command, variables, mounts, probes and hook. Pods share one loopback here, so those of
a cluster listen on their own addresses (`bindAddress`).
"""
import base64
import concurrent.futures
import contextlib
import functools
import json
import pathlib
import re
import signal
import subprocess
from typing import Any

from .. import cache, processes
from ..programs import REPOSITORY
from ..waiting import until
from . import clients
from .archive import Image, tool
from .compose import yaml
from .engine import Container, Engine, Spec, engine

CHART = REPOSITORY / "packaging" / "helm" / "ottla"
NAME, DOMAIN = "shop-ottla", "shop-ottla-nodes.data.svc.cluster.local"
SAFE_TO_STOP = ["ottla", "safe-to-stop", "--server-config=/opt/kafka/config/server.properties"]
Manifest = dict[str, Any]
# The values that most users set.
POPULAR: Manifest = {
    "replicaCount": 5, "image": {"repository": "registry.example.com/ottla", "tag": "1.2.3", "pullSecrets": [{"name": "pull"}]},
    "persistence": {"size": "100Gi", "storageClass": "fast"}, "resources": {"limits": {"memory": "2Gi"}},
    "config": {"message.max.bytes": 10485760, "log": {"retention": {"hours": 24}}}, "auth": {"existingSecret": "users"},
    "tls": {"existingSecret": "certificate"}, "nodeSelector": {"disk": "ssd"}, "tolerations": [{"key": "kafka", "operator": "Exists"}],
    "external": {"type": "LoadBalancer", "addresses": [f"kafka{number}.example.com:9092" for number in range(5)]},
    "podAnnotations": {"team": "data"}, "podLabels": {"tier": "queue"}, "priorityClassName": "high",
    "extraEnv": [{"name": "KAFKA_BROKER_RACK", "value": "a"}], "topics": [{"name": "orders"}],
    "extraVolumes": [{"name": "more", "emptyDir": {}}], "extraVolumeMounts": [{"name": "more", "mountPath": "/more"}],
    "affinity": {"nodeAffinity": {}}, "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}],
}
SMALLEST: Manifest = {"replicaCount": 1, "tls": {"enabled": False}, "persistence": {"enabled": False}}
EVERYTHING: Manifest = {
    "auth": {"mechanism": "SCRAM-SHA-512", "users": {"app": "secret"}, "authorizer": True, "superUsers": ["app"]},
    "racks": {"enabled": True, "subnets": {"a": ["10.0.1.0/24", "fd00:1::/64"], "b": ["10.0.2.0/24"]}},
    "schemaRegistry": {"enabled": True}, "connect": {"enabled": True, "replicaCount": 2},
    "console": {"enabled": True}, "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
    "networkPolicy": {"enabled": True, "clients": []}, "postgresql": {"enabled": True},
}
# Helm has these when the chart is a dependency, and `--set-string` gives numbers as text.
UNUSUAL: Manifest = {"global": {"a": 1}, "enabled": True, "x-anchor": {}, "replicaCount": "3", "image": {"tag": 1.2}, "topics": None}
WRONG: list[tuple[Manifest, str]] = [
    ({"controllerCount": 4}, "controllerCount"),
    ({"external": {"addresses": ["a:1"]}}, "one HOST:PORT for each"),
    ({"external": {"addresses": ["a:1", "b:1", "c"]}}, "c is not HOST:PORT"),
    ({"auth": {"users": {"app": "secret"}}, "tls": {"enabled": False}}, "auth needs tls.enabled"),
    ({"auth": {"users": {"app": ""}}}, "has no password"),
    ({"racks": {"subnets": {"a": ["10.0.1.0/24"]}}}, "racks.subnets needs racks.enabled"),
    ({"replicas": 3}, "'replicas' not allowed"),
    ({"persistence": {"storageclass": "fast"}}, "'storageclass' not allowed"),
    ({"topics": [{"name": "a", "partition": 3}]}, "'partition' not allowed"),
    ({"networkPolicy": {"clients": [{"podSelector": {"app": "shop"}}]}}, "'app' not allowed"),
    ({"auth": {"mechanism": "SCRAM"}}, "SCRAM-SHA-512"),
    ({"auth": {"mechanism": "SCRAM-SHA-256"}}, "auth.mechanism needs auth.users"),
    ({"auth": {"authorizer": True}}, "auth.authorizer needs auth.users"),
    ({"tieredStorage": {"enabled": True, "region": "eu-central-1"}}, "needs tieredStorage.bucket"),
]


def _helm(folder: pathlib.Path, values: Manifest, *arguments: str) -> subprocess.CompletedProcess[str]:
    (folder / "values.json").write_text(json.dumps(values))
    words = [tool("kubernetes-helm=4.2", "helm"), *arguments, str(CHART), "--namespace=data", f"--values={folder / 'values.json'}"]
    return processes.run(words, env=_offline(folder))


def _offline(folder: pathlib.Path) -> dict[str, str]:
    """Returns an environment in which helm and kubectl know no cluster."""
    return {"HOME": str(folder), "KUBECONFIG": str(folder / "no-cluster")}


def render(folder: pathlib.Path, values: Manifest) -> dict[tuple[str, str], Manifest]:
    """Returns the manifests by kind and name."""
    done = _helm(folder, values, "template", "shop")
    assert done.returncode == 0, done.stderr
    (folder / "manifests.yaml").write_text(done.stdout)
    return {(found["kind"], found["metadata"]["name"]): found for found in yaml().safe_load_all(done.stdout) if found}


def _manifests_are_valid(_image: Image, folder: pathlib.Path) -> None:
    validator = cache.python_module("kubernetes_validate", "kubernetes-validate==1.37.0")
    for values in ({}, POPULAR, SMALLEST, EVERYTHING):
        linted = _helm(folder, values, "lint", "--strict")
        assert linted.returncode == 0, linted.stdout
        manifests = render(folder, values)
        # Kubernetes has no schema of the Prometheus Operator's kinds.
        for manifest in (manifest for manifest in manifests.values() if manifest["kind"] != "ServiceMonitor"):
            validator.validate(manifest, "1.34", strict=True)
        _selectors_find_the_pods(manifests)
        (folder / "kustomization.yaml").write_text("resources: [manifests.yaml]\n")
        read = processes.run([tool("kubernetes-client=1.34", "kubectl"), "kustomize", str(folder)], env=_offline(folder))
        assert len(list(yaml().safe_load_all(read.stdout))) == len(manifests), read.stderr
    render(folder, UNUSUAL)
    for values, words in WRONG:
        assert words in _helm(folder, values, "template", "shop").stderr, values


def _values_keep_the_cluster_whole(_image: Image, folder: pathlib.Path) -> None:
    def cluster_id(count: int) -> str:
        [container] = render(folder, {"replicaCount": count})["StatefulSet", NAME]["spec"]["template"]["spec"]["containers"]
        return str(next(variable["value"] for variable in container["env"] if variable["name"] == "CLUSTER_ID"))

    assert cluster_id(1) != cluster_id(3) == cluster_id(5), "the id must follow the number of controllers"
    manifests = render(folder, {"config": {"super.users": "User:admin"}, "tls": {"days": 30}})
    settings = manifests["ConfigMap", NAME]["data"]["server.properties"]
    assert re.findall("super.users=(.*)", settings)[-1] == f"User:CN={NAME};User:admin", settings
    authority = base64.b64decode(manifests["Secret", f"{NAME}-tls"]["data"]["ca.crt"]).decode()
    processes.output(["openssl", "x509", "-noout", "-checkend", str(3000 * 86400)], authority)


def _tier_has_its_settings_and_keys(_image: Image, folder: pathlib.Path) -> None:
    tier = {"enabled": True, "bucket": "archive", "region": "eu-central-1", "retentionMs": 31536000000, "localRetentionMs": 86400000,
            "existingSecret": "s3"}
    manifests = render(folder, {"tieredStorage": tier})
    lines = manifests["ConfigMap", NAME]["data"]["server.properties"].splitlines()
    assert {"remote.log.storage.system.enable=true", "rsm.config.storage.s3.bucket.name=archive", "rsm.config.storage.s3.region=eu-central-1",
            "log.retention.ms=31536000000", "log.local.retention.ms=86400000"} <= set(lines), lines
    [container] = manifests["StatefulSet", NAME]["spec"]["template"]["spec"]["containers"]
    for key in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        assert {"name": key, "valueFrom": {"secretKeyRef": {"name": "s3", "key": key}}} in container["env"], container["env"]


def _selectors_find_the_pods(manifests: dict[tuple[str, str], Manifest]) -> None:
    """Checks that each service, workload and budget selects the pods of its name and no others."""
    workloads = {name: manifest["spec"] for (kind, name), manifest in manifests.items() if kind in ("StatefulSet", "Deployment", "Job")}
    pods = [spec["template"]["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": f"{name}-{number}", "owner": name}
            for name, spec in workloads.items() for number in range(spec.get("replicas", 1))]
    pods.append(manifests["Pod", f"{NAME}-test"]["metadata"]["labels"] | {"owner": "test"})
    for (kind, name), manifest in manifests.items():
        if kind != "ServiceMonitor" and (selector := manifest.get("spec", {}).get("selector")):
            owner = name if name in workloads else NAME
            selected = [pod["owner"] for pod in pods if selector.get("matchLabels", selector).items() <= pod.items()]
            assert selected == [owner] * (1 if name.endswith("external") else workloads[owner]["replicas"]), f"{kind} {name}: {selected}"
            ports = [port["name"] for port in workloads[owner]["template"]["spec"]["containers"][0]["ports"]]
            assert all(port["targetPort"] in ports for port in manifest["spec"].get("ports", [])), name
    for name in (spec["serviceName"] for spec in workloads.values() if "serviceName" in spec):
        assert manifests["Service", name]["spec"]["clusterIP"] == "None"
    if policy := manifests.get(("NetworkPolicy", NAME)):
        own, *others = policy["spec"]["ingress"]
        assert all(own["from"][0]["podSelector"]["matchLabels"].items() <= pod.items() for pod in pods), own
        assert others == [{"from": [{"namespaceSelector": {}}], "ports": [{"port": 9404}]}], "an empty list of clients admits some"
    if monitor := manifests.get(("ServiceMonitor", NAME)):
        wanted, [endpoint] = monitor["spec"]["selector"]["matchLabels"].items(), monitor["spec"]["endpoints"]
        services = (found for (kind, _), found in manifests.items() if kind == "Service" and wanted <= found["metadata"]["labels"].items())
        scraped = [found["metadata"]["name"] for found in services for port in found["spec"]["ports"] if port["name"] == endpoint["port"]]
        assert scraped == [f"{NAME}-nodes"] and monitor["metadata"]["labels"]["release"] == "prometheus", scraped


class Kubelet:
    """Runs the pods of rendered manifests."""

    def __init__(self, docker: Engine, manifests: dict[tuple[str, str], Manifest]) -> None:
        self.docker, self.manifests = docker, manifests
        self.pod = manifests["StatefulSet", NAME]["spec"]["template"]["spec"]
        [self.container] = self.pod["containers"]

    def start(self, number: int, zone: str = "") -> Container:
        """Starts a new pod of the StatefulSet. Only its claimed volume is left from the pod before it."""
        return self._run(f"{NAME}-{number}.{DOMAIN}", self.pod, zone)

    def start_of(self, kind: str, name: str, host: str) -> Container:
        """Starts a pod of another workload."""
        return self._run(host, self.manifests[kind, name]["spec"]["template"]["spec"])

    def test(self) -> None:
        """Runs the pod of `helm test`."""
        pod = self._run(f"{NAME}-test.{DOMAIN}", self.manifests["Pod", f"{NAME}-test"]["spec"])
        assert pod.wait() == 0 and "hello" in pod.output(), pod.output() + pod.errors()

    def probe(self, pod: Container, name: str) -> bool:
        request = self.container[name]["httpGet"]
        [port] = [port["containerPort"] for port in self.container["ports"] if port["name"] == request["port"]]
        with contextlib.suppress(OSError), self.docker.network.connect(pod.spec.name, port) as connection:
            connection.sendall(f"GET {request['path']} HTTP/1.1\r\nHost: pod\r\nConnection: close\r\n\r\n".encode())
            return connection.recv(12).endswith(b" 200")
        return False

    def until_ready(self, *pods: Container) -> None:
        for pod in pods:
            for name in ("startupProbe", "livenessProbe", "readinessProbe"):
                pod.until(functools.partial(self.probe, pod, name), name)

    def delete(self, pod: Container) -> str:
        """Runs the hook before the stop, then sends SIGTERM. Returns what the hook has printed."""
        hook = pod.execute(*self.container["lifecycle"]["preStop"]["exec"]["command"])
        pod.send(signal.SIGTERM)
        assert (hook.returncode, pod.wait()) == (0, 0), hook.stdout + hook.stderr + pod.errors()[-2000:]
        return hook.stdout + hook.stderr

    def files(self, kind: str, name: str) -> dict[str, str]:
        data = self.manifests[kind, name]["data"]
        return {key: base64.b64decode(value).decode() if kind == "Secret" else value for key, value in data.items()}

    def _run(self, host: str, pod: Manifest, zone: str = "") -> Container:
        [container], name = pod["containers"], host.split(".")[0]
        spec = Spec(host, user=(pod["securityContext"]["runAsUser"], 1000))
        spec.read_only = {"/"} if container["securityContext"]["readOnlyRootFilesystem"] else set()
        fields = {"metadata.name": name, "status.podIP": self.docker.network.addresses[host],
                  "metadata.labels['topology.kubernetes.io/zone']": zone}
        for variable in container.get("env", []):
            source = variable.get("valueFrom", {})
            if secret := source.get("secretKeyRef"):
                value = self.files("Secret", secret["name"])[secret["key"]]
            else:
                value = fields[source["fieldRef"]["fieldPath"]] if source else _expanded(variable["value"], spec.environment)
            spec.environment[variable["name"]] = value
        spec.command = [_expanded(word, spec.environment) for word in container["command"]]
        volumes = {volume["name"]: volume for volume in pod["volumes"]}
        for mount in container["volumeMounts"]:
            spec.mounts[mount["mountPath"]] = self._volume(f"{mount['name']}-{name}", volumes.get(mount["name"]))
            spec.read_only |= {mount["mountPath"]} if mount.get("readOnly") else set()
        return self.docker.run(spec)

    def _volume(self, name: str, volume: Manifest | None) -> pathlib.Path:
        if volume is None:
            [claim] = self.manifests["StatefulSet", NAME]["spec"]["volumeClaimTemplates"]
            assert name.startswith(f"{claim['metadata']['name']}-{NAME}"), f"no volume is {name}"
            return self.docker.volume(name)
        folder, files = self.docker.volume(f"{name}-{len(self.docker.containers)}"), {}
        if "configMap" in volume:
            files = self.files("ConfigMap", volume["configMap"]["name"])
        elif "secret" in volume:
            files = self.files("Secret", volume["secret"]["secretName"])
        for key, text in files.items():
            (folder / key).write_text(text)
        return folder


def _expanded(text: str, variables: dict[str, str]) -> str:
    """Replaces `$(NAME)` as Kubernetes does."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda match: variables.get(match[1], match[0]) if match[1] else "$", text)


def _hosts(count: int) -> list[str]:
    return [f"{NAME}-{suffix}.{DOMAIN}" for suffix in [*range(count), "test"]]


def _one_node(image: Image, folder: pathlib.Path) -> None:
    for number, values in enumerate([SMALLEST, {"replicaCount": 1}]):
        with engine(image, folder / str(number), _hosts(1)) as docker:
            kubelet = Kubelet(docker, render(folder, values))
            kubelet.until_ready(pod := kubelet.start(0))
            pod.shell(" ".join(SAFE_TO_STOP))
            kubelet.test()


def _cluster(image: Image, folder: pathlib.Path) -> None:
    password = 'a "secret" \\ $(HOME)'
    with engine(image, folder, _hosts(4)) as docker:
        ports = [docker.network.publish(host, 9095) for host in _hosts(4)[:4]]
        kubelet = Kubelet(docker, render(folder, {
            "replicaCount": 4, "bindAddress": "$(POD_IP)", "auth": {"users": {"app": password}}, "logFormat": "json",
            "external": {"addresses": [f"localhost:{port}" for port in ports]},
            "config": {"offsets.topic.num.partitions": 1, "message.max.bytes": 10485760, "allow.everyone.if.no.acl.found": True,
                       "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
            "topics": [{"name": "greetings", "replicationFactor": 3}, {"name": "stock", "partitions": 2, "cleanupPolicy": "compact,delete"}]}))
        pods = [kubelet.start(0)]
        pods[0].until(lambda: kubelet.probe(pods[0], "startupProbe"), "startupProbe")
        assert not kubelet.probe(pods[0], "readinessProbe"), "a node is ready without a quorum"
        pods += [kubelet.start(number) for number in (1, 2, 3)]
        kubelet.until_ready(*pods)
        # From this ACL on, only super users may act as nodes of the cluster.
        pods[0].shell(f"kafka-acls --bootstrap-server {pods[0].spec.name}:9094 --command-config /mnt/shared/config/admin.properties "
                      "--add --allow-principal User:app --operation IdempotentWrite --cluster")
        kubelet.test()
        client = {"security.protocol": "SASL_SSL", "ssl.ca.pem": kubelet.files("Secret", f"{NAME}-tls")["ca.crt"],
                  "sasl.mechanism": "PLAIN", "sasl.username": "app", "sasl.password": password}
        until("the topics of the values", lambda: {"greetings", "stock"} <= clients.metadata(ports[0], client).topics.keys())
        assert clients.is_refused(ports[0], client | {"sasl.password": "wrong"}) and clients.is_refused(ports[0], {})
        without_certificate = {"security.protocol": "SSL", "ssl.ca.pem": client["ssl.ca.pem"]}
        assert all(clients.is_refused(docker.network.publish(pods[0].spec.name, port), without_certificate) for port in (9092, 9093, 9094))
        _replace_pods(kubelet, pods, ports, client)


def _replace_pods(kubelet: Kubelet, pods: list[Container], ports: list[int], client: clients.Settings) -> None:
    """Replaces pod 2. Meanwhile pod 1 is asked to stop, and has to wait for it."""
    clients.send(ports[0], "four nodes", client)
    kubelet.delete(pods[2])
    clients.send(ports[0], "three nodes", client)
    until("the quorum to miss node 2", lambda: "__cluster_metadata" in pods[1].execute(*SAFE_TO_STOP).stdout)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stopping = pool.submit(kubelet.delete, pods[1])
        until("the hook", lambda: "wait-seconds" in pods[1].shell("ps -o args") or stopping.done())
        clients.send(ports[0], "while the hook waits", client)
        assert not stopping.done(), stopping.result()
        pods[2] = kubelet.start(2)
        assert "may be stopped" in stopping.result()
    kubelet.until_ready(pods[2], kubelet.start(1))
    assert clients.read(ports[2], 3, client) == ["four nodes", "three nodes", "while the hook waits"]


SHORT_CHECKS = [("chart: one node passes `helm test`, without TLS and with it", _one_node)]
CHECKS = [
    ("chart: helm, kubectl and the schemas of Kubernetes accept it with popular values, and wrong values are named", _manifests_are_valid),
    ("chart: no value loses the nodes' rights, their authority, or the volumes of another quorum", _values_keep_the_cluster_whole),
    ("chart: the values of tiered storage become its settings, and its keys come from a secret", _tier_has_its_settings_and_keys),
    *SHORT_CHECKS,
    ("chart: four nodes with TLS and logins; a pod that is asked to stop waits for a missing one", _cluster),
]
