//! The queries of the lane `sql-figures`, written by hand. `clients/nexmark/Nexmark.java` has the same ones for Kafka Streams.

use std::error::Error;
use std::time::Duration;

use apache_avro::AvroSchema;
use clap::{Parser, ValueEnum};
use ottla_registry::serde::{Avro, use_registry};
use ottla_streams::{Streams, StreamsBuilder, TimeWindows, json};
use serde::{Deserialize, Serialize};

/// A worker of Connect has the same allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const HIGH_PRICE: i64 = 5000;
const WINDOW: Duration = Duration::from_secs(10);
const GRACE: Duration = Duration::from_secs(1);

/// Runs a query until the process is ended.
#[derive(Parser)]
struct NexmarkOptions {
    query: NexmarkQuery,
    format: ValueFormat,
    /// The broker.
    address: String,
    /// `application.id`, and the topic of the result.
    id: String,
    /// Folder for state.
    state: String,
    /// URL of the schema registry.
    registry: String,
}

#[derive(Clone, Copy, ValueEnum)]
enum NexmarkQuery {
    Filter,
    Sum,
    Join,
}

#[derive(Clone, Copy, ValueEnum)]
enum ValueFormat {
    Json,
    Avro,
}

#[derive(AvroSchema, Serialize, Deserialize, Clone)]
struct Bid {
    bidder: i64,
    price: i64,
    channel: String,
    url: String,
}

#[derive(AvroSchema, Serialize, Deserialize)]
struct Auction {
    item: String,
    seller: i64,
    category: i64,
}

#[derive(AvroSchema, Serialize, Deserialize)]
struct BidTotal {
    total: i64,
}

#[derive(AvroSchema, Serialize, Deserialize)]
struct ItemBid {
    bidder: i64,
    price: i64,
    item: String,
    seller: i64,
}
json!(Bid, Auction, BidTotal, ItemBid);

fn main() -> Result<(), Box<dyn Error>> {
    let options = NexmarkOptions::parse();
    use_registry(&options.registry, &[])?;
    let builder = StreamsBuilder::new();
    match options.format {
        ValueFormat::Json => over_json(&builder, options.query, &options.id),
        ValueFormat::Avro => over_avro(&builder, options.query, &options.id),
    }
    // The commit interval and the cache are the defaults of a stored query.
    let streams = Streams::new(&options.id, builder.build()?).bootstrap(&options.address).exactly_once();
    let streams = streams.set("commit.interval.ms", 100).set("statestore.cache.max.bytes", 10 << 20);
    Ok(streams.set("state.dir", &options.state).run()?)
}

fn over_json(builder: &StreamsBuilder, query: NexmarkQuery, result: &str) {
    let bids = builder.stream::<i64, Bid>("bids_json");
    match query {
        NexmarkQuery::Filter => {
            bids.filter(|_, bid| bid.price > HIGH_PRICE).to(result);
        }
        NexmarkQuery::Sum => {
            let windows = bids.group_by_key().windowed_by(TimeWindows::tumbling(WINDOW).grace(GRACE));
            let sums = windows.aggregate(|| 0_i64, |_, bid, sum| *sum += bid.price);
            sums.to_stream().map_values(|_, sum| sum.map(|total| BidTotal { total })).to(result);
        }
        NexmarkQuery::Join => {
            let auctions = builder.table::<i64, Auction>("auctions_json");
            bids.join_table(&auctions, |_, bid, auction| joined(bid, auction)).to(result);
        }
    }
}

fn over_avro(builder: &StreamsBuilder, query: NexmarkQuery, result: &str) {
    let bids = builder.stream::<i64, Avro<Bid>>("bids_avro");
    match query {
        NexmarkQuery::Filter => {
            bids.filter(|_, bid| bid.0.price > HIGH_PRICE).to(result);
        }
        NexmarkQuery::Sum => {
            let windows = bids.group_by_key().windowed_by(TimeWindows::tumbling(WINDOW).grace(GRACE));
            let sums = windows.aggregate(|| 0_i64, |_, bid, sum| *sum += bid.0.price);
            sums.to_stream().map_values(|_, sum| sum.map(|total| Avro(BidTotal { total }))).to(result);
        }
        NexmarkQuery::Join => {
            let auctions = builder.table::<i64, Avro<Auction>>("auctions_avro");
            bids.join_table(&auctions, |_, bid, auction| Avro(joined(&bid.0, &auction.0))).to(result);
        }
    }
}

fn joined(bid: &Bid, auction: &Auction) -> ItemBid {
    ItemBid { bidder: bid.bidder, price: bid.price, item: auction.item.clone(), seller: auction.seller }
}
