//! The mirrors of the cluster, from their settings and the reports of the brokers.

use crate::facts::{Facts, Gap};
use ottla_client::Client;
use ottla_host::Host;
use ottla_mirror::overview::{self, MirrorView, Reports};
use ottla_mirror::status::TOPIC;
use std::time::Duration;

/// The longest time that a round waits for the settings, and again for the reports.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// Fills in the mirrors. Reports that cannot be read count as missing, so that each lag is unknown.
pub(super) async fn fill(host: &Host, client: &Client, reports: &mut Reports, facts: &mut Facts) {
    if facts.topic(TOPIC).is_none() {
        return;
    }
    let admin = client.admin();
    let settings = async {
        let mirrors = overview::mirrors(&admin).await.ok()?;
        let topics = if mirrors.is_empty() { Vec::new() } else { overview::mirror_topics(&admin).await.ok()? };
        Some((mirrors, topics))
    };
    let Some((mirrors, topics)) = host.within(WAIT_MAX, Box::pin(settings)).await.flatten() else {
        return facts.lacks(Gap::Mirrors, true);
    };
    if mirrors.is_empty() {
        *reports = Reports::default();
        return;
    }
    let snapshot = host.within(WAIT_MAX, Box::pin(reports.snapshot(client))).await.and_then(Result::ok);
    let snapshot = snapshot.unwrap_or_default();
    facts.mirrors = mirrors.into_iter().map(|it| MirrorView::of(it, &topics, &snapshot, host.clock.wall())).collect();
}
