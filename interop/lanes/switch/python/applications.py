"""Starts a producer or a consumer of librdkafka or aiokafka with its defaults for each line of input.

runner/mirrors/restarts.py has the protocol.
"""
import asyncio
import importlib
import sys
import threading

LIBRARY = importlib.import_module(sys.argv[1])
VALUES = [b"0", b"1", b"2"]


def say(line: str) -> None:
    """Writes a line at once, because the threads share the output."""
    sys.stdout.write(f"{line}\n")


def librdkafka_produce(address: str, topic: str) -> None:
    producer = LIBRARY.Producer({"bootstrap.servers": address})
    errors: list[object] = []
    for value in VALUES:
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if errors[-1]:
            raise RuntimeError(errors[-1])


def librdkafka_consume(address: str, topic: str) -> None:
    consumer = LIBRARY.Consumer({"bootstrap.servers": address, "group.id": topic})
    consumer.subscribe([topic])
    while not (message := consumer.poll()).error():
        say(f"{topic} consume {message.offset()}")
    raise RuntimeError(message.error())


async def aiokafka_produce(address: str, topic: str) -> None:
    async with LIBRARY.AIOKafkaProducer(bootstrap_servers=address) as producer:
        for value in VALUES:
            await producer.send_and_wait(topic, value)


async def aiokafka_consume(address: str, topic: str) -> None:
    async with LIBRARY.AIOKafkaConsumer(topic, bootstrap_servers=address, group_id=topic) as consumer:
        async for message in consumer:
            say(f"{topic} consume {message.offset}")


def run(verb: str, address: str, topic: str) -> None:
    try:
        if LIBRARY.__name__ == "aiokafka":
            asyncio.run({"produce": aiokafka_produce, "consume": aiokafka_consume}[verb](address, topic))
        else:
            {"produce": librdkafka_produce, "consume": librdkafka_consume}[verb](address, topic)
        say(f"{topic} {verb} done")
    except Exception as error:  # noqa: BLE001 (the lane reports every error)
        say(f"{topic} {verb} failed {error!r}")


say("ready")
for command in sys.stdin:
    threading.Thread(target=run, args=command.split(), daemon=True).start()
