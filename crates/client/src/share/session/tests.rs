use super::*;

const JOBS: Place = (Uuid::ZERO, 0);
const OTHER: Place = (Uuid::ZERO, 1);
const LOCK: Duration = Duration::from_secs(30);

/// A session that has fetched the offsets 10 to 14 of `JOBS` at time 0.
struct Story {
    session: Session,
    demand: Demand,
    lot: LotId,
    now: Monotonic,
    request: Option<Request>,
}

impl Story {
    fn new() -> Story {
        let session = Session { wanted: BTreeSet::from([JOBS]), ..Session::default() };
        let demand = Demand { wants_records: true, fetch_wait: Duration::from_millis(500), ..Demand::default() };
        let mut story = Story { session, demand, lot: LotId(0), now: Monotonic(0), request: None };
        assert_eq!(story.step(), "0 fetch +[0] -[] 500ms");
        story.answer(ErrorCode::NONE);
        story.lot = story.session.acquired(story.now, JOBS, 10..15, LOCK);
        story.demand.wants_records = false;
        story
    }

    fn at(&mut self, ms: u64) -> &mut Story {
        self.now = Monotonic(0) + Duration::from_millis(ms);
        self
    }

    fn take(&mut self) -> Option<usize> {
        self.demand.progress_at = self.now;
        self.session.take(self.now, self.lot)
    }

    fn decide(&mut self, index: usize, kind: Kind) -> bool {
        self.session.decide(self.now, self.lot, index, kind)
    }

    fn step(&mut self) -> String {
        let request = match self.session.step(self.now, &self.demand) {
            Step::Send(request) => self.request.insert(request),
            Step::Wait(_) => return "wait".to_owned(),
            Step::End => return "end".to_owned(),
        };
        let numbers = |places: &[Place]| places.iter().map(|place| place.1).collect::<Vec<_>>();
        let purpose = match &request.purpose {
            Purpose::Fetch { added, forgotten, wait } => {
                format!("fetch +{:?} -{:?} {wait:?}", numbers(added), numbers(forgotten))
            }
            Purpose::Acknowledge => "acknowledge".to_owned(),
            Purpose::Renew(_) => "renew".to_owned(),
        };
        let ranges = request.acknowledgements.values().flatten();
        let ranges: String = ranges.map(|range| format!(" {:?} {}-{}", range.kind, range.first, range.last)).collect();
        format!("{} {purpose}{ranges}", request.epoch)
    }

    fn answer(&mut self, code: ErrorCode) -> Unconfirmed {
        let request = self.request.take().expect("a request is in flight");
        self.session.answered(self.now, &request, &BTreeMap::from([(JOBS, code)]))
    }
}

#[test]
fn decisions_travel_with_the_next_fetch_sorted_and_merged() {
    let mut story = Story::new();
    for (index, kind) in [(1, Kind::Accept), (4, Kind::Accept), (0, Kind::Accept), (3, Kind::Reject), (2, Kind::Accept)]
    {
        assert!(story.decide(index, kind));
    }
    assert_eq!(story.step(), "wait");
    story.demand.wants_records = true;
    assert_eq!(story.step(), "1 fetch +[] -[] 500ms Accept 10-12 Reject 13-13 Accept 14-14");
    assert!(!story.session.is_settled());
    assert_eq!((story.answer(ErrorCode::NONE), story.session.is_settled()), (vec![], true));
}

#[test]
fn decision_without_a_fetch_is_sent_after_its_linger() {
    let mut story = Story::new();
    story.decide(0, Kind::Release);
    assert_eq!(story.at(19).step(), "wait");
    assert_eq!(story.at(20).step(), "1 acknowledge Release 10-10");
}

#[test]
fn fetch_waits_briefly_while_records_are_held() {
    let mut story = Story::new();
    story.demand.wants_records = true;
    assert_eq!(story.step(), "1 fetch +[] -[] 2ms");
    story.answer(ErrorCode::NONE);
    assert_eq!(story.at(9000).step(), "2 fetch +[] -[] 200ms");
}

#[test]
fn locks_are_renewed_at_half_time_while_the_application_makes_progress() {
    let mut story = Story::new();
    story.at(10_000).take();
    assert_eq!(story.at(14_999).step(), "wait");
    assert_eq!(story.at(15_000).step(), "1 renew Renew 10-14");
    story.answer(ErrorCode::NONE);
    assert_eq!(story.at(30_000).step(), "wait", "the record in hand has its 30 s without another renewal");
    assert_eq!(story.at(45_000).take(), None, "records whose lock has ended belong to others");
    assert!(!story.decide(0, Kind::Accept));
}

#[test]
fn refused_renewal_is_not_repeated_and_fails_no_decision() {
    let mut story = Story::new();
    story.at(1).take();
    assert_eq!(story.at(15_000).step(), "1 renew Renew 10-14");
    assert_eq!(story.answer(ErrorCode::INVALID_RECORD_STATE), []);
    assert_eq!((story.step().as_str(), story.take()), ("wait", Some(1)));
}

#[test]
fn lost_session_reports_its_decisions_and_opens_again_without_them() {
    let mut story = Story::new();
    story.decide(0, Kind::Accept);
    assert_eq!(story.session.lose(ErrorCode::NETWORK_EXCEPTION), [(JOBS, ErrorCode::NETWORK_EXCEPTION)]);
    story.demand.wants_records = true;
    assert_eq!((story.take(), story.step().as_str()), (None, "0 fetch +[0] -[] 500ms"));
}

#[test]
fn records_of_a_former_leader_are_not_handed_out() {
    let mut story = Story::new();
    story.decide(0, Kind::Accept);
    story.at(20).step();
    assert_eq!(story.answer(ErrorCode::NOT_LEADER_OR_FOLLOWER), [(JOBS, ErrorCode::NOT_LEADER_OR_FOLLOWER)]);
    assert_eq!(story.take(), None);
}

#[test]
fn records_of_a_forgotten_partition_are_acknowledged_alone_and_released_at_the_close() {
    let mut story = Story::new();
    story.decide(0, Kind::Accept);
    (story.session.wanted, story.demand.wants_records) = (BTreeSet::from([OTHER]), true);
    assert_eq!(story.step(), "1 acknowledge Accept 10-10");
    story.answer(ErrorCode::NONE);
    assert_eq!(story.step(), "2 fetch +[1] -[0] 2ms");
    story.answer(ErrorCode::NONE);
    story.demand.is_closing = true;
    assert_eq!(story.step(), "-1 acknowledge Release 11-14");
    story.answer(ErrorCode::NONE);
    assert_eq!(story.step(), "end");
}
