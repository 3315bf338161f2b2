//! Reads the timings of the brokers in each round, and subtracts an earlier reading.

use super::RESPONSE_MAX;
use crate::facts::{BrokerCondition, BrokerFacts, Facts};
use ottla_balance::timings::Window;
use ottla_client::admin::{ConfigKind, Timings, TimingsDescription};
use ottla_client::{Client, Connection, RequestError, Route};
use ottla_host::{Host, Monotonic};
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// A window covers one to two times this span, or the time since the round before.
const SPAN: Duration = Duration::from_secs(15);
/// Pause after a broker has refused, or has had no timings. Each refusal is a line in the broker's log.
const RETRY: Duration = Duration::from_secs(600);

/// What the survey remembers of each broker.
#[derive(Default)]
pub(super) struct Readings {
    known: BTreeMap<i32, Known>,
    /// A broker looks at files for its report. On a shared connection, a slow disk would hold up all later requests.
    connections: BTreeMap<i32, Connection>,
}

enum Known {
    /// The older and the newer reading, and the time of the newer one.
    Read(Box<[TimingsDescription; 2]>, Monotonic),
    /// It is asked again at this time.
    Lacking(Monotonic),
}

impl Readings {
    /// Fills in the timings, the certificates and the condition of the brokers that respond.
    pub(super) async fn fill(&mut self, host: &Host, client: &Client, brokers: &mut [BrokerFacts], before: &Facts) {
        // A broker that comes back may run another release.
        self.known.retain(|id, _| brokers.iter().any(|broker| broker.id == *id && !broker.is_down));
        let mut kept = std::mem::take(&mut self.connections);
        for broker in brokers.iter_mut().filter(|broker| broker.response_ms.is_some()) {
            broker.earlier_response_ms = before.broker(broker.id).and_then(|known| known.response_ms);
            let now = host.clock.monotonic();
            if matches!(self.known.get(&broker.id), Some(Known::Lacking(due)) if now < *due) {
                continue;
            }
            let id = BrokerId(broker.id);
            let read = async {
                let connection = match kept.remove(&id.0).filter(Connection::is_open) {
                    Some(open) => open,
                    None => client.open(&Route::Broker(id)).await?,
                };
                text_of(&connection, id, now + RESPONSE_MAX).await.map(|text| text.zip(Some(connection)))
            };
            match host.within(RESPONSE_MAX, read).await {
                Some(Ok(Some((text, connection)))) => {
                    self.connections.insert(broker.id, connection);
                    let reading = TimingsDescription::parse(&text);
                    broker.condition = BrokerCondition::parse(&text);
                    broker.clock_ahead_ms = broker.condition.time_ms.map(|ms| ms.saturating_sub(host.clock.wall().0));
                    broker.certificates.clone_from(&reading.certificates);
                    broker.timings = Some(self.window(broker.id, reading, now));
                }
                Some(Ok(None)) => drop(self.known.insert(broker.id, Known::Lacking(now + RETRY))),
                Some(Err(_)) | None => {
                    broker.is_condition_unread = true;
                    if let Some(known) = before.broker(broker.id) {
                        broker.condition.clone_from(&known.condition);
                        broker.certificates.clone_from(&known.certificates);
                    }
                }
            }
        }
    }

    /// Adds a reading. The window of a broker's first one is empty.
    fn window(&mut self, broker: i32, reading: TimingsDescription, now: Monotonic) -> Window {
        let Some(Known::Read(earlier, at)) = self.known.get_mut(&broker) else {
            self.known.insert(broker, Known::Read(Box::new([reading.clone(), reading]), now));
            return Window::default();
        };
        if now - *at >= SPAN {
            earlier.swap(0, 1);
            (earlier[1], *at) = (reading.clone(), now);
        }
        Window::between(&earlier[0], &reading)
    }
}

/// Returns the text with a broker's timings and condition. It is None if the broker has none, or refuses it.
async fn text_of(
    connection: &Connection,
    broker: BrokerId,
    deadline: Monotonic,
) -> Result<Option<String>, RequestError> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigKind::Broker as i8,
        resource_name: broker.to_string().into(),
        configuration_keys: Some(vec![Timings::KEY.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let reply = connection.call(&request, None, deadline).await?;
    let response = reply.body();
    let mut configs = response.iter().flat_map(|response| &response.results).flat_map(|result| &result.configs);
    Ok(configs.find(|config| config.name == Timings::KEY).and_then(|config| config.value.as_deref()).map(str::to_owned))
}

#[cfg(test)]
mod tests {
    use super::{Monotonic, Readings, TimingsDescription};

    #[test]
    fn window_covers_the_last_quarter_to_half_of_a_minute() {
        let mut readings = Readings::default();
        let counts = [0, 5, 15, 25, 30, 90].map(|second: u64| {
            let reading = TimingsDescription::parse(&format!("copies {} 0", 1000 + second));
            readings.window(1, reading, Monotonic(second * 1_000_000_000)).copies.count
        });
        assert_eq!(counts, [0, 5, 15, 25, 15, 60]);
    }
}
