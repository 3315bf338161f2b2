use super::{Finder, OutOfSteps, Pattern, Replacement, Search, quote};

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

#[test]
fn finder_agrees_with_java() {
    for line in include_str!("java.txt").lines().filter(|line| !line.starts_with('#') && !line.ends_with("error")) {
        let [pattern, text, _, java] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let end = if pattern.contains(r"\Q") && !pattern.contains(r"\E") { r"\E" } else { "" };
        let whole = Finder::new(&format!(r"\A(?:{pattern}{end})\z")).unwrap_or_else(|error| panic!("{line}: {error}"));
        assert_eq!(whole.finds(text, &mut 100_000), Ok(java.starts_with("true")), "{line}");
    }
}

#[test]
fn finder_agrees_with_the_library_on_all_short_texts() {
    let parts =
        ["a", "ä?", "[^a]+", "(a|aä)*", "(?:a*ä){2,3}?", "(a?)+", "(?=ä)", "(?<!a)", r"(.)\1", "(?>a*)", "a|", "$"];
    let texts = (1..64_u32).map(|bits| format!("{bits:b}")[1..].replace('0', "a").replace('1', "ä"));
    let texts: Vec<String> = texts.collect();
    for pattern in parts.iter().flat_map(|one| parts.map(|other| format!("^{one}{other}ä$"))) {
        let library = fancy_regex::Regex::new(&pattern).unwrap();
        let finder = Finder::new(&pattern).unwrap();
        for text in &texts {
            assert_eq!(finder.finds(text, &mut 100_000), Ok(library.is_match(text).unwrap()), "{pattern} in {text}");
        }
    }
}

#[test]
fn finder_has_javas_line_ends_cases_and_look_behinds() {
    for (pattern, found, missed) in [
        ("^a$", "a\r\n", "a\n\n"),
        (r"a\z", "a", "a\n"),
        ("(?m)^b$", "a\nb\nc", "ab"),
        ("^.$", "😀", "\r"),
        ("(?i)[^a]", "b", "A"),
        ("(?i)aä", "Aä", "AÄ"),
        ("(?<=a{2,3})b", "aab", "ab"),
    ] {
        let finder = Finder::new(pattern).unwrap();
        assert_eq!([found, missed].map(|text| finder.finds(text, &mut 1000)), [Ok(true), Ok(false)], "{pattern}");
    }
}

#[test]
fn finder_counts_steps_forward_and_back() {
    for pattern in ["(a{1,200}){1,200}b", "(?=a*b)", "(b?){2000000000}", "(?<=b.*)", r"(a*+)\1b"] {
        assert_eq!(Finder::new(pattern).unwrap().finds(&"a".repeat(1000), &mut 100_000), Err(OutOfSteps), "{pattern}");
    }
}

#[test]
fn finder_has_the_memory_for_a_loop_over_a_megabyte() {
    let finder = Finder::new(r"^([a-z]|\s)*$").unwrap();
    assert_eq!(finder.finds(&"a".repeat(1 << 20), &mut 10_000_000), Ok(true));
}

#[test]
fn pattern_of_a_rust_program_keeps_its_named_classes_and_groups() {
    let pattern = Pattern::with_named_classes(r"(?P<kind>[[:alpha:]_]+)-[[:^alpha:]][[:word:]]").unwrap();
    assert_eq!(
        ["my_orders-1x", "orders-xx", ":-1x"].map(|topic| pattern.matches(topic).unwrap()),
        [true, false, false]
    );
}
