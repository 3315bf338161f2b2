//! What the order of an event's fields shows about renamed columns. Events have no other trace of an `ALTER TABLE`.

/// Returns whether an event has a field that the table has lost, between the same neighbours as a column that the event lacks.
/// Added columns follow renamed ones, so each lost field can explain only one of the first new columns there.
pub(super) fn has_other_name(table: &[&str], column: &str, event: &[&str]) -> bool {
    let before = Vec::from_iter(table.iter().take_while(|own| **own != column));
    let earlier_new = before.iter().rev().take_while(|own| !event.contains(own)).count();
    let neighbour = before[..before.len() - earlier_new].last();
    let next = neighbour.and_then(|own| event.iter().position(|name| name == *own)).map_or(0, |at| at + 1);
    event[next..].iter().take_while(|name| !table.contains(name)).count() > earlier_new
}

/// Returns whether a name has passed to another column between two definitions of a table in PostgreSQL, where no column moves.
///
/// A last column that is dropped and added again leaves no trace.
pub(super) fn is_reused(name: &str, older: &[&str], newer: &[&str]) -> bool {
    let position = |names: &[&str]| names.iter().position(|own| *own == name);
    let Some((old, new)) = position(older).zip(position(newer)) else { return false };
    let is_overtaken = newer[..new].iter().any(|own| older[old + 1..].contains(own));
    let is_swapped = old != new && older.len() == newer.len() && older[new] == newer[old];
    // A connector that begins to capture an existing column also shifts the name, but together with its successor.
    let has_lost_successor = older.get(old + 1).is_none_or(|next| !newer.contains(next));
    let follows_new_name = new > old && !older.contains(&newer[new - 1]);
    is_overtaken || is_swapped || follows_new_name && has_lost_successor
}

#[cfg(test)]
mod tests {
    use super::is_reused;

    #[test]
    fn name_is_reused_only_if_its_column_would_have_moved() {
        let older = ["id", "a", "b", "c"];
        for (change, newer, reused) in [
            ("add a column", "id a b c d", ""),
            ("drop a", "id b c", ""),
            ("rename a", "id x b c", ""),
            ("capture an existing column", "id x a b c", ""),
            ("drop a, and add it again", "id b c a", "a"),
            ("drop a, and rename c to a", "id b a", "a"),
            ("rename a to x, and b to a", "id x a c", "a"),
            ("rename c to x, and add c", "id a b x c", "c"),
            ("swap a and c", "id c b a", "a b c"),
            ("swap a and b", "id b a c", "a b"),
        ] {
            let newer = Vec::from_iter(newer.split(' '));

            let found = Vec::from_iter(older.into_iter().filter(|name| is_reused(name, &older, &newer)));

            assert_eq!(found.join(" "), reused, "{change}");
        }
    }
}
