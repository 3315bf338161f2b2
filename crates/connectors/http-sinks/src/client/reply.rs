//! A response, and what it means for the next attempt.

use super::CallError;
use hyper::header::RETRY_AFTER;
use hyper::{HeaderMap, StatusCode};
use jiff::fmt::rfc2822::DateTimeParser;
use ottla_host::WallClock;
use std::time::Duration;

/// A server that demands a longer pause gets the next request after this one.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);

pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
    /// False if the body was cut at the caller's limit, or is damaged.
    pub(crate) is_whole: bool,
    /// Why the body has not arrived to its end. The status counts nevertheless.
    pub(super) damage: Option<CallError>,
}

impl Reply {
    /// Fails if the body is damaged, for a caller that needs more than the status.
    pub(crate) fn intact(mut self) -> Result<Reply, CallError> {
        self.damage.take().map_or(Ok(self), Err)
    }

    /// Returns whether the server invites a repetition of the request.
    pub(crate) fn has_retry_after(&self) -> bool {
        self.headers.contains_key(RETRY_AFTER)
    }

    /// Returns whether the status is 408, 429 or 5xx, whose cause may pass.
    pub(crate) fn is_passing(&self) -> bool {
        matches!(self.status.as_u16(), 408 | 429 | 500..)
    }

    /// Returns the pause that `Retry-After` demands, in seconds or as a date. It is zero without a valid header.
    pub(crate) fn retry_after(&self, now: WallClock) -> Duration {
        let Some(text) = self.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()) else {
            return Duration::ZERO;
        };
        let until_date = || {
            let date = DateTimeParser::new().parse_timestamp(text).ok()?;
            date.as_millisecond().saturating_sub(now.0).try_into().ok().map(Duration::from_millis)
        };
        text.parse().ok().map(Duration::from_secs).or_else(until_date).unwrap_or_default().min(RETRY_AFTER_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date_and_has_a_limit() {
        let seconds = |text: &'static str| {
            let headers = HeaderMap::from_iter([(RETRY_AFTER, text.try_into().unwrap())]);
            let reply = Reply {
                status: StatusCode::TOO_MANY_REQUESTS,
                headers,
                body: Vec::new(),
                is_whole: true,
                damage: None,
            };
            reply.retry_after(WallClock(20_000)).as_secs()
        };
        let texts =
            ["7", "Thu, 01 Jan 1970 00:01:00 GMT", "Thu, 01 Jan 1970 00:00:01 GMT", "18446744073709551615", "-1"];
        assert_eq!(texts.map(seconds), [7, 40, 0, 3600, 0]);
    }
}
