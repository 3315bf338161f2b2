"""A worker with one MQTT source, whose name is also its Kafka topic and the first level of its filter."""
from typing import Any, Self

from ..connect.kills import SHORTEST_SESSION
from ..connect.worker import Settings, Worker
from ..servers import Node
from ..waiting import until

# The new worker joins its group sooner.
SESSION = SHORTEST_SESSION | {"session.timeout.ms": "1000"}


class SourceWorker(Worker):
    """It runs within a `with` block."""

    def __init__(self, node: Node, name: str, settings: Settings | None = None) -> None:
        super().__init__(node, f"{name}-workers", settings)
        self.node, self.name = node, name

    def __enter__(self) -> Self:
        self.start()
        return self

    def config(self, uri: str, settings: Settings | None = None) -> Settings:
        return {"connector.class": "io.confluent.connect.mqtt.MqttSourceConnector", "mqtt.server.uri": uri, "mqtt.topics": f"{self.name}/#",
                "kafka.topic": self.name, "mqtt.qos": "1", "mqtt.clean.session.enabled": "false",
                "value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter"} | (settings or {})

    def subscribe(self, uri: str, settings: Settings | None = None) -> None:
        """Returns when the server has confirmed the subscription."""
        self.configure(self.name, self.config(uri, settings))
        until("the source has subscribed", lambda: self.offset().get("has_session"), self.task)

    def offset(self) -> dict[str, Any]:
        status, body, _ = self.call("GET", f"/connectors/{self.name}/offsets")
        return dict(body["offsets"][0]["offset"]) if status == 200 and body["offsets"] else {}

    def count(self) -> int:
        """Returns the number of committed messages."""
        return int(self.offset().get("messages", 0))

    def task(self) -> str:
        """Returns the state of the task and its trace."""
        status, body, _ = self.call("GET", f"/connectors/{self.name}/status")
        return f"{body['tasks'][0]['state']}: {body['tasks'][0].get('trace', '')}" if status == 200 and body["tasks"] else ""

    def wait_for_words(self, state: str, words: str) -> None:
        until(f"the task is {state} with {words!r}", lambda: (task := self.task()).startswith(state) and words in task, self.task)

    def values(self) -> list[str]:
        """Returns the committed values of the topic."""
        return self.node.tool("console-consumer", "--topic", self.name, "--partition", "0", "--offset", "earliest",
                              "--isolation-level", "read_committed", "--timeout-ms", "1500").splitlines()

    def wait_for_values(self, expected: list[str]) -> list[str]:
        """Returns the values when each expected one has arrived. Their first arrivals must be in order."""
        values: list[str] = []

        def is_whole() -> bool:
            values[:] = self.values() if self.count() >= len(expected) else []
            return expected[-1] in values

        until("the last message is in the topic", is_whole, lambda: (self.offset(), self.task()), pause_s=0.2)
        assert list(dict.fromkeys(values)) == expected, f"{len(set(expected) - set(values))} messages are lost, or the order differs"
        return values
