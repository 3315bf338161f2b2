//! The routes of v2. The media type of a request chooses the format of keys and values.

mod consumers;
mod produce;
mod topics;

use super::request::{Route, route};

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    route!("GET /", "Check that the proxy is up", topics::root),
    route!("POST /", "Check that the proxy is up", topics::root),
    route!("GET /brokers", "List brokers", topics::brokers),
    route!("GET /topics", "List topics", topics::names),
    route!("GET /topics/{topic_name}", "Get a topic", topics::topic),
    route!("POST /topics/{topic_name}", "Produce to a topic", produce::produce).body("RecordsV2"),
    route!("GET /topics/{topic_name}/partitions", "List partitions", topics::partitions),
    route!("GET /topics/{topic_name}/partitions/{partition_id}", "Get a partition", topics::partition),
    route!("POST /topics/{topic_name}/partitions/{partition_id}", "Produce to a partition", produce::produce).body("RecordsV2"),
    route!("GET /topics/{topic_name}/partitions/{partition_id}/offsets", "Get the first and the next offset", topics::offsets),

    route!("POST /consumers/{group}", "Create a consumer instance", consumers::create).body("NewInstance"),
    route!("DELETE /consumers/{group}/instances/{instance}", "Delete a consumer instance", consumers::delete).status(204),
    route!("POST /consumers/{group}/instances/{instance}/subscription", "Subscribe", consumers::subscribe).body("Subscription").status(204),
    route!("GET /consumers/{group}/instances/{instance}/subscription", "Get the subscription", consumers::subscription),
    route!("DELETE /consumers/{group}/instances/{instance}/subscription", "Unsubscribe", consumers::unsubscribe).status(204),
    route!("POST /consumers/{group}/instances/{instance}/assignments", "Assign partitions", consumers::assign).body("Partitions").status(204),
    route!("GET /consumers/{group}/instances/{instance}/assignments", "Get the assigned partitions", consumers::assignment),
    route!("GET /consumers/{group}/instances/{instance}/records?timeout&max_bytes", "Read records", consumers::records),
    route!("POST /consumers/{group}/instances/{instance}/offsets?async", "Commit offsets", consumers::commit).body("Offsets"),
    route!("GET /consumers/{group}/instances/{instance}/offsets", "Get committed offsets", consumers::committed).body("Partitions"),
    route!("POST /consumers/{group}/instances/{instance}/positions", "Seek to offsets or times", consumers::seek).body("Offsets").status(204),
    route!("POST /consumers/{group}/instances/{instance}/positions/beginning", "Seek to the beginning", consumers::seek_beginning).body("Partitions").status(204),
    route!("POST /consumers/{group}/instances/{instance}/positions/end", "Seek to the end", consumers::seek_end).body("Partitions").status(204),
];
