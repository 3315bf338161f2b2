// The two JavaScript clients register, read and evolve schemas of all three kinds. Arguments: URL USER PASSWORD.
const assert = require("node:assert/strict");
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");
// The package's index also loads the libraries of three clouds, which takes many seconds.
const { SchemaRegistryClient } = require("@confluentinc/schemaregistry/dist/schemaregistry-client");

const [url, username, password] = process.argv.slice(2);
const avro = (...fields) => JSON.stringify({ type: "record", name: "Order", namespace: "shop", fields });
const json = (properties) => JSON.stringify({ type: "object", properties, additionalProperties: false });
const proto = (fields) => `syntax = "proto3"; package shop; message Order { ${fields} }`;
const item = { name: "item", type: "string" };
// A first version, a compatible one, and an incompatible one.
const SCHEMAS = {
  AVRO: [avro(item), avro(item, { name: "count", type: "int", default: 1 }), avro({ ...item, type: "int" })],
  JSON: [
    json({ item: { type: "string" } }),
    json({ item: { type: "string" }, count: { type: "integer" } }),
    json({ item: { type: "integer" } }),
  ],
  PROTOBUF: [proto("string item = 1;"), proto("string item = 1; int32 count = 2;"), proto("int32 item = 1;")],
};

async function kafkajs(type, [first, second, broken]) {
  const client = () => new SchemaRegistry({ host: url, auth: { username, password } });
  const subject = `kafkajs-${type}`;
  const register = async (schema) => (await client().register({ type, schema }, { subject })).id;
  const ids = [await register(first), await register(second)];
  assert.equal(await client().getRegistryIdBySchema(subject, { type, schema: first }), ids[0]);
  assert.equal(await client().getLatestSchemaId(subject), ids[1]);
  const order = { item: "tea", count: 2 };
  assert.deepEqual({ ...(await client().decode(await client().encode(ids[1], order))) }, order);
  await assert.rejects(register(broken), { status: 409 });
}

async function confluent(schemaType, [first, second, broken]) {
  const basicAuthCredentials = { credentialsSource: "USER_INFO", userInfo: `${username}:${password}` };
  const client = () => new SchemaRegistryClient({ baseURLs: [url], basicAuthCredentials });
  const subject = `confluent js/${schemaType}`;
  const register = (schema) => client().register(subject, { schemaType, schema });
  const ids = [await register(first), await register(second)];
  assert.equal(await client().getId(subject, await client().getBySubjectAndId(subject, ids[0])), ids[0]);
  assert.equal((await client().getLatestSchemaMetadata(subject)).id, ids[1]);
  await assert.rejects(register(broken), { status: 409 });
  assert.deepEqual(await client().deleteSubject(subject), [1, 2]);
}

async function main() {
  for (const check of [kafkajs, confluent]) {
    for (const [type, schemas] of Object.entries(SCHEMAS)) {
      await check(type, schemas);
      console.log(`ok   the JavaScript client of ${check.name} registers, reads and evolves ${type}`);
    }
  }
}

main();
