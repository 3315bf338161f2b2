//! The backups of the cluster, from the reports of their writers.

use super::RESPONSE_MAX;
use crate::facts::{Facts, Gap};
use ottla_backup::status::{TOPIC, reports};
use ottla_client::Client;
use ottla_host::Host;

pub(super) async fn fill(host: &Host, client: &Client, facts: &mut Facts) {
    if facts.topic(TOPIC).is_none() {
        return;
    }
    match host.within(RESPONSE_MAX, reports(client)).await {
        Some(Ok(reports)) => facts.backups = reports,
        Some(Err(_)) | None => facts.lacks(Gap::Backups, true),
    }
}
