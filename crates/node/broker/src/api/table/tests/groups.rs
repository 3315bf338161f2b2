//! A broker forwards no request that an ACL denies to a group of the client.

use super::{ClientSession, Identity, ListenerKind, TABLE, Work, about, cx};
use crate::api::forwarded::groups::is_denied;
use crate::api::session::Enveloped;
use ottla_host::Runtime;
use ottla_messages::records::metadata::MetadataRecord;
use ottla_metadata::Image;
use ottla_metadata::acl::{Acl, Membership, Operation, PatternType, Permission, ResourceType};
use ottla_wire::{ApiVersion, Uuid};
use std::sync::Arc;

/// Returns an image that allows everything to all users, and denies everything to the group `guests`.
fn image() -> Image {
    let mut image = Image::default();
    for (principal, permission) in [("User:*", Permission::Allow), ("Group:guests", Permission::Deny)] {
        for &resource_type in ResourceType::ALL {
            let acl = Acl {
                resource_type,
                pattern_type: PatternType::Literal,
                name: "*".into(),
                principal: principal.into(),
                host: "*".into(),
                operation: Operation::All,
                permission,
            };
            let id = Uuid([resource_type as u8 + 16 * permission as u8; 16]);
            image.apply(&[MetadataRecord::AccessControlEntry(acl.to_record(id))]).unwrap();
        }
    }
    image
}

#[test]
fn denial_of_a_group_holds_for_every_forwarded_api() {
    let runtime = Runtime::start(1).unwrap();
    let cx = cx(&runtime);
    cx.cluster.image_cell.store(Arc::new(image()));
    let ends = ("127.0.0.1:9".parse().unwrap(), "127.0.0.1:9".parse().unwrap());
    // A client needs no right for its own tokens.
    for row in TABLE.iter().filter(|row| row.is_forwarded() && row.operation != Operation::CreateTokens) {
        for group in ["guests", "staff"] {
            let mut peer = ClientSession::new(cx.clone(), Identity::ANONYMOUS, ends, ListenerKind::Broker, "A".into());
            peer.envelope = Some(Enveloped { groups: Some(Arc::new(vec![Membership::of(group)])) });
            let frame = about(row.key, ApiVersion(row.key.info().versions.max), "orders", Uuid([7; 16])).frame;
            let work = Work { peer: Arc::new(peer), slot: 0, frame, buffer: Vec::new(), stopwatch: None };
            assert_eq!(is_denied(&work, row), group == "guests", "{} for {group}", row.key);
        }
    }
}
