//! Tables, and lists that are filtered, sorted and cut by `?find=…&sort=-behind&after=NAME`.

use super::PageAddress;
use super::number::exact;
use maud::{Html, html};
use std::cmp::Ordering;

/// Rows of one page of a list.
const ROWS_MAX: usize = 50;

/// Returns whether the request is for the page's list as a CSV file, which has all rows.
pub(crate) fn is_download(place: &PageAddress) -> bool {
    place.parameter("download") == "csv"
}

/// The heading of a column.
#[derive(Clone, Copy)]
pub(crate) struct Column {
    label: &'static str,
    /// The value of `sort` for this column, or empty.
    sort: &'static str,
    is_number: bool,
    /// Whether a narrow window leaves it out. Its cells need the class `wide`.
    is_wide: bool,
}

/// What a row is sorted by.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key<'a> {
    Number(i64),
    Text(&'a str),
}

/// An item of a list.
pub(crate) trait Row {
    /// Returns what tells it from all other rows.
    fn name(&self) -> &str;

    /// Returns its value in the column that `sort` names. The name may be that of no column.
    fn key(&self, sort: &str) -> Key<'_>;

    /// Returns whether the text in the search field selects it.
    fn matches(&self, find: &str) -> bool {
        has(self.name(), find)
    }
}

/// One page of a list.
pub(crate) struct Cut<T> {
    pub(crate) rows: Vec<T>,
    pub(crate) range: Range,
}

/// Where a page lies in its list.
pub(crate) struct Range {
    /// Rows before and after the filter.
    pub(crate) total: usize,
    pub(crate) found: usize,
    first: usize,
    /// The values of `after` for the neighbouring pages.
    previous: Option<String>,
    next: Option<String>,
}

impl Column {
    pub(crate) const fn text(label: &'static str) -> Column {
        Column { label, sort: "", is_number: false, is_wide: false }
    }

    pub(crate) const fn number(label: &'static str) -> Column {
        Column { is_number: true, ..Column::text(label) }
    }

    pub(crate) const fn sorted(self, sort: &'static str) -> Column {
        Column { sort, ..self }
    }

    pub(crate) const fn wide(self) -> Column {
        Column { is_wide: true, ..self }
    }
}

/// Returns whether `text` contains `part`, with ASCII letters in any case.
pub(crate) fn has(text: &str, part: &str) -> bool {
    part.is_empty() || text.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()))
}

/// Returns the page of `rows` that the query names.
pub(crate) fn cut<T: Row>(place: &PageAddress, rows: Vec<T>, default_sort: &str) -> Cut<T> {
    let (chosen, range) = choose(place, &rows.iter().map(|row| row as &dyn Row).collect::<Vec<_>>(), default_sort);
    let mut rows: Vec<Option<T>> = rows.into_iter().map(Some).collect();
    Cut { rows: chosen.into_iter().filter_map(|index| rows[index].take()).collect(), range }
}

fn choose(place: &PageAddress, rows: &[&dyn Row], default_sort: &str) -> (Vec<usize>, Range) {
    let (find, (sort, is_descending)) = (place.parameter("find").trim(), order(place, default_sort));
    let mut found: Vec<(Key<'_>, usize)> = (0..rows.len())
        .filter(|&index| rows[index].matches(find))
        .map(|index| (rows[index].key(sort), index))
        .collect();
    // Equal rows keep the order in which they came.
    found.sort_unstable_by(|left, right| {
        let order: Ordering = left.0.cmp(&right.0);
        (if is_descending { order.reverse() } else { order }).then(left.1.cmp(&right.1))
    });
    let name = |position: usize| rows[found[position].1].name();
    let after = place.query.get("after").and_then(|after| (0..found.len()).find(|&position| name(position) == after));
    let first = after.map_or(0, |position| position + 1);
    let end = if is_download(place) { found.len() } else { found.len().min(first + ROWS_MAX) };
    let previous = (first > 0).then(|| first.checked_sub(ROWS_MAX + 1).map_or("", name).to_owned());
    let next = (end < found.len()).then(|| name(end - 1).to_owned());
    let range = Range { total: rows.len(), found: found.len(), first, previous, next };
    (found[first..end].iter().map(|(_, index)| *index).collect(), range)
}

/// Returns the column to sort by, and whether the largest value comes first.
fn order<'a>(place: &'a PageAddress, default_sort: &'a str) -> (&'a str, bool) {
    let sort = place.query.get("sort").filter(|sort| !sort.is_empty()).unwrap_or(default_sort);
    sort.strip_prefix('-').map_or((sort, false), |sort| (sort, true))
}

