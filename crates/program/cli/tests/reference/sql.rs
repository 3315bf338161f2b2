//! The settings and the functions of SQL, from their declarations.

use crate::page::{cell, keep_part};
use crate::settings::table_of;
use ottla_sql::{SETTINGS, SUBJECTS};
use std::fmt::Write as _;

#[test]
fn sql_page_has_the_declared_settings_and_functions() {
    keep_part("sql.md", "settings", &table_of(&SETTINGS));
    let mut text = String::new();
    for (subject, functions) in SUBJECTS {
        let _ = writeln!(text, "\n### {subject}\n\n| function | description | example |\n|---|---|---|");
        for function in functions {
            let usages: Vec<String> = function.usages().map(|usage| cell(&format!("`{usage}`"))).collect();
            let result = if function.result.is_empty() { String::new() } else { format!(" is `{}`", function.result) };
            let example = cell(&format!("`{}`{result}", function.example));
            let _ = writeln!(text, "| {} | {} | {example} |", usages.join("<br>"), cell(function.doc));
        }
    }
    keep_part("sql.md", "functions", &text);
}
