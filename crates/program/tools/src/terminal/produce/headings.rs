//! Judges the names of the columns in CSV, and words what is only assumed about them.

use super::rows::Head;
use ottla_search::ChosenSchema;
use ottla_search::sheet::{Layout, Locale, Source, field_names, is_same_name, is_year};

/// Fails if the names may be a row of data. Returns a sentence if only years speak for names.
///
/// Whole numbers are names if a word stands above a column of another kind, or if they are years in their order.
pub(super) fn check_names(head: &Head, sources: &[Source<'_>], locale: &Locale) -> Result<Option<String>, String> {
    let named = sources.iter().filter(|it| !head.has_index || it.column > 0);
    let (alike, others): (Vec<_>, Vec<_>) = named.partition(|it| it.guess.is_like(it.name, locale));
    let line = head.line;
    let refusal = || {
        format!(
            "It looks like the rows below it. Name the columns with --columns, or add --names-line {line} if it has their names."
        )
    };
    let numbers = alike.iter().map(|it| it.name.parse::<u32>().ok()).collect::<Option<Vec<_>>>().ok_or_else(refusal)?;
    if numbers.is_empty() || others.iter().any(|it| !it.guess.is_text()) {
        return Ok(None);
    }
    let are_years = alike.iter().all(|it| is_year(it.name));
    let count_on = numbers.len() > 1 && numbers.windows(2).all(|pair| pair[0].abs_diff(pair[1]) == 1);
    let stand_out = match alike[..] {
        [only] => only.guess.has_fractions(),
        _ => alike.iter().any(|it| it.guess.has_other_than_years()),
    };
    let are_ordered =
        numbers.is_sorted_by(|left, right| left < right) || numbers.is_sorted_by(|left, right| left > right);
    let remark =
        format!("The years in line {line} are taken for names of columns. --columns makes that line a record.");
    (are_years && (count_on || are_ordered && stand_out)).then_some(Some(remark)).ok_or_else(refusal)
}

/// Leaves out the numbers of the rows if the schema has no field for them. Returns what happens to the first column.
pub(super) fn settle_index(sources: &mut Vec<Source<'_>>, schemas: &[ChosenSchema], counts_rows: bool) -> String {
    let name = sources[0].name;
    let is_declared = schemas.iter().flat_map(field_names).any(|field| is_same_name(name, &field));
    if schemas.is_empty() || is_declared || !counts_rows {
        return format!("The first column has no name, and is called {name}. --skip-columns {name} leaves it out.");
    }
    sources.remove(0);
    "The first column only counts the rows, and the schema has no field for it, so it is left out.".to_owned()
}

/// Returns a sentence for each assumption of a layout.
pub(super) fn assumptions(layout: &Layout) -> impl Iterator<Item = String> {
    let listed = |headings: Vec<&str>| (!headings.is_empty()).then(|| format!("{:.300}", headings.join(", ")));
    let points = listed(layout.assumed_points()).map(|names| {
        format!("The point in {names} is read as a decimal mark. If it groups thousands, add --decimal ,")
    });
    let objects = listed(layout.guessed_objects())
        .map(|names| format!("The dots in {names} make inner objects. --flat-names keeps them in the names."));
    points.into_iter().chain(objects)
}
