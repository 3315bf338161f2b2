//! A topic's replication factor changes: GET shows the planner's reassignments, and POST begins exactly those.

use super::change::of_existing;
use crate::pages::brokers::replicas::listed;
use crate::pages::heads::TopicHead;
use crate::pages::sections::action::{Question, all_done, lacks};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::{bytes, counted};
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_balance::{Error, FactorPlan, FactorStep, Remote};
use ottla_client::admin::{Operation, Reassignments, Replicas};
use std::num::NonZeroU16;
use tokio::sync::oneshot;

/// Partitions that the preview lists. The others change as well.
const ROWS_MAX: usize = 200;

pub(super) struct Data {
    pub(super) head: TopicHead,
    /// The smallest and the largest number of replicas among its partitions.
    pub(super) factors: [usize; 2],
    pub(super) min_isr: Option<usize>,
    pub(super) may_alter: bool,
    /// None before a factor is chosen.
    pub(super) preview: Option<Result<Preview, String>>,
}

pub(super) struct Preview {
    pub(super) factor: usize,
    pub(super) plan: FactorPlan,
    pub(super) command: String,
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let head = TopicHead::load(cx, cx.name()).await?;
    let view = cx.view().await?;
    let topic =
        view.topic(cx.name()).ok_or_else(|| Problem::unavailable("The console has no figures of this topic yet."))?;
    let largest = topic.partitions.iter().map(|partition| partition.replicas.len()).max().unwrap_or(0);
    let mut data = Data {
        factors: [topic.replicas(), largest],
        min_isr: topic.settings.map(|settings| settings.min_isr),
        may_alter: cx.rights(Resource::Cluster).await?.allows(Operation::Alter),
        preview: None,
        head,
    };
    if !cx.query("factor").is_empty() && data.head.obstacle("/replication").is_none() {
        data.preview = Some(plan(cx).await.map_err(|problem| problem.text));
    }
    Ok(render(&cx.place, &data).into())
}

async fn plan(cx: &PageContext) -> Result<Preview, Problem> {
    let factor = usize::from(cx.number::<NonZeroU16>("factor")?.get());
    let admin = cx.admin().await?;
    let name = cx.name().to_owned();
    if admin.list(Reassignments::all()).await?.keys().any(|place| place.topic == name) {
        return Err(Problem::bad(
            "Partitions of this topic are being reassigned. Wait for that, or cancel it under Brokers, Move replicas.",
        ));
    }
    let command = of_existing("--alter", &name).option("--replication-factor", &factor.to_string()).text(cx);
    // The planner blocks while it waits for brokers.
    let (sender, receiver) = oneshot::channel();
    let work =
        move || drop(sender.send(FactorPlan::of(&Remote { admin, is_stopped_within: &|_| false }, &name, factor)));
    cx.host.tasks.offload("console-plan", Box::new(work)).await;
    match receiver.await.map_err(|_| Problem::unavailable("The console is stopping."))? {
        Ok(plan) => Ok(Preview { factor, plan, command }),
        Err(Error::Request(error)) => Err(error.into()),
        Err(error) => Err(Problem::bad(format!("No plan was made: {error}."))),
    }
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let [least, most] = data.factors;
    let factor = Field::new("factor", "New replication factor").value(place.parameter("factor")).required();
    let body = html! {
        section.action {
            h2 { "Change the replication factor" }
            p {
                @if least == most { "Each partition has " (counted(least, "replica")) "." } @else { "The partitions have " (least) " to " (most) " replicas." }
                " New replicas go to the racks with the fewest replicas of their partition, and then to the least loaded brokers."
            }
            @if let Some(obstacle) = data.head.obstacle("/replication") { p.warn { (obstacle) } } @else {
                form.fields method="get" action=(place.here()) { (factor.number()) div { button.go[data.preview.is_none()] { "Preview" } } }
            }
        }
        @match &data.preview {
            Some(Ok(Preview { plan, .. })) if !plan.refusals.is_empty() => (refusals(plan)),
            Some(Ok(Preview { plan, factor, .. })) if plan.steps.is_empty() => p.empty { "Each partition has " (counted(*factor, "replica")) " already." },
            Some(Ok(found)) => (preview(place, data, found)),
            Some(Err(text)) => p.bad role="alert" { (visible(text)) },
            None => {},
        }
    };
    data.head.page(place, body).still()
}

