//! The history of a group as one line, which the coordinator stores and reports.
//!
//! ```text
//! SAMPLED-AT IS-COMPLETE;TOPIC NUMBER…,PARTITION NUMBER… ARRIVAL…,PARTITION…;TOPIC…
//! ```
//!
//! Releases meet in a cluster. So a reader ignores further numbers of a topic, and treats a line that it cannot read as absent.

use super::backlog::{ARRIVALS_MAX, LogArrival};
use super::{Backlog, GroupHistory, PausePeak, TopicHistory};
use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// The key of DescribeConfigs under which a broker returns the pieces of a text with a [`GroupReport`] on each line.
pub const REPORT_KEY: &str = "ottla.group.histories";

/// What a coordinator reports of one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupReport {
    /// The name of the group.
    pub group: String,
    /// The delay in its own setting.
    pub delay_max_ms: Option<i64>,
    /// The delay of the first pattern that matches its name.
    pub pattern_delay_ms: Option<i64>,
    /// The summary of its history.
    pub history: GroupHistory,
}

impl Display for GroupReport {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let group = self.group.replace('%', "%25").replace('\n', "%0A");
        let [own, pattern] = [self.delay_max_ms, self.pattern_delay_ms].map(|ms| ms.unwrap_or(-1));
        write!(f, "{own} {pattern}/{}/{group}", self.history)
    }
}

impl FromStr for GroupReport {
    type Err = ();

    fn from_str(line: &str) -> Result<GroupReport, ()> {
        let (delays, rest) = line.split_once('/').ok_or(())?;
        let delays = numbers(delays).ok_or(())?;
        let delay = |index: usize| delays.get(index).copied().filter(|ms| *ms >= 0);
        let (history, group) = rest.split_once('/').ok_or(())?;
        Ok(GroupReport {
            group: group.replace("%0A", "\n").replace("%25", "%"),
            delay_max_ms: delay(0),
            pattern_delay_ms: delay(1),
            history: history.parse()?,
        })
    }
}

impl Display for GroupHistory {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.sampled_at, u8::from(self.is_complete))?;
        for (name, topic) in &self.topics {
            let TopicHistory { read_at, present_since, run_ends: [last, second, third], periods, .. } = topic;
            let is_subscribed = u8::from(topic.is_subscribed);
            write!(f, ";{name} {read_at} {present_since} {last} {second} {third} {is_subscribed} {periods}")?;
            for peak in [topic.absence, topic.longest_stand, topic.repeated_stand] {
                write!(f, " {} {}", peak.ms, peak.ended_at)?;
            }
            for (index, backlog) in &topic.backlogs {
                write!(f, ",{index} {} {} {}", backlog.next, u8::from(backlog.has_commit), backlog.moved_at)?;
                backlog.arrivals.iter().try_for_each(|arrival| write!(f, " {} {}", arrival.end, arrival.at))?;
            }
        }
        Ok(())
    }
}

impl FromStr for GroupHistory {
    type Err = ();

    fn from_str(text: &str) -> Result<GroupHistory, ()> {
        let mut parts = text.split(';');
        let own = parts.next().and_then(numbers).ok_or(())?;
        let mut topics = BTreeMap::new();
        for part in parts {
            let (name, rest) = part.split_once(' ').ok_or(())?;
            topics.insert(name.into(), topic(rest).ok_or(())?);
        }
        Ok(GroupHistory { sampled_at: *own.first().ok_or(())?, is_complete: own.get(1) == Some(&1), topics })
    }
}

fn topic(text: &str) -> Option<TopicHistory> {
    let mut parts = text.split(',');
    let own = numbers(parts.next()?)?;
    let (&[read_at, present_since, last, second, third, is_subscribed, periods], peaks) = own.split_first_chunk()?;
    let peak = |index: usize| peaks.as_chunks().0.get(index).map(|&[ms, ended_at]| PausePeak { ms, ended_at });
    let mut backlogs = BTreeMap::new();
    for part in parts {
        let all = numbers(part)?;
        let (&[index, next, has_commit, moved_at], arrivals) = all.split_first_chunk()?;
        let arrivals = arrivals.as_chunks().0.iter().take(ARRIVALS_MAX).map(|&[end, at]| LogArrival { end, at });
        let backlog = Backlog { next, has_commit: has_commit == 1, moved_at, arrivals: arrivals.collect() };
        backlogs.insert(i32::try_from(index).ok()?, backlog);
    }
    Some(TopicHistory {
        read_at,
        present_since,
        run_ends: [last, second, third],
        backlogs,
        is_subscribed: is_subscribed == 1,
        periods,
        absence: peak(0)?,
        longest_stand: peak(1)?,
        repeated_stand: peak(2)?,
    })
}

fn numbers(text: &str) -> Option<Vec<i64>> {
    text.split(' ').map(|word| word.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::GroupReport;

    const LINE: &str =
        "60000 -1/900 1;pay 1 2 3 4 5 1 7 8 9 10 11 12 13,0 5 1 20 6 30 9 40;x 0 0 0 0 0 0 0 0 0 0 0 0 0/a/b%250A%0A";

    #[test]
    fn stored_line_is_printed_as_it_was_parsed() {
        let report: GroupReport = LINE.parse().unwrap();
        assert_eq!(report.group, "a/b%0A\n");
        assert_eq!(report.history.topics["pay"].backlogs[&0].waiting_since(6), Some(40));
        assert_eq!(report.to_string(), LINE);
    }

    #[test]
    fn line_without_its_numbers_is_refused() {
        for line in
            ["", "1/x/g", "1/9;pay/g", "1/9;pay 1 2 3 4 5 1 7 8/g", &LINE.replace(",0 5 1 20", ",99999999999 5 1 20")]
        {
            assert_eq!(line.parse::<GroupReport>(), Err(()), "{line}");
        }
    }
}
