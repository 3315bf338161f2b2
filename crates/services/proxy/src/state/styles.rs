//! How the topics are written, as each user has lately found them.

use ottla_host::{Host, Monotonic};
use ottla_search::writing::TopicStyle;
use ottla_web::login::User;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

const AGE_MAX: Duration = Duration::from_secs(30);
const ENTRIES_MAX: usize = 10_000;

/// By principal and topic, because a user who may not read a topic learns nothing of it. Lock order: a leaf.
#[derive(Default)]
pub(crate) struct TopicStyles(Mutex<BTreeMap<(String, String), (Monotonic, TopicStyle)>>);

impl TopicStyles {
    pub(crate) async fn of(&self, host: &Host, user: &User, topic: &str) -> TopicStyle {
        let key = (user.principal.clone(), topic.to_owned());
        let now = host.clock.monotonic();
        if let Some((_, style)) = self.0.lock().get(&key).filter(|(read, _)| now.since(*read) < AGE_MAX) {
            return style.clone();
        }
        let style = Box::pin(TopicStyle::read(&user.client, topic)).await;
        style.doubt.iter().for_each(|doubt| tracing::warn!("{doubt}"));
        let mut all = self.0.lock();
        if all.len() >= ENTRIES_MAX {
            all.clear();
        }
        all.insert(key, (now, style.clone()));
        style
    }
}
