//! `ottla consume`: prints the records of topics with the filters and the decoding of the console.
//!
//! `source` finds the offsets and reads them in the order of time. `printer` and `sheet` show the records.

mod arguments;
mod printer;
mod sheet;
mod source;

pub(crate) use arguments::Arguments;

use crate::failure::Failure;
use arguments::Style;
use ottla_search::Query;
use printer::Printer;
use source::{Portion, Source};
use std::collections::BTreeSet;
use std::io::{IsTerminal, stdout};
use std::ops::ControlFlow;

/// Prints the records. It fails at the end if some could not be read, so that no partial export looks whole.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let usual = if stdout().is_terminal() && !arguments.json { Style::Text } else { Style::Json };
    let query = arguments.query()?;
    let fetcher = source::connect(arguments, &query)?;
    let mut seen = BTreeSet::new();
    let mut sources = Vec::new();
    for topic in arguments.topics.iter().filter(|topic| seen.insert(*topic)) {
        let mut source = Source::open(arguments, &fetcher, Query { topic: topic.clone(), ..query.clone() })?;
        let wanted = Portion::Stored(source.first_offsets()?);
        sources.push((source, wanted));
    }
    let mut printer = Printer::new(arguments.format.unwrap_or(usual), arguments);
    if arguments.follow {
        std::thread::spawn(|| {
            crate::output::until_unread();
            std::process::exit(0);
        });
    }
    while print(&sources, &mut printer)?.is_continue() && arguments.follow {
        for (source, wanted) in &mut sources {
            *wanted = Portion::New(source.new_records()?);
        }
    }
    for (source, _) in sources.iter().filter(|_| printer.printed == 0) {
        let matching = if source.is_narrowed() { " that match" } else { "" };
        source.progress.line(format!("{} has no records{matching}.", source.name()));
    }
    sources.into_iter().try_for_each(|(source, _)| source.finish())
}

fn print(sources: &[(Source<'_>, Portion)], printer: &mut Printer) -> Result<ControlFlow<()>, Failure> {
    if printer.needs_columns() {
        survey(sources, printer)?;
    }
    for (source, wanted) in sources {
        let read = source.read(wanted, &mut |event| printer.take(source, event));
        let flushed = printer.flush(source)?;
        source.progress.hide();
        if read?.is_break() || flushed.is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}

/// Reads the records once without printing, because the first line names the fields of all of them.
fn survey(sources: &[(Source<'_>, Portion)], printer: &mut Printer) -> Result<(), Failure> {
    let mut left = printer.limit.unwrap_or(u64::MAX);
    for (source, wanted) in sources {
        let read = source.preview(wanted, &mut |event| {
            if let source::Event::Match { inspection, .. } = event {
                printer.see(&inspection.hit());
                left -= 1;
            }
            Ok(if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        source.progress.hide();
        if read.is_break() {
            break;
        }
    }
    Ok(())
}
