//! `tests/plans/stored.jsonl` has plans as releases have stored them. Lines are added to it, and none ever changes.

use super::{PackedPlan, StoredPlan};

const PLANS: &str = include_str!("../../../../tests/plans/stored.jsonl");

fn first_plan() -> StoredPlan {
    serde_json::from_str(PLANS.lines().next().unwrap()).unwrap()
}

fn refusal(packed: &PackedPlan) -> String {
    packed.unpack().err().unwrap().to_string()
}

#[test]
fn each_stored_plan_is_read_and_written_as_it_is() {
    for (number, json) in (1..).zip(PLANS.lines()) {
        let plan = serde_json::from_str(json).unwrap_or_else(|why| panic!("line {number}: {why}"));

        let unpacked = PackedPlan::of(&plan).unwrap().unpack().unwrap();

        assert!(serde_json::to_string(&unpacked).unwrap() == json, "line {number} has changed");
    }
}

#[test]
fn stored_plans_have_each_variant_of_each_type() {
    let of_types =
        ["Null", "StreamScan", "Constant", "Add", "Equal", "Reduce", "Inner", "Except", "KeyText", "Exists", "Coarse"];
    let mut missing = Vec::new();
    for variant in of_types {
        let name = format!("\"{variant}\"");
        let edited = PLANS.lines().find(|json| json.contains(&name)).unwrap().replacen(&name, "\"?\"", 1);

        // The error lists the variants of that type.
        let error = serde_json::from_str::<StoredPlan>(&edited).err().unwrap().to_string();

        assert!(error.contains(&format!("`{variant}`")), "{error}");
        let variants = error.split('`').skip(3).step_by(2).map(|it| format!("\"{it}\""));
        missing.extend(variants.filter(|it| !PLANS.contains(it)));
    }
    assert!(missing.is_empty(), "add a plan with {missing:?}");
}

#[test]
fn plan_with_an_unknown_field_or_version_is_refused() {
    let with_field = PLANS.lines().next().unwrap().replacen(r#""keeps_order""#, r#""spills":true,"keeps_order""#, 1);
    let packed = serde_json::to_string(&PackedPlan::of(&first_plan()).unwrap()).unwrap();
    let later = serde_json::from_str(&packed.replace(r#""version":1"#, r#""version":2"#)).unwrap();

    assert!(serde_json::from_str::<StoredPlan>(&with_field).err().unwrap().to_string().contains("`spills`"));
    assert!(refusal(&later).contains("version 2 is unknown. If a later release has created the view, upgrade"));
}

#[test]
fn damaged_plan_is_refused() {
    let cut = serde_json::from_str(r#"{"version":1,"zstd":"KLUv_QBY"}"#).unwrap();
    let mut circular = first_plan();
    circular.nodes[0].inputs.push(0);

    assert!(refusal(&cut).contains("REFRESH"));
    assert!(PackedPlan::of(&circular).err().unwrap().to_string().contains("do not fit together"));
}
