//! The text of a schema in lines, and the lines in which two texts differ.

/// Most cells of the table of common lines. Above it, the lines between the first and the last difference all count as changed.
const CELLS_MAX: usize = 1 << 20;
/// Deeper JSON is indented no further, so that its text grows only linearly.
const DEPTH_MAX: usize = 24;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Line<'a> {
    Same(&'a str),
    Removed(&'a str),
    Added(&'a str),
}

/// Returns JSON with one member or item a line, in its own order. An object or list without another one inside stays in a line.
/// Other texts, and JSON that has lines already, stay as they are.
pub(super) fn in_lines(text: &str) -> String {
    if text.contains('\n') || !text.starts_with(['{', '[']) {
        return text.to_owned();
    }
    let marks = marks(text);
    let (mut lines, mut depth, mut copied, mut is_flat) = (String::new(), 0_usize, 0, false);
    for (number, (at, mark)) in marks.iter().copied().enumerate() {
        lines += text[copied..at].trim();
        copied = at + 1;
        let indent = |depth: usize| format!("\n{}", "  ".repeat(depth.min(DEPTH_MAX)));
        match mark {
            '{' | '[' => {
                let next = marks[number + 1..].iter().find(|(_, mark)| !matches!(mark, ',' | ':'));
                is_flat = next.is_some_and(|(_, mark)| matches!(mark, '}' | ']'));
                depth += 1;
                lines.push(mark);
                lines += &if is_flat { String::new() } else { indent(depth) };
            }
            '}' | ']' => {
                depth = depth.saturating_sub(1);
                lines += &if std::mem::take(&mut is_flat) { String::new() } else { indent(depth) };
                lines.push(mark);
            }
            ',' if !is_flat => lines += &format!(",{}", indent(depth)),
            _ => lines.extend([mark, ' ']),
        }
    }
    lines + text[copied..].trim()
}

/// Returns the brackets, commas and colons outside of strings, with their places.
fn marks(text: &str) -> Vec<(usize, char)> {
    let (mut marks, mut in_string, mut is_escaped) = (Vec::new(), false, false);
    for (at, letter) in text.char_indices() {
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = in_string,
            '"' => in_string = !in_string,
            '{' | '[' | '}' | ']' | ',' | ':' if !in_string => marks.push((at, letter)),
            _ => {}
        }
    }
    marks
}

/// Returns all lines of both texts in order. A comma at the end of a line is no difference, because it only announces the next.
pub(super) fn between<'a>(before: &'a str, after: &'a str) -> Vec<Line<'a>> {
    let (old, new): (Vec<&str>, Vec<&str>) = (before.lines().collect(), after.lines().collect());
    let head = old.iter().zip(&new).take_while(|(old, new)| is_same(old, new)).count();
    let ends = old[head..].iter().rev().zip(new[head..].iter().rev());
    let tail = ends.take_while(|(old, new)| is_same(old, new)).count();
    let mut lines: Vec<Line<'a>> = new[..head].iter().copied().map(Line::Same).collect();
    lines.extend(aligned(&old[head..old.len() - tail], &new[head..new.len() - tail]));
    lines.extend(new[new.len() - tail..].iter().copied().map(Line::Same));
    lines
}

fn is_same(old: &str, new: &str) -> bool {
    old.trim_end_matches(',') == new.trim_end_matches(',')
}

/// Keeps the longest common subsequence.
fn aligned<'a>(old: &[&'a str], new: &[&'a str]) -> Vec<Line<'a>> {
    let (mut lines, width) = (Vec::new(), new.len() + 1);
    let (mut row, mut column) = (0, 0);
    if (old.len() + 1).saturating_mul(width) <= CELLS_MAX {
        let mut common = vec![0_u32; (old.len() + 1) * width];
        for (row, column) in (0..old.len()).rev().flat_map(|row| (0..new.len()).rev().map(move |column| (row, column)))
        {
            let at = row * width + column;
            common[at] = if is_same(old[row], new[column]) {
                common[at + width + 1] + 1
            } else {
                common[at + width].max(common[at + 1])
            };
        }
        while row < old.len() && column < new.len() {
            let at = row * width + column;
            let (line, down, right) = if is_same(old[row], new[column]) {
                (Line::Same(new[column]), 1, 1)
            } else if common[at + width] >= common[at + 1] {
                (Line::Removed(old[row]), 1, 0)
            } else {
                (Line::Added(new[column]), 0, 1)
            };
            lines.push(line);
            (row, column) = (row + down, column + right);
        }
    }
    lines.extend(old[row..].iter().copied().map(Line::Removed));
    lines.extend(new[column..].iter().copied().map(Line::Added));
    lines
}

#[cfg(test)]
mod tests {
    use super::{Line, between, in_lines};
    use proptest::prelude::*;

    #[test]
    fn a_field_has_a_line_and_strings_stay_whole() {
        let lines = in_lines(r#"{"doc":"a,\"{b","fields":[{"name":"id","type":"long"},{"type":["null","int"]}]}"#);
        let wanted = r#"{
  "doc": "a,\"{b",
  "fields": [
    {"name": "id", "type": "long"},
    {
      "type": ["null", "int"]
    }
  ]
}"#;
        assert_eq!(lines, wanted);
    }

    #[test]
    fn only_changed_lines_differ() {
        let lines = [Line::Removed("a,"), Line::Added("x,"), Line::Same("b,"), Line::Same("c,"), Line::Added("d")];
        assert_eq!(between("a,\nb,\nc", "x,\nb,\nc,\nd"), lines);
    }

    proptest! {
        #[test]
        fn a_difference_holds_both_texts(before in "([abc]\n){0,9}", after in "([abc]\n){0,9}") {
            let (mut old, mut new) = (String::new(), String::new());
            for line in between(&before, &after) {
                if let Line::Same(text) | Line::Removed(text) = line { old += &format!("{text}\n") }
                if let Line::Same(text) | Line::Added(text) = line { new += &format!("{text}\n") }
            }
            prop_assert_eq!((old, new), (before, after));
        }

        #[test]
        fn lines_add_only_white_space(text in r#"\{[\[\]{}:,"\\aä ]{0,30}"#) {
            prop_assert_eq!(in_lines(&text).replace([' ', '\n'], ""), text.replace(' ', ""));
        }
    }
}
