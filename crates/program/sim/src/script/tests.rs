use super::{Layout, diff};

#[test]
fn stated_outcome_is_replaced_by_the_actual_one_in_every_layout() {
    for (layout, script) in [
        (Layout::Dashes, "# c\nquiet\na\n----\nold\n\nb\n----\nB\n"),
        (Layout::Paragraphs, "# c\nquiet\n\na\nb\n----\nold\nB\n"),
        (Layout::Prompt, "# c\n> quiet\n> a\nold\n\n> b\nB\n"),
        (Layout::Indented, "# c\nquiet\na\n    old\n\nb\n    B\n"),
    ] {
        let played = layout.play(script, &mut |command| (command != "quiet").then(|| command.to_uppercase() + "\n"));
        assert_eq!(played, script.replace("old", "A"));
    }
}

#[test]
fn diff_shows_only_the_lines_that_differ() {
    assert_eq!(diff("a\nb\nz\n", "a\nc\nd\nz\n"), "2\n- b\n+ c\n+ d\n");
}
