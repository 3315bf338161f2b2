//! A producer: it writes an order each second, in Avro.

use crate::Failure;
use crate::records::{Order, now_ms};
use crate::stop::Stop;
use crate::topics::{ORDERS, PARTITIONS};
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, NewRecord, Producer, TopicPartition};
use ottla_registry::serde::Avro;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);
/// A new shop begins with the orders of ten minutes, so that there is something to see at once.
const PAST_ORDERS: i64 = 600;
/// One order of this many has a mistyped address, which makes a dead letter.
const MISTYPED_EVERY: i64 = 600;

/// Names with their countries.
const CUSTOMERS: [(&str, &str); 8] = [
    ("Ada", "GB"),
    ("Amara", "NG"),
    ("Bruno", "BR"),
    ("Chloé", "FR"),
    ("Grace", "US"),
    ("Jonas", "DE"),
    ("Priya", "IN"),
    ("Yuki", "JP"),
];
/// Products with their prices in cents.
const PRODUCTS: [(&str, i64); 6] =
    [("coffee", 1290), ("tea", 650), ("mug", 1400), ("grinder", 8900), ("kettle", 5490), ("filters", 380)];

pub(crate) async fn run(client: &Client, stop: &Stop) -> Result<(), Failure> {
    let producer = client.producer().start().await?;
    let mut number = count_orders(client).await?;
    if number == 0 {
        write_past(&producer).await?;
        number = PAST_ORDERS;
    }
    while stop.sleep(INTERVAL).await {
        number += 1;
        let order = order(number);
        producer.send(NewRecord::to(ORDERS).key(order.id.clone()).value(Avro(order))).await?;
    }
    Ok(producer.close().await?)
}

/// Returns how many orders were ever written, so that their numbers go on after a restart.
async fn count_orders(client: &Client) -> Result<i64, Failure> {
    let partitions = (0..PARTITIONS).map(|index| TopicPartition::new(ORDERS, index));
    let mut count = 0;
    for end in client.admin().describe(LogOffsets::of(partitions, At::Latest)).await?.into_values() {
        count += end?.map_or(0, |end| end.offset);
    }
    Ok(count)
}

/// `enqueue` does not wait for the broker, so these orders travel in a few batches.
async fn write_past(producer: &Producer) -> Result<(), Failure> {
    let begin_ms = now_ms() - PAST_ORDERS * 1000;
    for number in 1..=PAST_ORDERS {
        let order = order(number);
        let record = NewRecord::to(ORDERS).timestamp(begin_ms + number * 1000).key(order.id.clone());
        drop(producer.enqueue(record.value(Avro(order))).await?);
    }
    Ok(producer.flush().await?)
}

/// Makes up the order with this number.
fn order(number: i64) -> Order {
    let (customer, country) = pick(&CUSTOMERS, number);
    let (product, price) = pick(&PRODUCTS, number);
    let quantity = pick(&[1, 1, 1, 2, 3], number);
    let at = if number % MISTYPED_EVERY == MISTYPED_EVERY / 2 { '#' } else { '@' };
    Order {
        id: format!("order-{number}"),
        customer: customer.to_owned(),
        email: format!("{}{at}example.com", customer.to_lowercase()),
        country: country.to_owned(),
        product: product.to_owned(),
        quantity,
        cents: price * i64::from(quantity),
    }
}

/// Returns an item that looks random, and is always the same for one number.
fn pick<T: Copy>(items: &[T], number: i64) -> T {
    let mut hasher = DefaultHasher::new();
    (number, items.len()).hash(&mut hasher);
    items[usize::from(hasher.finish().to_le_bytes()[0]) % items.len()]
}

#[cfg(test)]
mod tests {
    use super::{PAST_ORDERS, order};

    #[test]
    fn new_shop_has_one_order_that_becomes_a_dead_letter() {
        assert_eq!((1..=PAST_ORDERS).filter(|number| !order(*number).email.contains('@')).count(), 1);
    }
}
