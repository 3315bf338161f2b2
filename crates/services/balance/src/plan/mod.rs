//! The planner: facts in, moves with their reasons out.
//!
//! A balance or a drain replaces replicas one for one in a single reassignment. The controller removes the old replica only
//! when the new one is in sync, so such a move never lowers the number of replicas in sync.

mod drain;
mod even;
mod factor;
mod groups;
mod layout;
mod moves;
mod ranks;
mod repair;
mod scale;
#[cfg(test)]
mod tests;

pub(crate) use drain::{Plan, drain, hand_over};
pub use drain::{Racks, Refusal};
pub(crate) use factor::replicate;
pub(crate) use groups::next_group;
pub(crate) use moves::{Move, Reason, summary};

use crate::facts::Facts;
use layout::Layout;
use moves::Role;

/// Returns the moves that balance the brokers which take replicas.
///
/// The plan for the cluster after these moves is empty: the search ends only when none of its steps finds a move, and
/// whether a step finds one depends on the placement alone. Leaders come last, because their order is nothing to the rest.
pub(crate) fn balance(facts: &Facts) -> Vec<Move> {
    let mut layout = Layout::new(facts);
    loop {
        let before = layout.steps();
        repair::spread_over_racks(&mut layout);
        repair::relieve_full_disks(&mut layout);
        ranks::reach_leader_racks(&mut layout);
        even::even_out(&mut layout, Role::Replica);
        if layout.steps() == before {
            break;
        }
    }
    ranks::order_replicas(&mut layout);
    even::even_out(&mut layout, Role::Leader);
    let mut moves = layout.moves();
    moves.extend(layout.elections());
    moves
}
