use super::order::Postponed;
use super::verdicts::{Lookup, Step, Verdicts};
use super::{Claim, Claims, ClientError, Monotonic, Objection, Position, Writer};
use ottla_metadata::settings::topic_config::{SchemaValidation, SubjectStrategy};
use ottla_schema::client::SchemaId;
use ottla_wire::Uuid;
use ottla_wire::batch::{BatchBuilder, DoorRules, Header, NewRecord, ValidBatch};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::{Offset, PartitionIndex, ProducerEpoch, ProducerId};

fn at(ms: u64) -> Monotonic {
    Monotonic(ms * 1_000_000)
}

fn claim(id: i32) -> Claim {
    Claim { id: Some(SchemaId::Number(id)), topic: Uuid::ZERO, is_key: false, strategy: SubjectStrategy::Topic }
}

fn note(verdicts: &mut Verdicts, id: i32, ms: u64, result: Result<(), ClientError>) {
    verdicts.note(Lookup { claim: claim(id), topic: "t".into(), asked: at(ms), result }, at(ms));
}

#[test]
fn batch_of_each_codec_claims_the_ids_in_its_values_and_headers_but_not_in_tombstones() {
    let header = [Header { key: b"__value_schema_id", value: Some(&[0, 0, 0, 0, 9]) }];
    for codec in Codec::ALL {
        let mut builder = BatchBuilder::new(Offset(0)).compression(Compression::of(codec));
        let record = NewRecord { timestamp: 1, key: Some(b"plain"), value: Some(&[0, 0, 0, 0, 7]), headers: &[] };
        for record in [NewRecord { value: None, ..record }, NewRecord { headers: &header, ..record }, record] {
            builder.append(&record).unwrap();
        }
        let mut claims = Claims::new(Uuid::ZERO, SchemaValidation { key: None, value: Some(SubjectStrategy::Topic) });
        ValidBatch::inspect(&builder.finish(), &DoorRules::default(), 0, |record| claims.add(&record)).unwrap();
        assert_eq!(claims.found, [claim(7), claim(9)], "{codec}");
    }
}

#[test]
fn refusal_is_confirmed_once_and_never_older_than_its_request() {
    let mut verdicts = Verdicts::default();
    note(&mut verdicts, 7, 0, Err(ClientError::Refused("no".into())));
    assert_eq!(verdicts.step(&claim(7), at(0), at(1)), Step::WaitUntil(at(500)));
    assert_eq!(verdicts.step(&claim(7), at(0), at(500)), Step::Ask);
    note(&mut verdicts, 7, 500, Err(ClientError::Refused("no".into())));
    assert!(matches!(verdicts.step(&claim(7), at(0), at(501)), Step::Decided(Err(Objection::Invalid { .. }))));
    assert_eq!(verdicts.step(&claim(7), at(501), at(501)), Step::Ask);
}

#[test]
fn known_schema_passes_in_an_outage_and_ends_when_a_renewal_finds_it_deleted() {
    let mut verdicts = Verdicts::default();
    note(&mut verdicts, 7, 0, Ok(()));
    note(&mut verdicts, 7, 10, Err(ClientError::Unavailable("down".into())));
    assert!(verdicts.accepts(&claim(7)));
    assert!(matches!(verdicts.step(&claim(8), at(20), at(20)), Step::Decided(Err(Objection::Postponed(_)))));
    assert_eq!(verdicts.step(&claim(8), at(1010), at(1010)), Step::Ask);
    assert!(verdicts.begin_renewal(at(30_000)).contains_key(&claim(7)));
    note(&mut verdicts, 7, 30_000, Err(ClientError::Refused("deleted".into())));
    assert!(!verdicts.accepts(&claim(7)));
}

#[test]
fn later_batches_stay_behind_a_postponed_one_also_where_sequences_wrap() {
    let writer =
        Writer { topic: Uuid::ZERO, partition: PartitionIndex(0), producer: ProducerId(1), epoch: ProducerEpoch(0) };
    let [earlier, first, later] = [i32::MAX - 9, i32::MAX, 3].map(|sequence| Position { writer, sequence });
    let mut postponed = Postponed::default();
    postponed.insert(first, at(0));
    postponed.remove(earlier);
    assert_eq!([earlier, first, later].map(|batch| postponed.is_behind(batch)), [false, false, true]);
    postponed.remove(first);
    assert!(!postponed.is_behind(later));
}
