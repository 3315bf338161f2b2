//! The redrive with three reasons. Programs match on all of them, so this list cannot grow as [`Obstacle`] can.

use super::{DeadLetters, LeftOut, Obstacle, RedriveError, SentBack};
use crate::admin::Admin;
use crate::partition::TopicPartition;
use std::fmt;

/// A [`LeftOut`] with one of three reasons.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NotSent {
    /// Where the letter is: `dlq.jobs-0@17`.
    pub letter: String,
    /// The partition of its record.
    pub place: TopicPartition,
    /// The offset of its record.
    pub offset: i64,
    /// The reason.
    pub why: WhyNotSent,
}

/// The kind of an [`Obstacle`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WhyNotSent {
    /// An earlier letter stands for the same record.
    Repeated,
    /// The record is gone, or it cannot be sent.
    Gone,
    /// The record has failed again after each of several redrives.
    TooOften,
}

impl DeadLetters {
    /// Does the same as [`rehearse`](DeadLetters::rehearse), which names the exact reasons.
    ///
    /// # Errors
    /// As for [`rehearse`](DeadLetters::rehearse).
    pub async fn preview(
        &self,
        admin: &Admin,
        not_sent: &mut (dyn FnMut(NotSent) + Send),
    ) -> Result<Vec<SentBack>, RedriveError> {
        self.rehearse(admin, &mut |letter| not_sent(letter.into())).await
    }

    /// Does the same as [`redrive`](DeadLetters::redrive), which names the exact reasons.
    ///
    /// # Errors
    /// As for [`redrive`](DeadLetters::redrive).
    pub async fn send_back(
        &self,
        admin: &Admin,
        not_sent: &mut (dyn FnMut(NotSent) + Send),
    ) -> Result<Vec<SentBack>, RedriveError> {
        self.redrive(admin, &mut |letter| not_sent(letter.into())).await
    }
}

impl From<LeftOut> for NotSent {
    fn from(LeftOut { letter, place, offset, why }: LeftOut) -> NotSent {
        let why = match why {
            Obstacle::Repeated => WhyNotSent::Repeated,
            Obstacle::TooOften => WhyNotSent::TooOften,
            Obstacle::Gone
            | Obstacle::Replaced
            | Obstacle::Aborted
            | Obstacle::Foreign
            | Obstacle::TooLarge
            | Obstacle::Invalid => WhyNotSent::Gone,
        };
        NotSent { letter, place, offset, why }
    }
}

impl fmt::Display for WhyNotSent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WhyNotSent::Repeated => Obstacle::Repeated.fmt(f),
            WhyNotSent::Gone => f.write_str("the record is gone, or it cannot be sent"),
            WhyNotSent::TooOften => Obstacle::TooOften.fmt(f),
        }
    }
}
