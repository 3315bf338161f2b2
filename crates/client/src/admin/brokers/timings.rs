//! Where the time of an Ottla broker's requests goes. The broker returns it as text under the key [`Timings::KEY`] of
//! DescribeConfigs, and only if the request names that key.

use crate::admin::{Admin, ConfigKind, Describe, item, missing, read};
use crate::cluster::{RequestError, Route};
use ottla_host::WallClock;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_wire::ids::BrokerId;
use std::fmt;

/// The timings of one broker. Describing them takes the right DescribeConfigs on the cluster.
#[derive(Clone, Copy, Debug)]
pub struct Timings {
    broker: BrokerId,
}

/// A broker's counters since its start. The difference of two descriptions covers the time between them. Counts are
/// estimates, because a busy broker times a sample of its requests.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct TimingsDescription {
    /// When the counters began at zero.
    pub started: WallClock,
    /// Requests by kind and duration.
    pub requests: Vec<RequestTimes>,
    /// Waits of producers for replication, by the follower that was the last to confirm the records.
    pub waits: Vec<(BrokerId, TimeSum)>,
    /// Appends of records that this broker has copied from leaders, with the sync that its settings demand.
    pub copies: TimeSum,
    /// When the certificate of each TLS listener expires.
    pub certificates: Vec<(String, WallClock)>,
}

/// The requests of one kind that took about equally long.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestTimes {
    /// Kafka's name of the kind, such as `Produce` or `FetchConsumer`.
    pub request: String,
    /// Names the range of durations. A higher class has slower requests.
    pub class: u16,
    /// Number of requests.
    pub count: u64,
    /// Their microseconds in the stages read, queue, append, replicate and send. A fetch reads the log in the third
    /// stage, and waits for records in the fourth.
    pub micros: [u64; 5],
}

/// A number of events, and the time that they took together.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct TimeSum {
    /// Number of events.
    pub count: u64,
    /// Their microseconds.
    pub micros: u64,
}

impl Timings {
    /// The key of DescribeConfigs.
    pub const KEY: &'static str = "ottla.timings";

    /// The timings of this broker.
    #[must_use]
    pub fn of(broker: BrokerId) -> Timings {
        Timings { broker }
    }
}

impl Describe for Timings {
    /// None if the broker keeps no timings, as Apache Kafka's do not.
    type Description = Option<TimingsDescription>;

    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let resource = DescribeConfigsResource {
            resource_type: ConfigKind::Broker as i8,
            resource_name: self.broker.to_string().into(),
            configuration_keys: Some(vec![Timings::KEY.into()]),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
        let reply = admin.ask(&Route::Broker(self.broker), &request).await?;
        let response = read(&reply)?;
        let subject = format!("broker {}", self.broker);
        let result = response.results.first().ok_or_else(|| missing(&subject))?;
        item(&subject, result.error_code, result.error_message.as_deref())?;
        let found = result.configs.iter().find(|config| config.name == Timings::KEY);
        Ok(found.and_then(|config| config.value.as_deref()).map(TimingsDescription::parse))
    }
}

impl TimingsDescription {
    /// Reads the text that `Display` writes. Unknown lines and further words are skipped, so that later releases can add
    /// some.
    #[must_use]
    pub fn parse(text: &str) -> TimingsDescription {
        let mut description = TimingsDescription::default();
        for line in text.lines() {
            description.take(&mut line.split(' '));
        }
        description
    }

    fn take(&mut self, words: &mut std::str::Split<'_, char>) -> Option<()> {
        fn number<T: std::str::FromStr>(words: &mut std::str::Split<'_, char>) -> Option<T> {
            words.next()?.parse().ok()
        }
        match words.next()? {
            "started" => self.started = WallClock(number(words)?),
            "request" => {
                let (request, class, count) = (words.next()?.to_owned(), number(words)?, number(words)?);
                let micros = [number(words)?, number(words)?, number(words)?, number(words)?, number(words)?];
                self.requests.push(RequestTimes { request, class, count, micros });
            }
            "wait" => {
                let follower = BrokerId(number(words)?);
                self.waits.push((follower, TimeSum { count: number(words)?, micros: number(words)? }));
            }
            "copies" => self.copies = TimeSum { count: number(words)?, micros: number(words)? },
            "certificate" => self.certificates.push((words.next()?.to_owned(), WallClock(number(words)?))),
            _ => {}
        }
        Some(())
    }
}

impl fmt::Display for TimingsDescription {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "started {}", self.started.0)?;
        for RequestTimes { request, class, count, micros: [read, queue, append, replicate, send] } in &self.requests {
            writeln!(out, "request {request} {class} {count} {read} {queue} {append} {replicate} {send}")?;
        }
        for (follower, sum) in &self.waits {
            writeln!(out, "wait {follower} {} {}", sum.count, sum.micros)?;
        }
        writeln!(out, "copies {} {}", self.copies.count, self.copies.micros)?;
        for (listener, expires) in &self.certificates {
            writeln!(out, "certificate {listener} {}", expires.0)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::TimingsDescription;

    const TEXT: &str = "started 5\nrequest Produce 7 2 1 2 3 4 5\nwait 3 2 4\ncopies 8 9\ncertificate SSL 1790\n";

    #[test]
    fn timings_survive_their_text() {
        assert_eq!(TimingsDescription::parse(TEXT).to_string(), TEXT);
    }

    #[test]
    fn unknown_and_damaged_lines_are_skipped() {
        let text = format!("later 1\nrequest Produce 7\nwait x 1 1\n\n{}", TEXT.replace("8 9", "8 9 10"));
        assert_eq!(TimingsDescription::parse(&text).to_string(), TEXT);
    }
}
