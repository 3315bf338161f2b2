//! Counts the words of the topic `lines` into the topic `word-counts`, until Ctrl-C.

use ottla_streams::{Streams, StreamsBuilder};

pub(crate) fn main() -> Result<(), Box<dyn std::error::Error>> {
    let builder = StreamsBuilder::new();
    builder
        .stream::<(), String>("lines")
        .flat_map_values(|_, line, words| words.extend(line.split_whitespace().map(str::to_lowercase)))
        .group_by(|_, word| word.clone())
        .count()
        .named("counts")
        .to_stream()
        .map_values(|_, count| count.unwrap_or_default().to_string())
        .to("word-counts");
    Streams::new("word-count", builder.build()?)
        .bootstrap("localhost:9092")
        .set("state.dir", "ottla-state")
        // Counts are written at each commit, by default every 30 s.
        .set("commit.interval.ms", 500)
        .run()?;
    Ok(())
}
