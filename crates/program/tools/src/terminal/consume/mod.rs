//! `ottla consume`: prints the records of a topic with the filters and the decoding of the console.
//!
//! `source` finds the offsets, `merge` reads them in the order of time, and `printer` and `sheet` show the records.

mod arguments;
mod merge;
mod printer;
mod sheet;
mod source;
mod trail;

pub(crate) use arguments::Arguments;

use crate::failure::Failure;
use arguments::Style;
use ottla_search::Cursor;
use printer::Printer;
use sheet::Sheet;
use source::Source;
use std::io::{IsTerminal, stdout};
use std::ops::ControlFlow;
use std::time::Duration;

/// Time between two looks for new records.
const FOLLOW_PAUSE: Duration = Duration::from_millis(200);

/// Prints the records. It fails at the end if some could not be read, so that no partial export looks whole.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let usual = if stdout().is_terminal() && !arguments.json { Style::Text } else { Style::Json };
    let mut source = Source::open(arguments)?;
    let mut printer = Printer::new(arguments.format.unwrap_or(usual), arguments.limit);
    let mut wanted = source.first_offsets()?;
    if arguments.follow {
        std::thread::spawn(|| {
            crate::output::until_unread();
            std::process::exit(0);
        });
    }
    while print(&source, &wanted, &mut printer)?.is_continue() && arguments.follow {
        std::thread::sleep(FOLLOW_PAUSE);
        wanted = source.new_offsets()?;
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

fn print(source: &Source<'_>, wanted: &Cursor, printer: &mut Printer) -> Result<ControlFlow<()>, Failure> {
    if printer.needs_columns() {
        printer.sheet = survey(source, wanted)?;
    }
    let read = source.read(wanted, &mut |event| printer.take(source, event));
    let flushed = printer.flush(source)?;
    Ok(if read?.is_break() { ControlFlow::Break(()) } else { flushed })
}

/// Reads the records once without printing, because the first line names the fields of all of them.
fn survey(source: &Source<'_>, wanted: &Cursor) -> Result<Sheet, Failure> {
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