fn refusals(plan: &FactorPlan) -> Html {
    html! {
        section.action role="alert" {
            p.bad { "The replication factor cannot change in " (counted(plan.refusals.len(), "partition")) "." }
            @if let Some(refusal) = plan.refusals.first() {
                p { @for (index, part) in refusal.to_string().split('`').enumerate() { @if index % 2 == 1 { code { (part) } } @else { (part) } } "." }
            }
        }
    }
}

fn preview(place: &PageAddress, data: &Data, Preview { factor, plan, command }: &Preview) -> Html {
    let size = |copied: u64| bytes(i64::try_from(copied).unwrap_or(i64::MAX));
    let copied = plan.steps.iter().map(|step| step.copied_bytes).fold(0, u64::saturating_add);
    let columns = [
        Column::text("Partition"),
        Column::text("Brokers now"),
        Column::text("Brokers afterwards"),
        Column::number("To copy"),
    ];
    let rows = html! {
        @for FactorStep { place, from, to, copied_bytes } in plan.steps.iter().take(ROWS_MAX) {
            tr { td { (visible(&place.to_string())) } td { (listed(from)) } td { (listed(to)) } td.n { (size(*copied_bytes)) } }
        }
    };
    let consequence = html! {
        @if copied > 0 { p { "The brokers copy " b { (size(copied)) } " at full speed, unless a throttle is set. The shell command sets one." } }
        @if *factor == 1 { p.warn { "With one replica, a partition is offline while its broker is down, and is lost with its disk." } }
        @else if let Some(least) = data.min_isr.filter(|least| least >= factor) {
            p.warn { "With min.insync.replicas=" (least) ", writes with acks=all then fail while any one replica is down." }
        }
        (table::plain(&columns, rows))
        @if plan.steps.len() > ROWS_MAX { p.quiet { (counted(plan.steps.len() - ROWS_MAX, "further partition")) " will change too." } }
    };
    let fields = html! {
        (form::hidden("factor", &factor.to_string())) (form::hidden("plan", &as_text(plan))) (form::confirm(&data.head.name))
    };
    let form = form::post(place.here(), fields, Submit::Danger("Change the replication factor"));
    Question { title: "Preview", consequence, lacks: lacks(data.may_alter, "Alter on the cluster"), form, command }
        .render(place)
}

/// Returns `0:1, 2;1:2, 3`.
fn as_text(plan: &FactorPlan) -> String {
    plan.steps.iter().map(|step| format!("{}:{}", step.place.partition, listed(&step.to))).collect::<Vec<_>>().join(";")
}

pub(super) async fn change(cx: &PageContext) -> Outcome {
    let name = cx.name();
    cx.confirmed(name)?;
    let Preview { factor, plan, command } = plan(cx).await?;
    cx.audit(format_args!("to {}", counted(factor, "replica")));
    if plan.steps.is_empty() || !plan.refusals.is_empty() || as_text(&plan) != cx.field("plan") {
        return Err(Problem::bad(
            "Nothing was changed, because the cluster has changed since the preview. Open it again.",
        ));
    }
    let count = counted(plan.steps.len(), "partition");
    let replicas = plan.steps.into_iter().fold(Replicas::default(), |all, step| all.and_of(step.place, step.to));
    all_done(cx.admin().await?.alter(replicas).await?)?;
    let sentence = format!("The reassignment of {count} of {name} to {} has begun.", counted(factor, "replica"));
    Ok(Answer::done(cx.place.topic(name) + "/partitions", sentence, command))
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    use ottla_wire::ids::BrokerId;
    let step = |partition: i32| {
        let to: Vec<BrokerId> = (0..3).map(|rank| BrokerId((partition + rank) % 3 + 1)).collect();
        let place = ottla_client::TopicPartition::new("orders", partition);
        FactorStep { place, from: to[..2].to_vec(), to, copied_bytes: 300_000_000 }
    };
    let plan = FactorPlan { steps: (0..3).map(step).collect(), refusals: Vec::new() };
    let command =
        "ottla topics --bootstrap-server localhost:9092 --alter --topic orders --replication-factor 3".to_owned();
    let preview = Some(Ok(Preview { factor: 3, plan, command }));
    render(place, &Data { head: TopicHead::sample(), factors: [2, 2], min_isr: Some(2), may_alter: true, preview })
}
