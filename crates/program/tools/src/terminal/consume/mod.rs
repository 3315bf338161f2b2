//! `ottla consume`: prints the records of a topic with the filters and the decoding of the console.
//!
//! `source` finds the offsets, `merge` reads them in the order of time, and `tail` waits for more. `printer` and `sheet`
//! show the records.

mod arguments;
mod merge;
mod printer;
mod sheet;
mod source;
mod tail;

pub(crate) use arguments::Arguments;

use crate::failure::Failure;
use arguments::Style;
use printer::Printer;
use sheet::Sheet;
use source::{Portion, Source};
use std::io::{IsTerminal, stdout};
use std::ops::ControlFlow;

/// Prints the records. It fails at the end if some could not be read, so that no partial export looks whole.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let usual = if stdout().is_terminal() && !arguments.json { Style::Text } else { Style::Json };
    let mut source = Source::open(arguments)?;
    let mut printer = Printer::new(arguments.format.unwrap_or(usual), arguments.limit);
    let mut wanted = Portion::Stored(source.first_offsets()?);
    if arguments.follow {
        std::thread::spawn(|| {
            crate::output::until_unread();
            std::process::exit(0);
        });
    }
    while print(&source, &wanted, &mut printer)?.is_continue() && arguments.follow {
        wanted = Portion::New(source.new_records()?);
    }
    if printer.printed == 0 {
        source.remark(format!(
            "{} has no records{}.",
            arguments.topic,
            if source.is_narrowed() { " that match" } else { "" }
        ));
    }
    source.finish()
}

fn print(source: &Source<'_>, wanted: &Portion, printer: &mut Printer) -> Result<ControlFlow<()>, Failure> {
    if printer.needs_columns() {
        printer.sheet = survey(source, wanted)?;
    }
    let read = source.read(wanted, &mut |event| printer.take(source, event));
    let flushed = printer.flush(source)?;
    Ok(if read?.is_break() { ControlFlow::Break(()) } else { flushed })
}

/// Reads the records once without printing, because the first line names the fields of all of them.
fn survey(source: &Source<'_>, wanted: &Portion) -> Result<Sheet, Failure> {
    let mut sheet = Sheet::default();
    sheet.has_whole_values = source.arguments.follow;
    let mut left = source.arguments.limit.unwrap_or(u64::MAX);
    let _ = source.preview(wanted, &mut |event| {
        if let source::Event::Match { inspection, .. } = event {
            sheet.see(&inspection.hit());
            left -= 1;
        }
        Ok(if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    Ok(sheet)
}
