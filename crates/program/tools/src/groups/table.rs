//! Tables as Kafka's tools for groups print them: columns padded to the right, with a blank between them.

use crate::output;
use ottla_client::{Partitions, by_topic};

/// The least width of most columns.
pub(super) const WIDE: usize = 15;

/// A column. Its title does not count for its width.
#[derive(Clone, Copy)]
pub(super) struct Column {
    title: &'static str,
    least: usize,
    grows: bool,
    is_shown: bool,
}

impl Column {
    /// A column as wide as its longest cell, and at least `least`.
    pub(super) fn growing(title: &'static str, least: usize) -> Column {
        Column { title, least, grows: true, is_shown: true }
    }

    /// A column that is padded to `width`. A longer cell shifts the rest of its line.
    pub(super) fn fixed(title: &'static str, width: usize) -> Column {
        Column { grows: false, ..Column::growing(title, width) }
    }

    /// A column without padding.
    pub(super) fn last(title: &'static str) -> Column {
        Column::fixed(title, 0)
    }

    /// Leaves the column out unless `is_shown`.
    pub(super) fn only_if(self, is_shown: bool) -> Column {
        Column { is_shown, ..self }
    }
}

/// Prints the titles and the rows.
pub(super) fn print<const N: usize>(columns: &[Column; N], rows: &[[String; N]]) {
    output::text(text(columns, rows));
}

/// Prints a table after an empty line.
pub(super) fn print_apart<const N: usize>(columns: &[Column; N], rows: &[[String; N]]) {
    output::text(format_args!("\n{}", text(columns, rows)));
}

fn text<const N: usize>(columns: &[Column; N], rows: &[[String; N]]) -> String {
    let measured = |at: usize| rows.iter().filter(move |_| columns[at].grows).map(move |row| row[at].as_str());
    let widths: [usize; N] = std::array::from_fn(|at| width(columns[at].least, measured(at)));
    let line = |row: &[String; N]| {
        let cells = (0..N).filter(|at| columns[*at].is_shown).map(|at| format!("{:1$}", row[at], widths[at]));
        cells.collect::<Vec<_>>().join(" ") + "\n"
    };
    [columns.map(|column| column.title.to_owned())].iter().chain(rows).map(line).collect()
}

/// Returns the length of the longest of `values`, and `least` at least.
pub(super) fn width<'a>(least: usize, values: impl IntoIterator<Item = &'a str>) -> usize {
    values.into_iter().map(|value| value.chars().count()).fold(least, usize::max)
}

/// Returns the cell of a value, which is a dash if there is none.
pub(super) fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Returns partitions as `orders:0,1;returns:2`.
pub(super) fn assignment(places: &Partitions) -> String {
    let topics = by_topic(places.iter().map(|place| (place, ()))).into_iter().map(|(topic, partitions)| {
        let numbers: Vec<String> = partitions.iter().map(|(partition, ())| partition.to_string()).collect();
        format!("{topic}:{}", numbers.join(","))
    });
    topics.collect::<Vec<_>>().join(";")
}

#[cfg(test)]
mod tests {
    use super::{Column, assignment, text};
    use ottla_client::{Partitions, TopicPartition};

    #[test]
    fn only_growing_columns_follow_their_cells() {
        let columns =
            [Column::growing("A", 2), Column::fixed("B", 2), Column::last("C").only_if(false), Column::last("D")];
        let rows = [["äää", "bbb", "c", "d"].map(str::to_owned)];
        assert_eq!(text(&columns, &rows), "A   B  D\näää bbb d\n");
    }

    #[test]
    fn an_assignment_is_grouped_by_topic_and_sorted_by_number() {
        let places = [("b", 10), ("a", 1), ("b", 2)].map(|(topic, partition)| TopicPartition::new(topic, partition));
        assert_eq!(assignment(&Partitions::from(places)), "a:1;b:2,10");
    }
}
