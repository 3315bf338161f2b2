//! Divides a plan into groups that move one after the other.

use super::moves::Move;
use ottla_wire::ids::BrokerId;

/// Partitions in one group. The lists of throttled replicas must fit into a setting of 32 KiB.
const GROUP_MAX: usize = 200;
/// Replicas that one broker gets in one group.
const REPLICAS_MAX: usize = 20;
/// A broker gets what it can copy in this many seconds, or one replica. An interruption wastes no more.
const COPY_SECONDS: u64 = 60;

/// Takes the next group out of `left`. It has at least one move, unless `left` is empty.
pub(crate) fn next_group(left: &mut Vec<Move>, rate: u64) -> Vec<Move> {
    let mut group: Vec<Move> = Vec::new();
    let mut copies: Vec<(BrokerId, u64)> = Vec::new();
    for one in std::mem::take(left) {
        let has_room = |broker: BrokerId| {
            let sizes = copies.iter().filter(|(id, _)| *id == broker).map(|(_, bytes)| *bytes);
            let (count, bytes) = sizes.fold((0, one.bytes), |(count, sum), bytes| (count + 1, sum + bytes));
            count == 0 || (count < REPLICAS_MAX && bytes <= rate.saturating_mul(COPY_SECONDS))
        };
        if group.len() < GROUP_MAX && one.added().all(has_room) {
            copies.extend(one.added().map(|id| (id, one.bytes)));
            group.push(one);
        } else {
            left.push(one);
        }
    }
    group
}
