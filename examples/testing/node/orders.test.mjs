import assert from "node:assert/strict";
import { test } from "node:test";
import { Kafka, logLevel } from "kafkajs";
import { start } from "ottla";

test("an order is written once despite faults", async (t) => {
  const ottla = await start();
  t.after(() => ottla.close());
  const kafka = new Kafka({ brokers: ottla.brokers, logLevel: logLevel.NOTHING });
  const faults = [await ottla.fail("Produce", "NOT_ENOUGH_REPLICAS"), await ottla.loseAnswer("Produce"), await ottla.delay("Produce", 100)];

  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "tea" }] });
  await producer.disconnect();
  assert.deepEqual(await Promise.all(faults.map((fault) => fault.met())), [1, 1, 1]);

  await ottla.restart();
  const admin = kafka.admin();
  await admin.connect();
  const [{ high }] = await admin.fetchTopicOffsets("orders");
  await admin.disconnect();
  assert.equal(high, "1");
});

test("a wrong setting is named", async () => {
  await assert.rejects(start({ settings: { "num.partitions": "many" } }), /num.partitions/);
});
