//! The pages that show a cluster: what needs attention, topics, groups and brokers.

#[cfg(test)]
use super::gallery::Sample;
use super::menus::TOPIC_TABS;
use crate::visit::{Answer, Cx, Outcome, Route};

pub(super) const ROUTES: &[Route] = &[Route::page("/topics/*", |cx| Box::pin(first_tab(cx)))];

#[cfg(test)]
pub(super) const SAMPLES: &[Sample] = &[];

async fn first_tab(cx: &Cx) -> Outcome {
    let notice = cx.place.query.get("notice").map(|id| format!("?notice={}", ottla_host::http::escape(id)));
    Ok(Answer::go(cx.place.topic(cx.name(0)) + TOPIC_TABS[0].path + &notice.unwrap_or_default()))
}
