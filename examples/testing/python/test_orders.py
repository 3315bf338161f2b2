"""Tests with the fixture `ottla`, which the wheel gives to pytest."""
import pytest
from confluent_kafka import Consumer, Producer
from ottla import Cluster


def send(cluster: Cluster, *orders: str) -> None:
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, "enable.idempotence": True})
    for order in orders:
        producer.produce("orders", order)
        assert producer.flush(60) == 0


def read(cluster: Cluster, count: int) -> list[bytes | None]:
    with Consumer({"bootstrap.servers": cluster.bootstrap_servers, "group.id": "test", "auto.offset.reset": "earliest"}) as consumer:
        consumer.subscribe(["orders"])
        return [record.value() for record in consumer.consume(count, timeout=60)]


def test_order_is_written_once_despite_faults(ottla: Cluster) -> None:
    refused = ottla.fail("Produce", "NOT_ENOUGH_REPLICAS", times=2)
    lost = ottla.lose_answer("Produce")
    late = ottla.delay("Produce", seconds=0.1)
    send(ottla, "tea", "milk")
    assert [refused.met(), lost.met(), late.met()] == [2, 1, 1]
    ottla.restart()
    assert read(ottla, 2) == [b"tea", b"milk"]


@pytest.mark.ottla(nodes=3, settings={"compression.type": "zstd"})
def test_orders_go_on_without_one_node(ottla: Cluster) -> None:
    send(ottla, "tea")
    ottla.stop(2)
    send(ottla, "milk")
    ottla.start(2)
    assert read(ottla, 2) == [b"tea", b"milk"]
