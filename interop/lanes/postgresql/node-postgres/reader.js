// Prints what node-postgres reads from the server at a URL.
const { Client } = require("pg");

const QUERIES = [
  ["SELECT * FROM items WHERE id = ANY ($1) AND (seen < $2 OR seen IS NULL) ORDER BY id LIMIT $3", [[1, 2, 3], new Date("2026-03-01T10:05:00Z"), 5]],
  ["SELECT customer, count, cents FROM totals WHERE customer = $1", ["Ada"]],
  ["SELECT *, cents + $1 AS more, $2::bytea FROM orders WHERE is_paid = $3 ORDER BY id", [0.25, Buffer.from([0, 255]), true]],
];

async function main() {
  const client = new Client({ connectionString: process.argv[2] });
  await client.connect();
  for (const [text, values] of QUERIES) {
    const { fields, rows } = await client.query(text, values);
    console.log(JSON.stringify(fields.map((field) => [field.name, field.dataTypeID])));
    rows.forEach((row) => console.log(JSON.stringify(row)));
  }
  await client.end();
}

main();
