//! What a cluster holds beside its records, as one value that a client reads from Ottla or Apache Kafka.
//!
//! The order of the reads makes the value safe to resume from:
//! 1. The positions of groups and source connectors.
//! 2. The topics and the ends of their partitions. All output for the input before those positions lies below these ends.
//! 3. Everything else. So each schema that a record below the ends refers to is included.

mod access;
mod facts;
mod groups;
mod names;
mod scope;
mod topics;

pub use facts::{Group, Inventory, Limit, OpenTransaction, Part, Partition, Topic, Unseen, WithoutAcl};
pub(crate) use names::{acl_name, acl_text};
pub(crate) use scope::PROBE;
pub use scope::Scope;

use crate::registry::Registry;
use futures_util::future::{OptionFuture, try_join};
use ottla_client::admin::ClusterId;
use ottla_client::{Admin, RequestError};
use ottla_host::BoxFuture;

/// Takes the inventory of a cluster. It changes nothing there. Each part that cannot be read is in [`Inventory::unseen`].
///
/// # Errors
/// No broker responds.
pub fn take<'a>(
    admin: &'a Admin,
    registry: Option<&'a Registry>,
    scope: Scope<'a>,
) -> BoxFuture<'a, Result<Inventory, RequestError>> {
    Box::pin(async move {
        let mut inventory = positions(admin, scope).await?;
        complete(admin, registry, scope, &mut inventory).await?;
        Ok(inventory)
    })
}

/// Reads what changes all the time: the offsets of groups, and then the topics with their ends.
pub(crate) async fn positions(admin: &Admin, scope: Scope<'_>) -> Result<Inventory, RequestError> {
    let mut inventory = Inventory { cluster_id: admin.describe(ClusterId).await?, ..Inventory::default() };
    Box::pin(groups::read_offsets(admin, scope, &mut inventory)).await;
    Box::pin(topics::read_ends(admin, scope, &mut inventory)).await?;
    Ok(inventory)
}

/// Adds all other parts to the result of [`positions`].
pub(crate) async fn complete(
    admin: &Admin,
    registry: Option<&Registry>,
    scope: Scope<'_>,
    inventory: &mut Inventory,
) -> Result<(), RequestError> {
    let of_brokers = async {
        Box::pin(access::read(admin, scope, inventory)).await;
        Box::pin(topics::read_details(admin, scope, inventory)).await?;
        Box::pin(groups::read_details(admin, scope, inventory)).await
    };
    let of_registry = async { Ok(OptionFuture::from(registry.map(crate::registry::read)).await) };
    let ((), schemas) = try_join(Box::pin(of_brokers), Box::pin(of_registry)).await?;
    match schemas.transpose() {
        Ok(schemas) => inventory.schemas = schemas,
        Err(trouble) => inventory.miss(Part::Schemas, None, &trouble.cause),
    }
    Ok(())
}