/// Renders the search field of a list with `extra` inputs, and the links to its other pages.
#[expect(clippy::needless_pass_by_value, reason = "callers pass the result of html!")]
pub(crate) fn bar(place: &PageAddress, range: &Range, placeholder: &str, extra: Html) -> Html {
    html! {
        div.bar {
            form action=(place.here()) data-live {
                input type="search" name="find" value=(place.parameter("find")) placeholder=(placeholder) aria-label=(placeholder) autocomplete="off";
                @if let Some(sort) = place.query.get("sort") { input type="hidden" name="sort" value=(sort); }
                (extra)
                button { "Show" }
            }
            (pager(place, range))
        }
    }
}

/// Renders the position in a list, the links to its other pages, and its download.
pub(crate) fn pager(place: &PageAddress, range: &Range) -> Html {
    let figure = |number: usize| exact(number as i64);
    html! {
        span.end.pager {
            @if range.found > ROWS_MAX {
                small { (figure(range.first + 1)) "–" (figure(range.found.min(range.first + ROWS_MAX))) " of " (figure(range.found)) }
            } @else if range.found < range.total { small { (figure(range.found)) " of " (figure(range.total)) } }
            @if let Some(after) = &range.previous { " " a.link rel="prev" href=(place.with(&[("after", after)])) { "Previous" } }
            @if let Some(after) = &range.next { " " a.link rel="next" href=(place.with(&[("after", after)])) { "Next" } }
            @if range.found > 0 { " " a.link href=(place.with(&[("after", ""), ("download", "csv")])) { "Download CSV" } }
        }
    }
}

/// Renders the list of a page: a table whose headings sort it, and which can be downloaded.
pub(crate) fn table(place: &PageAddress, columns: &[Column], default_sort: &str, rows: Html) -> Html {
    let (sort, is_descending) = order(place, default_sort);
    let heading = |column: &Column| {
        let is_chosen = column.sort == sort;
        let next_descends = if is_chosen { !is_descending } else { column.is_number };
        let next = format!("{}{}", if next_descends { "-" } else { "" }, column.sort);
        let (direction, arrow) = if is_descending { ("descending", " ↓") } else { ("ascending", " ↑") };
        html! {
            th.n[column.is_number].wide[column.is_wide] aria-sort=[is_chosen.then_some(direction)] {
                a href=(place.with(&[("sort", &next), ("after", "")])) { (column.label) @if is_chosen { (arrow) } }
            }
        }
    };
    let head =
        html! { @for column in columns { @if column.sort.is_empty() { (fixed(column)) } @else { (heading(column)) } } };
    html! { div.table { table data-list { (content(&head, rows)) } } }
}

/// Renders a table in the order of its rows.
pub(crate) fn plain(columns: &[Column], rows: Html) -> Html {
    html! { div.table { table { (content(&html! { @for column in columns { (fixed(column)) } }, rows)) } } }
}

fn fixed(column: &Column) -> Html {
    html! { @if column.label.is_empty() { td.wide[column.is_wide] {} } @else { th.n[column.is_number].wide[column.is_wide] { (column.label) } } }
}

#[expect(clippy::needless_pass_by_value, reason = "callers pass the result of html!")]
fn content(head: &Html, rows: Html) -> Html {
    html! { thead { tr { (head) } } tbody { (rows) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Row for (String, i64) {
        fn name(&self) -> &str {
            &self.0
        }

        fn key(&self, sort: &str) -> Key<'_> {
            if sort == "size" { Key::Number(self.1) } else { Key::Text(&self.0) }
        }
    }

    fn page(query: &str) -> Cut<(String, i64)> {
        let rows = (0..120).map(|number| (format!("Row-{number:03}"), number % 3)).collect();
        cut(&PageAddress::sample(&format!("/rows?{query}")), rows, "name")
    }

    #[test]
    fn pages_of_a_list_have_each_row_once() {
        let (mut seen, mut after) = (Vec::new(), Some(String::new()));
        while let Some(name) = after {
            let cut = page(&format!("sort=-size&after={name}"));
            after = cut.range.next;
            seen.extend(cut.rows);
        }
        assert_eq!(seen.len(), 120);
        assert!(seen.is_sorted_by(|left, right| left.1 > right.1 || left.1 == right.1 && left.0 < right.0));
    }

    #[test]
    fn list_is_filtered_before_it_is_cut() {
        let cut = page("find=row-11");
        assert_eq!((cut.rows.len(), cut.range.found, cut.range.total, cut.range.next), (10, 10, 120, None));
        assert_eq!(page("after=Row-099").range.previous.as_deref(), Some("Row-049"));
        assert_eq!(page("after=Row-049").range.previous.as_deref(), Some(""));
    }
}
