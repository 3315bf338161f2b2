//! A member of the group with its share session.

use crate::raw::Client;
use ottla_messages::api::ApiKey;
use ottla_messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
};
use ottla_messages::share_fetch::{FetchPartition, FetchTopic, ShareFetchRequest, ShareFetchResponse};
use ottla_wire::batch::Batches;
use ottla_wire::{ErrorCode, Records, Uuid};

pub(super) const GAP: i8 = 0;
pub(super) const ACCEPT: i8 = 1;
pub(super) const RELEASE: i8 = 2;
pub(super) const REJECT: i8 = 3;
pub(super) const RENEW: i8 = 4;

/// First offset, last offset and types.
pub(super) type Batch<'a> = (i64, i64, &'a [i8]);

/// What a ShareFetch response says of the partition.
#[derive(Default, Debug)]
pub(super) struct Fetched {
    /// The error of the request, or else of the partition.
    pub(super) code: i16,
    pub(super) acknowledge_code: i16,
    pub(super) throttle_ms: i32,
    /// First offset, last offset and delivery count.
    pub(super) ranges: Vec<(i64, i64, i16)>,
    /// The base offsets of the batches that were sent.
    pub(super) batches: Vec<i64>,
}

pub(super) struct Worker {
    client: Client,
    pub(super) member: &'static str,
    pub(super) topic: Uuid,
    pub(super) epoch: i32,
}

impl Worker {
    pub(super) fn new(client: Client, member: &'static str, topic: Uuid) -> Worker {
        Worker { client, member, topic, epoch: 0 }
    }

    /// Waits for records, and returns their ranges.
    pub(super) fn take(&mut self) -> Vec<(i64, i64, i16)> {
        let fetched = self.fetch(|_| {});
        assert_eq!(fetched.code, 0);
        fetched.ranges
    }

    /// Returns the records that are available without a wait.
    pub(super) fn poll(&mut self) -> Vec<(i64, i64, i16)> {
        let fetched = self.fetch(|request| request.max_wait_ms = 0);
        assert_eq!(fetched.code, 0);
        fetched.ranges
    }

    /// Sends the usual request after `change` has changed it.
    pub(super) fn fetch(&mut self, change: impl FnOnce(&mut ShareFetchRequest<'_>)) -> Fetched {
        let mut request = ShareFetchRequest {
            group_id: Some("g".into()),
            member_id: Some(self.member.into()),
            share_session_epoch: self.epoch,
            max_wait_ms: 50_000,
            min_bytes: 1,
            max_records: 500,
            batch_size: 500,
            topics: vec![FetchTopic { topic_id: self.topic, partitions: vec![FetchPartition::default()] }],
            ..ShareFetchRequest::default()
        };
        change(&mut request);
        let (is_taken, fetched) = self.client.call(
            ApiKey::ShareFetch,
            2,
            |out, version| request.encode(out, version),
            |body, version| {
                let response = ShareFetchResponse::decode(body, version).expect("the response is whole");
                (response.error_code == 0, summary(&response))
            },
        );
        self.epoch += i32::from(is_taken);
        fetched
    }

    /// Returns the error of the request, or else of the partition.
    pub(super) fn acknowledge(&mut self, batches: &[Batch<'_>]) -> ErrorCode {
        self.acknowledge_as(batches, false)
    }

    /// `is_renew_ack` is the field of the request.
    pub(super) fn acknowledge_as(&mut self, batches: &[Batch<'_>], is_renew_ack: bool) -> ErrorCode {
        let batch = |(first_offset, last_offset, types): &Batch<'_>| AcknowledgementBatch {
            first_offset: *first_offset,
            last_offset: *last_offset,
            acknowledge_types: types.to_vec(),
        };
        let partition =
            AcknowledgePartition { partition_index: 0, acknowledgement_batches: batches.iter().map(batch).collect() };
        let request = ShareAcknowledgeRequest {
            group_id: Some("g".into()),
            member_id: Some(self.member.into()),
            share_session_epoch: self.epoch,
            is_renew_ack,
            topics: vec![AcknowledgeTopic { topic_id: self.topic, partitions: vec![partition] }],
        };
        let response = call!(self.client, ShareAcknowledge 2, request, ShareAcknowledgeResponse);
        self.epoch += i32::from(response.error_code == 0);
        ErrorCode::from_code(
            response.responses.first().map_or(response.error_code, |topic| topic.partitions[0].error_code),
        )
    }

    /// Acknowledges records that the member holds.
    pub(super) fn finish(&mut self, first: i64, last: i64, kind: i8) {
        assert_eq!(self.acknowledge(&[(first, last, &[kind])]), ErrorCode::NONE);
    }

    pub(super) fn close(&mut self) {
        self.epoch = -1;
        assert_eq!(self.acknowledge(&[]), ErrorCode::NONE);
    }
}

fn summary(response: &ShareFetchResponse<'_>) -> Fetched {
    let mut fetched =
        Fetched { code: response.error_code, throttle_ms: response.throttle_time_ms, ..Fetched::default() };
    let Some(data) = response.responses.first().map(|topic| &topic.partitions[0]) else { return fetched };
    (fetched.code, fetched.acknowledge_code) = (data.error_code, data.acknowledge_error_code);
    fetched.ranges =
        data.acquired_records.iter().map(|one| (one.first_offset, one.last_offset, one.delivery_count)).collect();
    let Some(Records::Bytes(bytes)) = data.records else { panic!("records are never null") };
    fetched.batches = Batches::new(bytes).map(|batch| batch.expect("a whole batch").0.base_offset().0).collect();
    fetched
}
