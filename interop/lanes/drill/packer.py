"""A worker of the queue of orders. Its argument is its settings as JSON. It prints each order that it has done, and each confirmation."""
import json
import signal
import sys
import threading

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

# The magic byte and the schema id.
PAYLOAD_START = 5


def main(settings: str) -> None:
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    consumer = ShareConsumer(json.loads(settings) | {"share.acknowledgement.mode": "explicit"})
    consumer.subscribe(["shop.public.orders"])
    while not stopped.is_set():
        try:
            serve(consumer)
        except KafkaException as error:
            print(error, file=sys.stderr, flush=True)
    consumer.close()


def serve(consumer: ShareConsumer) -> None:
    records = [record for record in consumer.poll(1) if record.error() is None]
    if not records:
        return
    say("done", [record.key() for record in records])
    for record in records:
        consumer.acknowledge(record, AcknowledgeType.ACCEPT)
    confirmed = {place.partition for place, error in consumer.commit_sync(10).items() if error is None}
    say("confirmed", [record.key() for record in records if record.partition() in confirmed])


def say(verb: str, keys: list[bytes]) -> None:
    """Prints the keys, each of which is a positive long in Avro."""
    orders = (sum((byte & 0x7F) << 7 * at for at, byte in enumerate(key[PAYLOAD_START:])) >> 1 for key in keys)
    sys.stdout.write("".join(f"{verb} {order}\n" for order in orders))
    sys.stdout.flush()


if __name__ == "__main__":
    main(sys.argv[1])
