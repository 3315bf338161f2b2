"""Reads what writer.py produces until its input has a line: `reader.py ADDRESS TOPIC GROUP`.

Prints `read N` when N records of each partition have come, and commits its offsets. A number that comes twice, too early or not
at all ends it with an error.
"""
import select
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

PARTITIONS = 3


def main(address: str, topic: str, group: str) -> None:
    """Reads until told to end."""
    consumer = Consumer({"bootstrap.servers": address, "group.id": group, "auto.commit.interval.ms": 500,
                         "auto.offset.reset": "error", "socket.timeout.ms": 10000})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
    expected = [0] * PARTITIONS
    while not select.select([sys.stdin], [], [], 0)[0]:
        for record in consumer.consume(1000, 0.2):
            if record.error():
                print(record.error(), file=sys.stderr, flush=True)
            elif int(record.value()) == expected[record.partition()]:
                expected[record.partition()] += 1
            else:
                sys.exit(f"partition {record.partition()} has {record.value()}, expected {expected[record.partition()]}")
        print("read", min(expected), flush=True)
    consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
