//! Fetches that ask where a leader epoch ends. The controller surveys the logs with them before an unclean election.

use super::look::Looked;
use crate::api::context::RequestContext;
use std::time::Duration;

/// The longest wait of one request. It is short, because a survey bisects the epochs with many requests within its 5 s.
const JOURNAL_WAIT_MAX: Duration = Duration::from_millis(200);

/// Lets the journals of the probed followers catch up. Only journalled records are reported, and a survey repeats no question.
pub(super) async fn await_journals(cx: &RequestContext, looked: &[Looked]) {
    let probed = looked.iter().filter(|one| one.item.wanted.spec.is_probe()).filter_map(|one| one.place.as_ref().ok());
    let journalled = async {
        for place in probed.filter(|place| place.partition.leads().is_err()) {
            place.partition.await_journal().await;
        }
    };
    cx.host.within(JOURNAL_WAIT_MAX, journalled).await;
}
