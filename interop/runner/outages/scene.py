"""The topics and offsets that the clients of one outage find. Their places are fixed, so that both servers lose the same replicas."""
import contextlib
import itertools
from typing import Any

from ..nodes import Cluster
from ..site import Site, coordinator_partition, kafka
from ..waiting import PATIENCE_S, until
from .faults import Outage

REPLICAS = [1, 2, 3]
PARTITIONS = 20
# The topic `orders` has RECORDS records, and each group has committed the offset COMMITTED in it.
RECORDS = 10
COMMITTED = 7
COMPACTED = {"cleanup.policy": "compact"}
# Kafka withholds stable offsets while a write to their partition of `__consumer_offsets` waits. So groups that write have their own one,
# and so have the idle groups whose offsets a transaction has committed.
GROUP_PARTITIONS = QUIET, BUSY, TRANSACTIONAL = range(3)


def create_internal_topics(cluster: Cluster) -> None:
    """Makes node 1 the coordinator of all groups and transactions."""
    admin = kafka().admin.AdminClient(cluster.client)
    _create(admin, "__consumer_offsets", [REPLICAS] * len(GROUP_PARTITIONS), COMPACTED)
    _create(admin, "__transaction_state", [REPLICAS], COMPACTED)


def group_in(partition: int, name: str) -> str:
    """Returns a group id in a partition of `__consumer_offsets`."""
    groups = (f"{name}-{number}" for number in itertools.count())
    return next(group for group in groups if coordinator_partition(group, len(GROUP_PARTITIONS)) == partition)


def _create(admin: Any, topic: str, assignment: list[list[int]], settings: dict[str, str]) -> None:
    wanted = kafka().admin.NewTopic(topic, len(assignment), replica_assignment=assignment, config=settings)
    admin.create_topics([wanted], operation_timeout=PATIENCE_S, request_timeout=PATIENCE_S)[topic].result()


class OutageScene(Site):
    """The brokers that run throughout an outage. A client that began with a paused broker would wait for it by chance."""

    def __init__(self, cluster: Cluster, outage: Outage) -> None:
        super().__init__(",".join(node.address for node in cluster.brokers if node.number not in outage.killed + outage.paused))
        self.label = outage.label
        self.leader = cluster.nodes[0]
        # The broker of the topics with one replica. It is never fenced.
        self.healthy = 2 if outage.replaces_leader else 1
        self.admin = kafka().admin.AdminClient(self.client)
        self.orders = self.replicated_topic(f"{self.label}-orders")
        self.table = self.replicated_topic(f"{self.label}-table", PARTITIONS, COMPACTED)
        # Producers write to these two topics.
        self.replicated = self.replicated_topic(f"{self.label}-replicated")
        self.single = self.single_topic(f"{self.label}-single", PARTITIONS)
        self.produce(self.orders, ({"value": str(number)} for number in range(RECORDS)), {"enable.idempotence": True})
        self.produce(self.table, ({"key": str(number), "value": "row", "partition": number} for number in range(PARTITIONS)),
                     {"enable.idempotence": True})

    def replicated_topic(self, topic: str, partitions: int = 1, settings: dict[str, str] | None = None) -> str:
        """Creates a topic that node 1 leads, and returns its name."""
        _create(self.admin, topic, [REPLICAS] * partitions, settings or {})
        return topic

    def single_topic(self, topic: str, partitions: int = 1) -> str:
        """Creates a topic with one replica on a healthy broker, and returns its name."""
        _create(self.admin, topic, [[self.healthy]] * partitions, {"min.insync.replicas": "1"})
        return topic

    def commit(self, group: str) -> None:
        """Gives a group its offset in `orders`."""
        def is_committed() -> bool:
            offsets = kafka().ConsumerGroupTopicPartitions(group, [kafka().TopicPartition(self.orders, 0, COMMITTED)])
            with contextlib.suppress(kafka().KafkaException):
                return not self.admin.alter_consumer_group_offsets([offsets])[group].result().topic_partitions[0].error
            return False

        until(f"{group} has an offset", is_committed)

    def commit_in_transaction(self, group: str) -> None:
        """Commits the same offset again, as an exactly-once application that then ends."""
        producer = self.producer({"transactional.id": group})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        offsets = [kafka().TopicPartition(self.orders, 0, COMMITTED)]
        with contextlib.closing(kafka().Consumer(self.client | {"group.id": group})) as consumer:
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), PATIENCE_S)
        producer.commit_transaction(PATIENCE_S)

    def stored_values(self) -> list[str]:
        """Returns the values of all records in the topics of the producers."""
        places = [(self.replicated, 0), *((self.single, partition) for partition in range(PARTITIONS))]
        unread = set(places)
        values: list[str] = []

        def read_more() -> bool:
            for record in consumer.consume(1000, 0.2):
                if not record.error():
                    values.append(record.value().decode())
                elif record.error().code() == kafka().KafkaError._PARTITION_EOF:
                    unread.discard((record.topic(), record.partition()))
            return not unread

        settings = {"group.id": "count", "enable.auto.commit": False, "enable.partition.eof": True, "isolation.level": "read_uncommitted"}
        with contextlib.closing(kafka().Consumer(self.client | settings)) as consumer:
            consumer.assign([kafka().TopicPartition(*place, 0) for place in places])
            until("the topics of the producers are read", read_more, lambda: unread)
        return values
