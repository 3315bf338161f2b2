"""Times the next records of a topic: ADDRESS TOPIC COUNT. The column `version` holds the microsecond of a row's commit."""
import json
import re
import sys
import time

from confluent_kafka import OFFSET_END, Consumer, TopicPartition

PATIENCE_S = 120
VERSION = re.compile(rb'"after":\{"id":\d+,"version":(\d+)')


def main(address: str, topic: str, count: str) -> None:
    consumer = Consumer({"bootstrap.servers": address, "group.id": "unused", "enable.auto.commit": False,
                         "enable.partition.eof": True, "isolation.level": "read_committed"})
    consumer.assign([TopicPartition(topic, 0, OFFSET_END)])
    consumer.poll(PATIENCE_S)
    print("at the end of the topic", flush=True)
    arrivals: list[tuple[float, int]] = []
    while len(arrivals) < int(count):
        record = consumer.poll(PATIENCE_S)
        if record is None:
            raise SystemExit(f"only {len(arrivals)} of {count} records have arrived")
        if not record.error() and (version := VERSION.search(record.value() or b"")):
            arrivals.append((time.time(), int(version[1])))
    delays = sorted(1000 * arrival - committed / 1000 for arrival, committed in arrivals)
    print(json.dumps({"first_s": arrivals[0][0], "p99_ms": delays[len(delays) * 99 // 100]}))


if __name__ == "__main__":
    main(*sys.argv[1:])
