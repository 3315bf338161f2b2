//! The routes of v3. A path with `-` stands before the one with a parameter in its place.

mod acls;
mod clusters;
mod configs;
mod groups;
mod partitions;
mod records;
mod resource;
mod topics;

use super::request::{Route, route};

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    route!("GET /v3/clusters", "List the cluster", clusters::clusters),
    route!("GET ~", "Get the cluster", clusters::clusters),

    route!("GET ~/acls?resource_type&resource_name&pattern_type&principal&host&operation&permission", "Search ACLs", acls::search),
    route!("POST ~/acls", "Create an ACL", acls::create).body("Acl").status(201),
    route!("POST ~/acls:batch", "Create ACLs", acls::create_all).body("Acls").status(204),
    route!("DELETE ~/acls?resource_type&resource_name&pattern_type&principal&host&operation&permission", "Delete ACLs", acls::delete),

    route!("GET ~/broker-configs", "List the configs of all brokers together", configs::show),
    route!("POST ~/broker-configs:alter", "Change configs of all brokers together", configs::alter).body("ConfigChanges").status(204),
    route!("GET ~/broker-configs/{name}", "Get a config of all brokers together", configs::show),
    route!("PUT ~/broker-configs/{name}", "Set a config of all brokers together", configs::set).body("ConfigValue").status(204),
    route!("DELETE ~/broker-configs/{name}", "Reset a config of all brokers together", configs::reset).status(204),

    route!("GET ~/brokers", "List brokers", clusters::brokers),
    route!("GET ~/brokers/{broker_id}", "Get a broker", clusters::brokers),
    route!("GET ~/brokers/-/configs", "List the configs of each broker", configs::of_all_brokers),
    route!("GET ~/brokers/{broker_id}/configs", "List the configs of a broker", configs::show),
    route!("POST ~/brokers/{broker_id}/configs:alter", "Change configs of a broker", configs::alter).body("ConfigChanges").status(204),
    route!("GET ~/brokers/{broker_id}/configs/{name}", "Get a config of a broker", configs::show),
    route!("PUT ~/brokers/{broker_id}/configs/{name}", "Set a config of a broker", configs::set).body("ConfigValue").status(204),
    route!("DELETE ~/brokers/{broker_id}/configs/{name}", "Reset a config of a broker", configs::reset).status(204),
    route!("GET ~/brokers/{broker_id}/partition-replicas", "List the replicas on a broker", partitions::replicas_of_broker),

    route!("GET ~/consumer-groups", "List consumer groups", groups::show),
    route!("GET ~/consumer-groups/{consumer_group_id}", "Get a consumer group", groups::show),
    route!("GET ~/consumer-groups/{consumer_group_id}/consumers", "List the members of a group", groups::consumers),
    route!("GET ~/consumer-groups/{consumer_group_id}/consumers/{consumer_id}", "Get a member", groups::consumers),
    route!("GET ~/consumer-groups/{consumer_group_id}/consumers/{consumer_id}/assignments", "List the partitions of a member", groups::assignments),
    route!("GET ~/consumer-groups/{consumer_group_id}/consumers/{consumer_id}/assignments/{topic_name}/partitions/{partition_id}", "Get a partition of a member", groups::assignments),
    route!("GET ~/consumer-groups/{consumer_group_id}/lag-summary", "Get the total and the largest lag", groups::lag_summary),
    route!("GET ~/consumer-groups/{consumer_group_id}/lags", "List the lags of a group", groups::lags),
    route!("GET ~/consumer-groups/{consumer_group_id}/lags/{topic_name}/partitions/{partition_id}", "Get the lag in a partition", groups::lags),

    route!("GET ~/topics?includeAuthorizedOperations", "List topics", topics::show),
    route!("POST ~/topics", "Create a topic", topics::create).body("NewTopic").status(201),
    route!("GET ~/topics/{topic_name}?include_authorized_operations", "Get a topic", topics::show),
    route!("PATCH ~/topics/{topic_name}", "Add partitions", topics::grow).body("PartitionsCount"),
    route!("DELETE ~/topics/{topic_name}", "Delete a topic", topics::delete).status(204),

    route!("GET ~/topics/-/configs", "List the configs of each topic", configs::of_all_topics),
    route!("POST ~/topics/-/configs:alter", "Change configs of several topics", configs::alter_topics).body("TopicsConfigChanges").status(204),
    route!("GET ~/topics/{topic_name}/configs", "List the configs of a topic", configs::show),
    route!("POST ~/topics/{topic_name}/configs:alter", "Change configs of a topic", configs::alter).body("ConfigChanges").status(204),
    route!("GET ~/topics/{topic_name}/configs/{name}", "Get a config of a topic", configs::show),
    route!("PUT ~/topics/{topic_name}/configs/{name}", "Set a config of a topic", configs::set).body("ConfigValue").status(204),
    route!("DELETE ~/topics/{topic_name}/configs/{name}", "Reset a config of a topic", configs::reset).status(204),

    route!("GET ~/topics/-/partitions/-/reassignment", "List reassignments", partitions::reassignments),
    route!("GET ~/topics/{topic_name}/partitions/-/reassignment", "List the reassignments of a topic", partitions::reassignments),
    route!("GET ~/topics/{topic_name}/partitions", "List partitions", partitions::show),
    route!("GET ~/topics/{topic_name}/partitions/{partition_id}", "Get a partition", partitions::show),
    route!("GET ~/topics/{topic_name}/partitions/{partition_id}/offset?offset_type", "Get the first and the next offset", partitions::offsets),
    route!("GET ~/topics/{topic_name}/partitions/{partition_id}/reassignment", "Get the reassignment of a partition", partitions::reassignments),
    route!("GET ~/topics/{topic_name}/partitions/{partition_id}/replicas", "List replicas", partitions::replicas),
    route!("GET ~/topics/{topic_name}/partitions/{partition_id}/replicas/{broker_id}", "Get a replica", partitions::replicas),

    route!("POST ~/topics/{topic_name}/records", "Produce one record, or a stream of them", records::produce).body("Record").streamed(),
    route!("POST ~/topics/{topic_name}/records:batch", "Produce a batch", records::produce_batch).body("Batch").status(207),
    route!("GET ~/topics/{topic_name}/records?from&at&partition&key&partitions&filter&key_format&value_format&isolation&limit&rest",
        "Search records, or follow them with Accept: text/event-stream", records::search),
];
