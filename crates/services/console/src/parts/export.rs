//! The list of a page as CSV. It is read from the page's own markup, so it has no cell that the page hides.

use maud::Html;
use ottla_search::sheet::csv;

/// How the list begins in the markup.
const LIST: &str = "<table data-list>";
/// How a remark begins that follows the value of a cell.
const REMARK: &str = "<small class=\"remark\">";

/// Returns None if the page has no list. A column is left out if it has no heading, or only pictures.
pub(crate) fn list_as_csv(page: Html) -> Option<String> {
    let page = page.into_string();
    let table = page.split_once(LIST)?.1.split_once("</table>")?.0;
    let rows: Vec<Vec<&str>> = table.split_terminator("</tr>").map(cells).filter(|row| !row.is_empty()).collect();
    let (head, body) = rows.split_first()?;
    let has_pictures = |at: usize| body.iter().any(|row| row.get(at).is_some_and(|cell| cell.contains("<svg")));
    let columns: Vec<usize> = (0..head.len()).filter(|at| !text(head[*at]).is_empty() && !has_pictures(*at)).collect();
    let mut out = csv::START.to_owned();
    out += &csv::line(columns.iter().map(|at| text(head[*at]).trim_end_matches([' ', '↑', '↓']).to_owned()));
    for row in body {
        out += &csv::line(columns.iter().map(|at| row.get(*at).map(|cell| value(cell)).unwrap_or_default()));
    }
    Some(out)
}

/// Text and attributes have `<` and `>` escaped, so each of them belongs to a tag.
fn cells(row: &str) -> Vec<&str> {
    let mut cells = Vec::new();
    let mut rest = row;
    while let Some(end) = rest.match_indices("</t").map(|(at, _)| at).find(|at| is_end_of_cell(&rest[*at..])) {
        cells.push(&rest[..end]);
        rest = &rest[end + "</td>".len()..];
    }
    cells
}

fn is_end_of_cell(markup: &str) -> bool {
    markup.starts_with("</td>") || markup.starts_with("</th>")
}

/// Returns the exact number or time if the cell shows only a rounded one, and else its text.
fn value(cell: &str) -> String {
    let cell = cell.split_once(REMARK).map_or(cell, |(value, _)| value);
    let shown = text(cell);
    let exact = |tag: &str, attribute: &str| {
        let element = cell.split_once(&format!("<{tag} "))?.1.split_once(&format!("</{tag}>"))?.0;
        let (attributes, inner) = element.split_once('>')?;
        let value = attributes.split_once(&format!("{attribute}=\""))?.1.split_once('"')?.0;
        (text(inner) == shown).then(|| value.to_owned())
    };
    let is_figure =
        cell.contains("<td class=\"n") && shown.chars().all(|it| it.is_ascii_digit() || matches!(it, ',' | '-'));
    let exact = exact("data", "value").or_else(|| exact("time", "datetime"));
    exact.unwrap_or_else(|| if is_figure { shown.replace(',', "") } else { shown.clone() })
}

fn text(markup: &str) -> String {
    let text: String = markup.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text)).collect();
    text.trim().replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&")
}

#[cfg(test)]
mod tests {
    use crate::parts::PageAddress;
    use crate::parts::number::{bytes, count, exact};
    use crate::parts::table::{Column, table};
    use maud::html;

    #[test]
    fn list_has_exact_numbers_and_no_pictures_or_buttons() {
        let columns =
            ["Name", "Records", "Size", "Offset", "Rate", "Past", ""].map(|label| Column::text(label).sorted(label));
        let row = html! {
            tr {
                td { a href="/x" { "=</td>&amp;" } " " small.remark { "a note" } } td.n { (count(8_734_112)) } td.n { (bytes(3_600_000_001)) }
                td.n { (exact(1_203_311)) } td.n { (bytes(2000).per_second()) } td { svg {} } td { button { "Delete" } }
            }
        };
        let csv = super::list_as_csv(table(&PageAddress::sample("/"), &columns, "Name", row)).unwrap();
        let expected = "\u{feff}\"Name\",\"Records\",\"Size\",\"Offset\",\"Rate\"\r\n\
            \"'=</td>&amp;\",8734112,3600000001,1203311,\"2.0 kB/s\"\r\n";
        assert_eq!(csv, expected);
    }
}
