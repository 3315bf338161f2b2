//! Random ids in the form of Java's `UUID.toString`, as Kafka gives them to members and sessions.

use ottla_host::Host;
use ottla_wire::Uuid;

/// Returns a random UUID in Java's format.
pub(crate) fn fresh_uuid_text(host: &Host) -> String {
    let mut bytes = [0; 16];
    host.chance.fill("member id", &mut bytes);
    let bits = u128::from_be_bytes(Uuid::from_chance(bytes).0);
    let part = |shift: u32, digits: u32| (bits >> shift) & ((1 << (4 * digits)) - 1);
    let (time, node) = ((part(96, 8), part(80, 4), part(64, 4)), (part(48, 4), part(0, 12)));
    format!("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", time.0, time.1, time.2, node.0, node.1)
}
