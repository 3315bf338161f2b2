//! Many calls that wait for their responses at the same time.

use futures_util::stream::{self, Buffered, Iter, StreamExt, TryStreamExt};
use std::vec::IntoIter;

/// The most calls of [`pipelined`] that are in flight. A connection takes ten times as many requests.
pub const PIPELINED_MAX: usize = 100;

/// Runs calls side by side, and returns their results in the order of the calls.
///
/// Their requests share the client's connections, so [`PIPELINED_MAX`] calls take as many round trips as one. Use it for
/// calls that do not depend on each other, where no request takes a list.
///
/// ```no_run
/// # async fn doc(admin: ottla_client::Admin, ids: Vec<String>) {
/// use ottla_client::{admin::Transaction, pipelined};
/// let described = pipelined(ids.iter().map(|id| admin.describe(Transaction::of(id)))).await;
/// # }
/// ```
pub fn pipelined<F: Future, I: IntoIterator<Item = F>>(calls: I) -> impl Future<Output = Vec<F::Output>> + use<F, I> {
    window(calls).collect()
}

/// Like [`pipelined`], but it ends with the first failure, so a server that hangs costs one timeout. The calls behind that
/// failure are dropped, and some of them may have had their effect.
pub fn try_pipelined<T, E, F: Future<Output = Result<T, E>>, I: IntoIterator<Item = F>>(
    calls: I,
) -> impl Future<Output = Result<Vec<T>, E>> + use<T, E, F, I> {
    window(calls).try_collect()
}

fn window<F: Future, I: IntoIterator<Item = F>>(calls: I) -> Buffered<Iter<IntoIter<F>>> {
    stream::iter(Vec::from_iter(calls)).buffered(PIPELINED_MAX)
}

#[cfg(test)]
mod tests {
    use super::{PIPELINED_MAX, pipelined};
    use crate::Wait;
    use tokio::sync::Barrier;

    #[test]
    fn a_full_window_of_calls_waits_together_and_results_keep_their_order() {
        let barrier = Barrier::new(PIPELINED_MAX);
        let call = async |number| (barrier.wait().await, number).1;
        assert_eq!(pipelined((0..2 * PIPELINED_MAX).map(call)).wait(), Vec::from_iter(0..2 * PIPELINED_MAX));
    }
}
