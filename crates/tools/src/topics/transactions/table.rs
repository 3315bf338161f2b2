//! Tables as `kafka-transactions` prints them: padded columns, each followed by a tab.

use crate::output;

/// Prints the headers and the rows.
pub(super) fn print<const N: usize>(headers: [&str; N], rows: &[[String; N]]) {
    let width = |at: usize| {
        let cells = rows.iter().map(|row| row[at].chars().count());
        cells.max().unwrap_or(0).max(headers[at].len())
    };
    let widths: [usize; N] = std::array::from_fn(width);
    let line = |cells: [&str; N]| {
        let padded = cells.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}\t"));
        output::line(padded.collect::<String>());
    };
    line(headers);
    for row in rows {
        line(std::array::from_fn(|at| row[at].as_str()));
    }
}
