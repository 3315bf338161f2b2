//! The values of the shop's topics.

use apache_avro::AvroSchema;
use ottla_client::json;
use serde::{Deserialize, Serialize};
use std::time::{SystemTime, UNIX_EPOCH};

/// What a customer has bought. The key of its record is the order's id.
#[derive(AvroSchema, Serialize, Deserialize, Clone, Debug)]
#[avro(namespace = "shop")]
pub(crate) struct Order {
    pub(crate) id: String,
    pub(crate) customer: String,
    pub(crate) email: String,
    pub(crate) country: String,
    pub(crate) product: String,
    pub(crate) quantity: i32,
    /// The price of all pieces.
    pub(crate) cents: i64,
}

/// The sales of one product so far. The key of its record is the product.
#[derive(Serialize, Deserialize, Default, Debug)]
pub(crate) struct Revenue {
    pub(crate) orders: i64,
    pub(crate) cents: i64,
}

/// A confirmation that waits to be sent.
#[derive(Serialize, Deserialize, Debug)]
pub(crate) struct Email {
    pub(crate) to: String,
    pub(crate) subject: String,
}

json!(Revenue, Email);

/// Returns the time as the timestamp of a record.
pub(crate) fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| i64::try_from(time.as_millis()).unwrap_or(i64::MAX))
}
