//! A view without a stored plan gets the plan that its state was computed with, whatever else the planner learns.
//!
//! Each line of `tests/plans/text_views.txt` has two fingerprints and a query over `tests/plans/sources.jsonl`. The first is that of
//! a view of commit 5809b86, and the second that of one with `has_exact_times`. A fingerprint has the start of the signature that
//! such a view has stored, and a digest of its operators. No line ever changes, because users have those views.

use super::rewrites::select_of;
use crate::error::Checked;
use crate::settings::QuerySettings;
use crate::stored::ViewDefinition;
use crate::types::NamedTypes;
use crate::view::ViewBug;
use data_encoding::HEXLOWER;
use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};

fn lines(file: &str) -> Vec<String> {
    let text = std::fs::read_to_string(format!("{}/tests/plans/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Returns the definitions of both releases.
fn definitions() -> [ViewDefinition; 2] {
    let sources = Vec::from_iter(lines("sources.jsonl").iter().map(|json| json.parse::<Json>().unwrap()));
    [false, true].map(|has_exact_times| {
        let view = json!({"sources": sources, "target": sources[0][2], "computation": 1, "origins": {}, "has_exact_times": has_exact_times});
        serde_json::from_value(view).unwrap()
    })
}

fn fingerprint(view: &ViewDefinition, text: &str) -> Checked<String> {
    let (plan, signature) = view.text_plan(&select_of(text), &NamedTypes::new(), &QuerySettings::of_stored_query())?;
    let plan = json!(plan);
    let operators = json!([plan["columns"], plan["keys"], plan["nodes"], plan["root"]]).to_string();
    Ok(format!("{}-{}", &signature[..8], HEXLOWER.encode(&Sha256::digest(operators)[..4])))
}

/// Returns the lines whose plans have changed, as they would be now.
fn changed_lines() -> impl Iterator<Item = String> {
    let views = definitions();
    lines("text_views.txt").into_iter().filter_map(move |line| {
        let text = line.splitn(3, ' ').last().unwrap();
        let [first, second] =
            views.each_ref().map(|view| fingerprint(view, text).unwrap_or_else(|why| format!("({why})")));
        Some(format!("{first} {second} {text}")).filter(|now| *now != line)
    })
}

#[test]
fn text_view_keeps_its_signature_and_its_operators() {
    let changed = Vec::from_iter(changed_lines());

    assert!(changed.is_empty(), "an upgrade would stop or damage these views:\n{}", changed.join("\n"));
}

#[test]
fn change_of_the_planner_that_reaches_text_views_is_found() {
    assert!(ViewBug::OtherLowering.while_planted(|| changed_lines().next()).is_some());
}
