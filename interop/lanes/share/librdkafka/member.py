"""A member of a share group with librdkafka. interop/runner/share/members.py describes its arguments and lines."""
import signal
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, KafkaException, Message, ShareConsumer


def main(address: str, group: str, topic: str, pattern: str, work_ms: str) -> None:
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    consumer = ShareConsumer({"bootstrap.servers": address, "group.id": group, "share.acknowledgement.mode": "explicit",
                              "max.poll.records": 50})
    consumer.subscribe([topic])
    while not stopped.is_set():
        try:
            serve(consumer, pattern.split(","), int(work_ms))
        except KafkaException as error:
            print(error, file=sys.stderr, flush=True)
    consumer.close()


def serve(consumer: ShareConsumer, pattern: list[str], work_ms: int) -> None:
    records = [record for record in consumer.poll(0.2) if record.error() is None]
    if not records:
        return
    for record in records:
        say("got", record, (record.key() or b"").decode())
    time.sleep(work_ms / 1000)
    for record in records:
        consumer.acknowledge(record, AcknowledgeType[decision(pattern, record).upper()])
    confirmed = {place.partition for place, error in consumer.commit_sync(10).items() if error is None}
    for record in records:
        if record.partition() in confirmed:
            say("confirmed", record, decision(pattern, record))


def decision(pattern: list[str], record: Message) -> str:
    entry = pattern[record.offset() % len(pattern)]
    if entry != "retry":
        return entry
    return "release" if record.delivery_count() == 1 else "accept"


def say(verb: str, record: Message, last: str) -> None:
    sys.stdout.write(f"{verb} {record.partition()} {record.offset()} {time.time_ns() // 1_000_000} {last}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main(*sys.argv[1:])
