// Starts a producer or a consumer of KafkaJS with its defaults for each line of input. runner/mirrors/restarts.py has the protocol.
import { createInterface } from "node:readline";
import kafkajs from "kafkajs";

async function produce(kafka, topic) {
  const producer = kafka.producer();
  await producer.connect();
  for (const value of ["0", "1", "2"]) await producer.send({ topic, messages: [{ value }] });
  console.log(topic, "produce done");
}

async function consume(kafka, topic) {
  const consumer = kafka.consumer({ groupId: topic });
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || console.log(topic, "consume failed", payload.error.message));
  await consumer.connect();
  await consumer.subscribe({ topic });
  await consumer.run({ eachMessage: async ({ message }) => console.log(topic, "consume", message.offset) });
}

console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [verb, address, topic] = line.split(" ");
  const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING });
  ({ produce, consume })[verb](kafka, topic).catch((error) => console.log(topic, verb, "failed", error.message));
}
