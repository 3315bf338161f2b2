//! Rules of a fetcher, as scripts.

use super::{Effect, Event, Fetcher, Found, PartitionId, Position, SessionError, common_end};
use ottla_host::Monotonic;
use ottla_log::epochs::{EpochEnd, EpochStart, Epochs};
use ottla_sim::script::Words;
use ottla_wire::ids::{LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use std::time::Duration;

struct Scene {
    now: Monotonic,
    fetcher: Fetcher,
}

fn epoch(words: &Words<'_>) -> LeaderEpoch {
    LeaderEpoch(words.need("epoch"))
}

/// `at=7@2`: offset 7, the last record in epoch 2. `at=7`: no epoch is known. `start=3`: the log begins at offset 3.
fn position(words: &Words<'_>) -> Position {
    let text = words.text("at").unwrap_or_else(|| panic!("{} needs at", words.verb));
    let (end, last_epoch) = text.split_once('@').map_or((text, None), |(end, epoch)| (end, Some(epoch)));
    Position {
        start: words.number("start").map_or(Offset(0), Offset),
        end: Offset(end.parse().unwrap()),
        last_epoch: last_epoch.map(|epoch| LeaderEpoch(epoch.parse().unwrap())),
    }
}

fn shown(at: Position) -> String {
    let start = if at.start > Offset(0) { format!(" (log start {})", at.start) } else { String::new() };
    at.last_epoch.map_or_else(|| at.end.to_string(), |epoch| format!("{}@{epoch}", at.end)) + &start
}

impl Scene {
    fn new() -> Scene {
        Scene { now: Monotonic(0), fetcher: Fetcher::new(Duration::from_secs(1)) }
    }

    fn event(words: &Words<'_>) -> Option<Event> {
        let code = || ErrorCode::from_code(words.number("code").unwrap_or(-1));
        Some(match words.verb {
            "follow" => {
                let at = position(words);
                let watermark = words.number("watermark").map_or(at.end, Offset);
                Event::Follow { epoch: epoch(words), at, watermark }
            }
            "leave" => Event::Leave,
            "records" => Event::Answered(Found::Records),
            "diverging" => {
                Event::Answered(Found::Diverging(EpochEnd { epoch: epoch(words), end: Offset(words.need("end")) }))
            }
            "error" => Event::Answered(Found::Error(code())),
            "moved" => Event::Moved { epoch: epoch(words), at: position(words) },
            "bounds" => Event::Bounds {
                epoch: epoch(words),
                start: Offset(words.need("start")),
                end: Offset(words.need("end")),
            },
            "failed" => Event::Failed { epoch: epoch(words), at: position(words), code: code() },
            _ => return None,
        })
    }

    fn run(&mut self, words: &Words<'_>) -> Vec<String> {
        if let Some(event) = Scene::event(words) {
            let id = PartitionId { topic: Uuid::ZERO, index: PartitionIndex(words.need("p")) };
            return self.fetcher.step(self.now, id, event).iter().map(effect).collect();
        }
        match words.verb {
            "request" => return self.request(),
            "answered" => self.fetcher.answered(words.need("session")),
            "refused" => self.fetcher.failed(SessionError::Refused(ErrorCode::from_code(words.need("code")))),
            "lost" => self.fetcher.failed(SessionError::Lost),
            "wait" => self.now = self.now + Duration::from_millis(words.need("ms")),
            verb => panic!("unknown command {verb}"),
        }
        Vec::new()
    }

    fn request(&mut self) -> Vec<String> {
        let Some(request) = self.fetcher.request(self.now) else {
            let rested_at = self.fetcher.rested_at().map(|at| format!(" before {} ms", at.0 / 1_000_000));
            return vec![format!("nothing to ask for{}", rested_at.unwrap_or_default())];
        };
        let mut lines = vec![format!("session {} request {}", request.session_id, request.session_epoch)];
        let wants = request.wants.iter();
        lines.extend(
            wants.map(|want| format!("{} from {} in epoch {}", want.partition.index, shown(want.at), want.epoch)),
        );
        lines.extend(request.forgotten.iter().map(|id| format!("forget {}", id.index)));
        lines
    }
}

fn effect(effect: &Effect) -> String {
    match effect {
        Effect::Append { epoch, from } => format!("append at {from} in epoch {epoch}"),
        Effect::TruncateFor { epoch, leader } => {
            format!("truncate for the leader's epoch {} that ends at {} in epoch {epoch}", leader.epoch, leader.end)
        }
        Effect::Truncate { epoch, to } => format!("truncate to {to} in epoch {epoch}"),
        Effect::Restart { epoch, at } => format!("restart at {at} in epoch {epoch}"),
        Effect::AskBounds { epoch } => format!("ask where the leader's log starts and ends in epoch {epoch}"),
        Effect::StartBehindTier { epoch } => format!("start behind the tier in epoch {epoch}"),
        Effect::Stop => "stop until metadata is newer".to_owned(),
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("fetch/scripts").check_all(Scene::new, |scene, line| scene.run(&Words::parse(line)));
}

#[test]
fn logs_part_at_the_end_of_the_last_common_epoch() {
    let start = |(epoch, start)| EpochStart { epoch: LeaderEpoch(epoch), start: Offset(start) };
    let own = Epochs::from_entries([(2, 10), (4, 20), (6, 30)].map(start).to_vec());
    let parts_at =
        |epoch, end| common_end(&own, Offset(50), EpochEnd { epoch: LeaderEpoch(epoch), end: Offset(end) }).0;
    assert_eq!(parts_at(4, 25), 25, "the leader has less of the epoch");
    assert_eq!(parts_at(4, 40), 30, "the leader has more of the epoch");
    assert_eq!(
        parts_at(5, 28),
        30,
        "the own log lacks the epoch: the end of the one before, then the leader is asked again"
    );
    assert_eq!(parts_at(1, 5), 5, "no epoch in common");
    assert_eq!(parts_at(6, 60), 50);
    assert_eq!(parts_at(7, 40), 40);
}
