//! The operations that brokers allow to this client (KIP-430).

use super::acls::Operation;
use crate::admin::topics::metadata_request;
use crate::admin::{Admin, Describe, is_unsupported, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::connection::Layouts;
use ottla_messages::describe_cluster::DescribeClusterRequest;
use ottla_messages::describe_groups::{self, DescribeGroupsRequest};
use ottla_messages::metadata;
use ottla_wire::ErrorCode;

/// The bits of a response that reports nothing.
const UNTOLD: i32 = i32::MIN;

/// What this client may do with the cluster, a topic or a group.
#[derive(Clone, Debug)]
pub struct Authorized(Resource);

#[derive(Clone, Debug)]
enum Resource {
    Cluster,
    Topic(String),
    Group(String),
}

/// A set of operations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Operations(i32);

impl Authorized {
    /// The operations on the cluster.
    #[must_use]
    pub fn cluster() -> Authorized {
        Authorized(Resource::Cluster)
    }

    /// The operations on a topic, which must exist.
    pub fn topic(name: impl Into<String>) -> Authorized {
        Authorized(Resource::Topic(name.into()))
    }

    /// The operations on a group of any type.
    pub fn group(name: impl Into<String>) -> Authorized {
        Authorized(Resource::Group(name.into()))
    }
}

impl Operations {
    /// Every operation. It also stands for a broker that reports none, so that its refusal decides.
    pub const ALL: Operations = Operations(-1);
    /// No operation.
    pub const NONE: Operations = Operations(0);

    /// Returns whether the set has this operation.
    #[must_use]
    pub fn allows(self, operation: Operation) -> bool {
        self.0 >> (operation as i8) & 1 == 1
    }

    fn of(bits: i32) -> Operations {
        if bits == UNTOLD { Operations::ALL } else { Operations(bits) }
    }
}

impl Describe for Authorized {
    /// A topic or group that the client may not describe is an error.
    type Description = Operations;

    async fn describe(self, admin: &Admin) -> Result<Operations, RequestError> {
        let bits = match self.0 {
            Resource::Cluster => of_cluster(admin).await,
            Resource::Topic(name) => of_topic(admin, &name).await,
            Resource::Group(name) => of_group(admin, &name).await,
        };
        bits.map(Operations::of)
    }
}

async fn of_cluster(admin: &Admin) -> Result<i32, RequestError> {
    let request = DescribeClusterRequest {
        endpoint_type: admin.cluster().endpoint_type(),
        include_cluster_authorized_operations: true,
        ..DescribeClusterRequest::default()
    };
    let reply = match admin.ask(&Route::Any, &request).await {
        // Kafka before 2.8.
        Err(error) if is_unsupported(&error) => return Ok(UNTOLD),
        reply => reply?,
    };
    let response = read(&reply)?;
    item("the cluster", response.error_code, response.error_message.as_deref())?;
    Ok(response.cluster_authorized_operations)
}

async fn of_topic(admin: &Admin, name: &str) -> Result<i32, RequestError> {
    let mut request = metadata_request(Some(&[name]));
    request.include_topic_authorized_operations = true;
    let request = Layouts::of(metadata::AUTHORIZED_OPERATIONS, request, |older| {
        older.include_topic_authorized_operations = false
    });
    let reply = admin.ask(&Route::Any, &request).await?;
    let response = read(&reply)?;
    let found = response.topics.first().ok_or_else(|| missing(format_args!("topic {name}")))?;
    item(format_args!("topic {name}"), found.error_code, None)?;
    Ok(found.topic_authorized_operations)
}

async fn of_group(admin: &Admin, name: &str) -> Result<i32, RequestError> {
    let request = DescribeGroupsRequest { groups: vec![name.into()], include_authorized_operations: true };
    let request = Layouts::of(describe_groups::AUTHORIZED_OPERATIONS, request, |older| {
        older.include_authorized_operations = false
    });
    let reply = admin.ask(&Route::Group(name.to_owned()), &request).await?;
    let response = read(&reply)?;
    let found = response.groups.first().ok_or_else(|| missing(format_args!("group {name}")))?;
    if ErrorCode::from_code(found.error_code) != ErrorCode::GROUP_ID_NOT_FOUND {
        item(format_args!("group {name}"), found.error_code, found.error_message.as_deref())?;
        return Ok(found.authorized_operations);
    }
    of_newer_group(admin, name).await
}

/// Each type of group that is newer than the classic one has its own request.
async fn of_newer_group(admin: &Admin, name: &str) -> Result<i32, RequestError> {
    use ottla_messages::{consumer_group_describe, share_group_describe, streams_group_describe};
    let route = Route::Group(name.to_owned());
    macro_rules! bits {
        ($($module:ident::$request:ident),*) => {$(
            let mut request = $module::$request::default();
            (request.group_ids, request.include_authorized_operations) = (vec![name.into()], true);
            if let Ok(reply) = admin.ask(&route, &request).await
                && let Some(found) = read(&reply)?.groups.first().filter(|found| found.error_code == 0)
            {
                return Ok(found.authorized_operations);
            }
        )*};
    }
    bits!(
        consumer_group_describe::ConsumerGroupDescribeRequest,
        share_group_describe::ShareGroupDescribeRequest,
        streams_group_describe::StreamsGroupDescribeRequest
    );
    Ok(UNTOLD)
}
