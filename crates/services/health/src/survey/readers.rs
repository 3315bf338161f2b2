//! Reads the histories of groups from their coordinators, with the delay that each group may have.

use super::RESPONSE_MAX;
use super::letters::{permitted, value};
use crate::facts::{BrokerFacts, Facts, Gap, GroupFacts};
use futures_util::future::join_all;
use ottla_client::admin::{Authorized, ConfigKind, Configs};
use ottla_client::{Admin, Client, Route, pipelined};
use ottla_host::Host;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_metadata::reading::{GroupReport, REPORT_KEY, WAIT_MIN_MS};
use ottla_metadata::settings::group::DELAY_MAX;
use ottla_wire::ids::BrokerId;
use std::sync::Arc;

/// A group that no broker reports keeps the history of the round before, because its coordinator may be moving.
pub(super) async fn fill(host: &Host, client: &Client, facts: &mut Facts) {
    // Only Ottla's brokers have timings, and only they have histories and the setting.
    let brokers = Vec::from_iter(facts.brokers.iter().filter(|broker| broker.timings.is_some()));
    if brokers.is_empty() || facts.groups.is_empty() {
        return;
    }
    let texts = join_all(brokers.iter().map(|broker| Box::pin(reports_of(host, client, broker)))).await;
    facts.lacks(Gap::Histories, texts.iter().any(Option::is_none));
    texts.iter().flatten().for_each(|text| add_reports(text, facts));
    host.within(RESPONSE_MAX, Box::pin(read_limits(&client.admin(), facts))).await;
}

/// Gives each group its line of a broker's text.
pub(super) fn add_reports(text: &str, facts: &mut Facts) {
    for report in text.split('\n').filter_map(|line| line.parse::<GroupReport>().ok()) {
        let Ok(index) = facts.groups.binary_search_by(|group| (*group.name).cmp(&report.group)) else { continue };
        let group = Arc::make_mut(&mut facts.groups[index]);
        group.delay_max_ms = report.delay_max_ms.map(|ms| ms.max(WAIT_MIN_MS));
        group.pattern_delay_ms = report.pattern_delay_ms.map(|ms| ms.max(WAIT_MIN_MS));
        group.history = Some(Arc::new(report.history));
    }
}

/// The text of a release without histories is empty.
async fn reports_of(host: &Host, client: &Client, broker: &BrokerFacts) -> Option<String> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigKind::Broker as i8,
        resource_name: broker.id.to_string().into(),
        configuration_keys: Some(vec![REPORT_KEY.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let reply = host.within(RESPONSE_MAX, client.call(&Route::Broker(BrokerId(broker.id)), &request)).await?.ok()?;
    let response = reply.body().ok()?;
    let result = response.results.first().filter(|result| result.error_code == 0)?;
    Some(result.configs.iter().filter_map(|config| config.value.as_deref()).collect())
}

/// Reads the stated delay of the lagging groups that have no history. A request that fails leaves that of the round before.
async fn read_limits(admin: &Admin, facts: &mut Facts) {
    let mut behind = Vec::new();
    for group in facts.groups.iter_mut().filter(|group| group.history.is_none()) {
        if group.lacks_commits() || group.positions.iter().any(|position| position.behind_ms > Some(WAIT_MIN_MS)) {
            behind.push(Box::pin(read_limit(admin, Arc::make_mut(group))));
        }
    }
    pipelined(behind).await;
}

async fn read_limit(admin: &Admin, group: &mut GroupFacts) {
    if let Ok(settings) = permitted(admin, Authorized::group(&*group.name), Configs::group(&*group.name)).await {
        let limit: Option<i64> = value(&settings, DELAY_MAX).and_then(|text| text.parse().ok());
        group.delay_max_ms = limit.filter(|ms| *ms >= 0).map(|ms| ms.max(WAIT_MIN_MS));
    }
}
