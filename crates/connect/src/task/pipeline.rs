//! The converters and transforms between a connector and Kafka, and what becomes of a record that they refuse.

use super::attempt::Attempt;
use super::java::Steps;
use super::job::PARTS;
use super::reports::Refusal;
use crate::config::rows::Errors;
use crate::convert::{ConvertError, Converter, Encoded, LookupError, Origin};
use crate::data::BadRecord;
use crate::transform::{Chain, Fate};
use crate::{Data, Done, Fault, Properties, Record};
use ottla_host::{Backoff, BoxFuture};
use std::fmt::Display;
use std::ops::Range;
use std::time::Duration;

const FIRST_RETRY_DELAY: Duration = Duration::from_millis(300);

/// A part of a record, and the index of its converter.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Key,
    Value,
    Header,
}

/// Why a record has not passed a converter.
pub(super) enum Obstacle {
    Refused(Refusal),
    Lookup(Part),
}

pub(super) struct Pipeline<'a> {
    attempt: &'a Attempt<'a>,
    /// Class name and converter by [`Part`].
    converters: [(&'static str, Box<dyn Converter>); 3],
    /// Empty if there are Java steps.
    chain: Chain,
    pub(super) java: Option<Steps<'a>>,
    errors: Errors,
}

impl<'a> Pipeline<'a> {
    pub(super) async fn new(attempt: &'a Attempt<'a>) -> Done<Pipeline<'a>> {
        let job = attempt.job;
        let opening: BoxFuture<'_, _> = Box::pin(Steps::open(job));
        let java = opening.await?;
        let converter = |at: usize| {
            let bytes = Properties::from([(format!("{}.converter", PARTS[at]), "ByteArrayConverter".to_owned())]);
            let config = if java.as_ref().is_some_and(|java| java.converts(at)) { &bytes } else { job.config() };
            job.shared.converter(PARTS[at], config).map_err(Fault::stuck)
        };
        let converters = [converter(0)?, converter(1)?, converter(2)?];
        let chain = if java.is_some() { Chain::default() } else { Chain::new(job.config()).map_err(Fault::stuck)? };
        Ok(Pipeline { attempt, converters, chain, java, errors: job.settings()? })
    }

    pub(super) fn transform(&mut self, record: &mut Record) -> Result<Fate, Refusal> {
        self.chain.apply(record).map_err(|(class, BadRecord(why))| Refusal { stage: "TRANSFORMATION", class, why })
    }

    /// Appends the bytes of a part to `out`, and returns where they are. None stands for null.
    pub(super) fn encode(
        &mut self,
        part: Part,
        topic: &str,
        data: &Data,
        out: &mut Vec<u8>,
    ) -> Result<Option<Range<usize>>, Obstacle> {
        let start = out.len();
        let encoded =
            self.converters[part as usize].1.encode(topic, data, out).map_err(|error| self.obstacle(part, error))?;
        Ok((encoded == Encoded::Bytes).then_some(start..out.len()))
    }

    pub(super) fn decode(&mut self, part: Part, from: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, Obstacle> {
        self.converters[part as usize].1.decode(from, bytes).map_err(|error| self.obstacle(part, error))
    }

    fn obstacle(&self, part: Part, error: ConvertError) -> Obstacle {
        match error {
            ConvertError::Bad(bad) => Obstacle::Refused(self.refusal(part, bad)),
            ConvertError::Lookup => Obstacle::Lookup(part),
        }
    }

    fn refusal(&self, part: Part, BadRecord(why): BadRecord) -> Refusal {
        let stage = ["KEY_CONVERTER", "VALUE_CONVERTER", "HEADER_CONVERTER"][part as usize];
        Refusal { stage, class: self.converters[part as usize].0, why }
    }

    /// Goes on with a record that has met an obstacle: awaits the lookups, and calls `convert` again after each.
    pub(super) async fn overcome<T>(
        &mut self,
        mut obstacle: Obstacle,
        mut convert: impl FnMut(&mut Self) -> Result<T, Obstacle>,
    ) -> Done<Result<T, Refusal>> {
        const LOOKUPS_MAX: usize = 1000;
        for _ in 0..LOOKUPS_MAX {
            let refusal = match obstacle {
                Obstacle::Refused(refusal) => Some(refusal),
                Obstacle::Lookup(part) => self.look_up(part).await?,
            };
            if let Some(refusal) = refusal {
                return Ok(Err(refusal));
            }
            match convert(self) {
                Ok(converted) => return Ok(Ok(converted)),
                Err(next) => obstacle = next,
            }
        }
        Err(Fault::Stuck(format!("a converter needs more than {LOOKUPS_MAX} lookups for one record")))
    }

    /// An outage ends in a fault and never in a refusal, so that it cannot make dead letters of good records.
    async fn look_up(&mut self, part: Part) -> Done<Option<Refusal>> {
        let attempt = self.attempt;
        let mut pauses = Backoff::up_to(FIRST_RETRY_DELAY, self.errors.retry_delay_max).pauses();
        let deadline =
            attempt.now() + self.errors.retry_timeout_ms.try_into().map_or(Duration::MAX, Duration::from_millis);
        loop {
            let (class, converter) = &mut self.converters[part as usize];
            match attempt.job.call(class, async { Ok(converter.look_up().await) }).await? {
                Ok(()) => return Ok(None),
                Err(LookupError::Bad(bad)) => return Ok(Some(self.refusal(part, bad))),
                Err(LookupError::Unavailable(why)) if attempt.now() >= deadline => {
                    return Err(Fault::Retry(format!("{class}: {why}")));
                }
                Err(LookupError::Unavailable(why)) => {
                    let why = attempt.job.context.hide(&why);
                    tracing::warn!(class, why, "a lookup has failed, and is repeated within errors.retry.timeout");
                    attempt.counts().retries.add(1);
                }
            }
            attempt.job.host().sleep(pauses.next_pause().min(deadline - attempt.now())).await;
        }
    }

    pub(super) fn is_tolerant(&self) -> bool {
        self.errors.tolerance == "all"
    }

    /// Counts and logs a bad record, and returns a fault unless it may be skipped.
    pub(super) fn tolerate(&self, refusal: &Refusal, place: impl Display, content: Option<&Record>) -> Done {
        let (Refusal { stage, class, why }, counts) = (refusal, self.attempt.counts());
        let text = format!("Executing stage '{stage}' with class '{class}' for {place}: {why}");
        counts.errors.add(1);
        if self.errors.is_logged {
            let content =
                content.filter(|_| self.errors.logs_records).map(|it| format!(" (key={}, value={})", it.key, it.value));
            let error = self.attempt.job.context.hide(&format!("{text}{}", content.unwrap_or_default()));
            tracing::error!(error, "bad record");
            counts.logged.add(1);
        }
        if !self.is_tolerant() {
            let remedy = "Correct the connector's config, or set errors.tolerance=all to skip such records.";
            return Err(Fault::Stuck(format!("Tolerance exceeded in error handler. {text}\n{remedy}")));
        }
        if !self.errors.is_logged && counts.skipped.get() == 0 {
            let error = self.attempt.job.context.hide(&text);
            tracing::warn!(error, "a bad record is skipped; errors.log.enable=true also logs the next ones");
        }
        self.attempt.job.context.waits.explain_skip(text);
        counts.skipped.add(1);
        Ok(())
    }
}
