//! Fields of the values as columns. The URL names them, so a link keeps them.

use crate::parts::PageAddress;
use crate::parts::text::{plain, visible};
use maud::{Html, html};
use ottla_search::display::{Body, Hit};
use ottla_search::sheet::Columns;

/// The parameter with the names, separated by commas.
pub(crate) const COLUMNS: &str = "columns";
/// The parameter with a digit for each column, by which rows that are fetched later line up with the first ones.
pub(crate) const WIDTHS: &str = "widths";
const CHOSEN_MAX: usize = 12;
const OFFERED_MAX: usize = 40;
const NAME_BYTES_MAX: usize = 100;
/// A width counts steps of so many characters. The style sheet has a class for each width.
const STEP_CHARS: usize = 6;
const WIDTH_MAX: usize = 8;

/// The chosen columns. Without any, a row shows the whole value.
#[derive(Default)]
pub(crate) struct FieldColumns<'a>(Vec<FieldColumn<'a>>);

struct FieldColumn<'a> {
    name: &'a str,
    width: usize,
}

impl<'a> FieldColumns<'a> {
    pub(crate) fn of(place: &'a PageAddress, hits: &[Hit]) -> FieldColumns<'a> {
        let width = |text: &str| text.chars().count().div_ceil(STEP_CHARS).clamp(1, WIDTH_MAX);
        let mut columns: Vec<_> = chosen(place).map(|name| FieldColumn { name, width: width(name) }).collect();
        if columns.is_empty() {
            return FieldColumns::default();
        }
        for field in hits.iter().flat_map(|hit| hit.value.body.fields()) {
            if let Some(column) = columns.iter_mut().find(|column| column.name == field.name) {
                column.width = column.width.max(width(&field.body.line()));
            }
        }
        for (column, digit) in
            columns.iter_mut().zip(place.parameter(WIDTHS).chars().filter_map(|digit| digit.to_digit(10)))
        {
            column.width = digit as usize;
        }
        FieldColumns(columns)
    }

    /// Returns the value of [`WIDTHS`].
    pub(crate) fn widths(&self) -> String {
        self.0.iter().map(|column| column.width.to_string()).collect()
    }

    pub(crate) fn heads(&self) -> Html {
        html! {
            @if self.0.is_empty() { span.value { "Value" } } @else {
                span.columns { @for FieldColumn { name, width } in &self.0 { span class={ "w" (width) } title=(plain(name)) { (visible(name)) } } }
            }
        }
    }

    /// Renders a value by `line`. One that has none of the fields stays whole, so that an odd record does not look empty.
    pub(crate) fn cells(&self, value: &Body, line: impl Fn(&Body) -> Html) -> Html {
        let fields = if self.0.is_empty() { Vec::new() } else { value.fields() };
        let find = |name: &str| fields.iter().find(|field| field.name == name);
        html! {
            @if self.0.iter().all(|column| find(column.name).is_none()) { span.mono { (line(value)) } } @else {
                span.mono.columns { @for FieldColumn { name, width } in &self.0 {
                    span class={ "w" (width) } title=(plain(name)) { @if let Some(field) = find(name) { (line(&field.body)) } }
                } }
            }
        }
    }
}

/// Returns the names of the fields that the page shows as columns.
pub(crate) fn chosen(place: &PageAddress) -> impl Iterator<Item = &str> {
    place.parameter(COLUMNS).split(',').filter(|name| !name.is_empty()).take(CHOSEN_MAX)
}

/// Renders a link for each field of the hits, which adds its column or takes it away.
pub(crate) fn chooser(place: &PageAddress, hits: &[Hit]) -> Html {
    let mut found = Columns::default();
    hits.iter().for_each(|hit| found.add(&hit.value.body.fields(), OFFERED_MAX));
    let fits = |name: &&str| (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(',');
    let offered: Vec<&str> = found.names().iter().map(String::as_str).filter(fits).collect();
    let chosen: Vec<&str> = chosen(place).collect();
    let link = |names: &[&str]| place.with(&[(COLUMNS, &names.join(",")), (WIDTHS, "")]);
    html! {
        @if !offered.is_empty() || !chosen.is_empty() {
            div.bar.chooser role="group" aria-label="Fields as columns" {
                small { "Fields as columns" }
                @for name in offered.iter().chain(chosen.iter().filter(|name| !offered.contains(name))) {
                    @if chosen.contains(name) {
                        a aria-current="true" href=(link(&chosen.iter().copied().filter(|other| other != name).collect::<Vec<_>>())) { (visible(name)) }
                    } @else if chosen.len() < CHOSEN_MAX {
                        a href=(link(&[&chosen[..], &[name]].concat())) { (visible(name)) }
                    } @else { small { (visible(name)) } }
                }
                @if chosen.is_empty() && offered.len() <= CHOSEN_MAX { a.link href=(link(&offered)) { "All" } }
                @if !chosen.is_empty() { a.link href=(link(&[])) { "Whole values" } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Body, FieldColumns, PageAddress, html};

    #[test]
    fn value_fills_the_columns_that_it_has_and_stays_whole_without_any() {
        let place = PageAddress::sample("/?columns=a.b,c&widths=31");
        let cells = |json: &str| {
            FieldColumns::of(&place, &[]).cells(&Body::Json(json.into()), |body| html! { (body.line()) }).into_string()
        };
        assert!(
            cells(r#"{"a":{"b":"<"}}"#).contains(r#""w3" title="a.b">&lt;</span><span class="w1" title="c"></span>"#)
        );
        assert_eq!(cells("[1]"), r#"<span class="mono">[1]</span>"#);
    }
}
