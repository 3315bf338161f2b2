"""The image with the suffix -java runs a Java plug-in."""
import json
import pathlib

from ..java_plugins.site import NUMBERS, samples
from . import archive
from .engine import Spec, engine

WORKER = """bootstrap.servers=localhost:9092
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
offset.storage.file.filename=/tmp/offsets
plugin.path=/plugins
producer.compression.type=snappy
"""


def _runs_a_plugin(_: archive.Image, folder: pathlib.Path) -> None:
    """Snappy is native code in a jar, and the prefix needs the locale to pass through the log."""
    image = archive.unpack(archive.build(folder / "built", words=["--java"]), folder / "unpacked")
    assert "-java-image-" in image.archive.name, image.archive
    with engine(image, folder) as docker:
        broker = docker.run(Spec(mounts={"/plugins": samples()}, read_only={"/plugins"}))
        broker.until_logged("Kafka Server started")
        broker.put("/tmp/worker.properties", WORKER)
        broker.put("/tmp/n.json", json.dumps({"name": "n", "connector.class": NUMBERS, "topic": "n", "end": "2", "prefix": "é"}))
        found = broker.shell("connect-standalone /tmp/worker.properties /tmp/n.json > /tmp/log 2>&1 & "
                             "kafka-console-consumer --bootstrap-server localhost:9092 --topic n --from-beginning --max-messages 2 "
                             "--timeout-ms 120000; kill $!; wait; cat /tmp/log")
        assert found.startswith("é0\né1\n") and "a plug-in prints é" in found, found


CHECKS = [("java: the image with the suffix -java runs a Java connector", _runs_a_plugin)]
