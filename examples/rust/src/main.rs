//! Runs the example that the first argument names, against `ottla` on this machine.

mod consume;
mod produce;
mod queue;
mod schema;
mod transaction;
mod word_count;

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    match std::env::args().nth(1).as_deref() {
        Some("produce") => produce::main(),
        Some("consume") => consume::main(),
        Some("transaction") => transaction::main(),
        Some("queue") => queue::main(),
        Some("schema") => schema::main(),
        Some("word-count") => word_count::main(),
        _ => Err("name an example: produce, consume, transaction, queue, schema or word-count".into()),
    }
}
