//! Writes records to standard output.

use super::arguments::{Arguments, Style};
use super::sheet::Sheet;
use super::source::{Event, Outcome, Source};
use crate::failure::While;
use ottla_search::display::{Body, Hit, with_codes};
use ottla_search::sheet::RecordWriter;
use std::io::{ErrorKind, IsTerminal, Write, stdout};
use std::ops::ControlFlow;

/// The output is written when it has this size, and before each wait for records.
const BUFFER_BYTES: usize = 64 << 10;
const TOPIC: &str = "topic";

/// The output of the command.
pub(super) struct Printer {
    style: Style,
    table: Sheet,
    csv: RecordWriter,
    /// The longest name of a topic. With only one topic, no record names it.
    topic_width: Option<usize>,
    pub(super) printed: u64,
    pub(super) limit: Option<u64>,
    out: Vec<u8>,
    is_terminal: bool,
}

impl Printer {
    pub(super) fn new(style: Style, arguments: &Arguments) -> Printer {
        let Arguments { topics, follow, limit, .. } = arguments;
        let topic_width = (topics.len() > 1).then(|| topics.iter().map(String::len).fold(TOPIC.len(), usize::max));
        let mut csv = RecordWriter::default();
        (csv.has_whole_values, csv.extra) = (*follow, topic_width.map(|_| TOPIC));
        Printer {
            style,
            table: Sheet::new(*follow),
            csv,
            topic_width,
            printed: 0,
            limit: *limit,
            out: Vec::new(),
            is_terminal: stdout().is_terminal(),
        }
    }

    /// Makes columns for a record that will be printed.
    pub(super) fn see(&mut self, hit: &Hit) {
        if self.style == Style::Csv { self.csv.see(hit) } else { self.table.see(hit) }
    }

    /// Returns whether the names of the columns are still to be printed.
    pub(super) fn needs_columns(&self) -> bool {
        self.printed == 0 && matches!(self.style, Style::Csv | Style::Table)
    }

    pub(super) fn take(&mut self, source: &Source<'_>, event: Event<'_>) -> Outcome {
        let Event::Match { value, inspection } = event else { return self.flush(source) };
        let remark = match self.style {
            Style::Json => {
                let topic = self.topic_width.map(|_| source.name());
                inspection.write_line(topic, source.partition_count(), &mut self.out)
            }
            Style::Raw => {
                self.out.extend_from_slice(value.unwrap_or_default());
                self.out.push(b'\n');
                None
            }
            Style::Text | Style::Csv | Style::Table => {
                let hit = inspection.hit();
                self.write(source, &hit);
                hit.value.remark.or(hit.key.remark)
            }
        };
        if let Some(remark) = remark {
            source.remark(format!("A record is not decoded. {remark}"));
        }
        self.printed += 1;
        match self.limit {
            Some(limit) if self.printed == limit => Ok(ControlFlow::Break(())),
            _ if self.out.len() >= BUFFER_BYTES => self.flush(source),
            _ => Ok(ControlFlow::Continue(())),
        }
    }

    fn write(&mut self, source: &Source<'_>, hit: &Hit) {
        let topic_width = self.topic_width;
        let front = |name: &str| topic_width.map_or(String::new(), |width| format!("{name:width$}  "));
        if self.needs_columns() {
            let head = if self.style == Style::Csv { self.csv.head() } else { front(TOPIC) + &self.table.table_head() };
            self.out.extend(head.bytes());
        }
        let row = match self.style {
            Style::Csv => self.csv.row(hit, source.name()),
            Style::Table => self.table.cells(hit).map(|cells| front(source.name()) + &self.table.table_line(&cells)),
            Style::Text | Style::Json | Style::Raw => Some(front(source.name()) + &text(hit)),
        };
        match row {
            Some(row) => self.out.extend(row.bytes()),
            None => {
                source.gap("Records are left out, because their schema came or went while they were read.".to_owned())
            }
        }
    }

    /// Writes what is buffered. A reader that has left, such as `head`, ends the command well.
    pub(super) fn flush(&mut self, source: &Source<'_>) -> Outcome {
        if self.is_terminal && !self.out.is_empty() {
            source.progress.hide();
        }
        let written = stdout().write_all(&self.out).and_then(|()| stdout().flush());
        self.out.clear();
        match written {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(ControlFlow::Break(())),
            written => written.map(ControlFlow::Continue).during(|| "write to standard output".to_owned()),
        }
    }
}

/// Returns a heading, the headers and the value. Hidden characters become codes, so that no record steers the terminal.
fn text(hit: &Hit) -> String {
    let shown = |body: &Body| {
        body.placeholder().map_or_else(|| body.text().unwrap_or_default().into(), |word| format!("({word})"))
    };
    let key = if hit.key.body == Body::Null { String::new() } else { format!("  key {}", shown(&hit.key.body)) };
    let mut lines = vec![format!("{}  partition {}  offset {}{key}", hit.time_text(), hit.partition, hit.offset)];
    lines.extend(hit.headers.iter().map(|(name, body)| format!("  header {name}: {}", shown(body))));
    lines.extend(shown(&hit.value.body).lines().map(|line| format!("  {}", line.replace('\t', "    "))));
    lines.iter().map(|line| with_codes(line) + "\n").collect()
}
