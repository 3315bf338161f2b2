use super::{Pattern, Replacement, Search, quote};

/// Returns whether the whole text matches, and the text after `replaceFirst` and after `replaceAll`.
fn results(pattern: &str, text: &str, replacement: &str) -> Option<String> {
    let matches = Pattern::new(pattern).ok()?.matches(text).unwrap();
    let search = Search::new(pattern).unwrap();
    let replacement = Replacement::new(&search, replacement).ok()?;
    let first = search.replace_first(text, &replacement).unwrap();
    Some(format!("{matches} {first} {}", search.replace_all(text, &replacement).unwrap()))
}

#[test]
fn patterns_mean_what_they_mean_in_java() {
    let mut differences = Vec::new();
    for line in include_str!("java.txt").lines().filter(|line| !line.starts_with('#')) {
        let [pattern, text, replacement, java] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let ours = results(pattern, text, replacement).unwrap_or_else(|| "error".to_owned());
        if ours != java {
            differences.push(format!("{line}\tOttla: {ours}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn match_that_needs_too_many_steps_is_an_error() {
    let slow = r"(a*)*\1(?!a)b";
    let text = "a".repeat(60);
    assert!(Pattern::new(slow).unwrap().matches(&text).unwrap_err().to_string().contains(slow));
}

#[test]
fn quoted_text_matches_only_itself() {
    let pattern = Pattern::ignoring_case(&quote(r"a.b\E [ä]$")).unwrap();
    assert_eq!([r"A.b\E [ä]$", r"axb\E [ä]$"].map(|text| pattern.matches(text).unwrap()), [true, false]);
}

#[test]
fn unsupported_syntax_is_refused() {
    for pattern in [r"(?U)\w", "(?d)a", r"\p{InGreek}", r"\p{javaLowerCase}", "(?<=a{1,3})b"] {
        assert!(Pattern::new(pattern).is_err(), "{pattern}");
    }
}
