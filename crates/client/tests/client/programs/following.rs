//! State that follows a topic.

use crate::programs::world::{World, within};
use ottla_client::{Batch, Replay, Start, TableError};
use std::sync::{Arc, Mutex};

#[derive(Default)]
struct Values(Mutex<String>);

impl Replay for Values {
    fn apply(&self, batch: &Batch) {
        batch.records().for_each(|record| self.0.lock().unwrap().push_str(record.value().unwrap()));
    }

    fn reset(&self, _: i32) {
        self.0.lock().unwrap().clear();
    }
}

#[tokio::test]
async fn state_has_all_earlier_records_after_catching_up() {
    let (world, values) = (World::new("followed", 2).await, Arc::new(Values::default()));
    let following = world.client.follow(&world.topic, values.clone()).await.unwrap();
    for (written, expected) in [(0..0, ""), (0..3, "012"), (3..5, "01234")] {
        world.write(1, written).await;
        within(following.catch_up()).await.unwrap();
        assert_eq!(*values.0.lock().unwrap(), expected);
    }
    assert_eq!((following.position(0), following.position(1)), (Some(0), Some(5)));
}

#[tokio::test]
async fn reader_reaches_the_end_of_empty_and_filled_partitions() {
    let (world, values) = (World::new("read-to-end", 2).await, Values::default());
    world.write(1, 0..3).await;
    let mut reader = world.client.reader().start().await.unwrap();
    reader.assign(&[world.place(0), world.place(1)].into(), Start::Earliest);
    let apply = |batch: &Batch| {
        values.apply(batch);
        Ok::<_, TableError>(())
    };
    within(reader.read_to_end(apply)).await.unwrap();
    assert_eq!(*values.0.lock().unwrap(), "012");
}
