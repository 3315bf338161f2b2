//! The worker of a queue: it accepts each email that it can send. The broker makes a dead letter of any other.

use crate::Failure;
use crate::records::Email;
use crate::stop::Stop;
use crate::topics::{DEAD_LETTERS, EMAILS};
use ottla_client::Client;
use ottla_client::admin::Configs;

const GROUP: &str = "shop-mailer";

pub(crate) async fn run(client: &Client, stop: &Stop) -> Result<(), Failure> {
    let settings = Configs::group(GROUP)
        .set("share.auto.offset.reset", "earliest")
        .set("errors.deadletterqueue.topic.name", DEAD_LETTERS)
        .set("errors.deadletterqueue.copy.record.enable", true);
    client.admin().alter(settings).await?;
    let mut queue = client.share_consumer(GROUP).topics([EMAILS]).until(stop.requested()).start().await?;
    while let Some(record) = queue.next().await? {
        match record.value::<Email>() {
            Ok(email) if email.to.contains('@') => record.accept(),
            Ok(_) | Err(_) => record.reject(),
        }
    }
    Ok(queue.close().await?)
}
