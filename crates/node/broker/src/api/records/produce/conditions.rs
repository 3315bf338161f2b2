//! The step of admission for topics that are mirrors, are tiered or check schemas. A plain topic skips it.

use super::admission::{self, Admitted};
use super::schemas;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::draining;
use crate::api::records::outcome::Rejected;
use crate::partitions::TopicReplicas;
use crate::tier::Tier;
use ottla_host::Monotonic;
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_wire::ErrorCode;

/// A topic whose batches may have to wait, or may be refused although they are valid.
pub(super) struct TopicConditions<'t> {
    topic: &'t TopicReplicas,
    tier: Option<&'t Tier>,
}

impl<'t> TopicConditions<'t> {
    /// Returns None for a plain topic.
    pub(super) fn of(cx: &'t RequestContext, topic: &'t TopicReplicas) -> Option<TopicConditions<'t>> {
        let tier = topic.tier_rules.tiering.and(cx.partitions.remote.as_ref()).map(|reader| &*reader.tier);
        let is_plain = tier.is_none() && topic.mirror.is_none() && topic.rules.schema_validation.is_none();
        (!is_plain).then_some(TopicConditions { topic, tier })
    }

    /// Waits while a mirror is being switched, and until the tier knows where the logs go on.
    pub(super) async fn hold(
        &self,
        cx: &RequestContext,
        call: &Call<'_, ProduceRequest<'_>>,
        data: &TopicProduceData<'_>,
    ) {
        if self.topic.mirror.is_some() {
            Box::pin(draining::hold(cx, call, &self.topic.name, data)).await;
        }
        let Some(tier) = self.tier else { return };
        let partitions = data.partition_data.iter().filter_map(|data| self.topic.partition(data.index));
        let undecided: Vec<_> = partitions.filter(|partition| tier.is_undecided(partition)).collect();
        if !undecided.is_empty() {
            Box::pin(tier.until_decided(&undecided)).await;
        }
    }

    /// Validates one batch, and checks it with the tier and the schema registry. `asking_since` is the time at which the
    /// request first needed the registry.
    pub(super) async fn check(
        &self,
        cx: &RequestContext,
        call: &Call<'_, ProduceRequest<'_>>,
        data: &PartitionProduceData<'_>,
        asking_since: &mut Option<Monotonic>,
    ) -> Result<Admitted<'t>, Rejected> {
        let admitted = admission::check(cx, call, self.topic, data)?;
        if let Some(why) = self.tier.and_then(|tier| tier.refusal(admitted.partition)) {
            return Err(Rejected::Text(ErrorCode::KAFKA_STORAGE_ERROR, why.into()));
        }
        if !schemas::passes(cx, self.topic, &admitted) {
            let since = *asking_since.get_or_insert_with(|| cx.host.clock.monotonic());
            Box::pin(schemas::confirm(cx, self.topic, &admitted, since)).await?;
        }
        Ok(admitted)
    }
}
