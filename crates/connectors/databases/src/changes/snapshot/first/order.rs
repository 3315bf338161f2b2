//! Finds out whether a SELECT of the user asks for another order than that of the key.

use crate::changes::table::Table;

/// Returns whether the outermost query ends with an ORDER BY that is not the start of the table's key.
pub(super) fn has_own_order(select: &str, table: &Table) -> bool {
    let words = outer_words(select);
    let Some(at) = words.windows(2).rposition(|pair| pair == ["order", "by"]) else { return false };
    let terms = words[at + 2..].iter().take_while(|word| !matches!(word.as_str(), "limit" | "offset" | "fetch"));
    let mut key = table.key.iter().map(|at| table.columns[*at].name.to_lowercase());
    terms.filter(|word| *word != "asc").any(|term| key.next().as_deref() != term.rsplit('.').next())
}

/// Returns the words outside of parentheses and strings, in small letters and without the quotes of names.
fn outer_words(select: &str) -> Vec<String> {
    let mut outer = String::new();
    let mut depth = 0_usize;
    for letter in select.split('\'').step_by(2).flat_map(str::chars) {
        match letter {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            '"' | '`' => {}
            _ if depth == 0 => outer.push(letter),
            _ => {}
        }
    }
    outer.to_lowercase().replace(',', " ").split_whitespace().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::{Column, TableId};

    #[test]
    fn only_an_outer_order_other_than_the_key_counts() {
        let column = Column {
            name: "Id".into(),
            schema: None,
            type_name: String::new(),
            length: None,
            scale: None,
            comment: None,
        };
        let table = Table { id: TableId::new("s", "t"), columns: vec![column], key: vec![0], message_key: Vec::new() };
        for own in ["ORDER BY id DESC", "order\nby created, id", "order by lower(id)"] {
            assert!(has_own_order(&format!("select * from t {own}"), &table), "{own}");
        }
        for plain in ["", "order by t.\"Id\" asc limit 5", "where a = 'order by b'", "where a = (select 1 order by b)"]
        {
            assert!(!has_own_order(&format!("select * from t {plain}"), &table), "{plain}");
        }
    }
}
