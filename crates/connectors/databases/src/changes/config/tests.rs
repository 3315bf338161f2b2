use super::first_version::{OLD_NAMES, translate};
use super::*;
use ottla_connector::OldName;

/// Reads settings as a worker passes them on.
fn read(has_schemas: bool, settings: &str) -> Result<Common, String> {
    let pairs = settings.split_whitespace().filter_map(|pair| pair.split_once('='));
    let written = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let mut given = OldName::resolve(OLD_NAMES, &written).map_err(|invalid| invalid.to_string())?;
    translate(&mut given).map_err(|fault| fault.to_string())?;
    let flavor = Flavor { connector: "test", version: "1", has_schemas, source_fields: Vec::new };
    Common::new(flavor, given, [0; 16]).map_err(|fault| fault.to_string())
}

/// Returns those of three columns that are published.
fn published(has_schemas: bool, settings: &str) -> String {
    let common = read(has_schemas, &format!("database.server.name=db {settings}")).unwrap();
    let columns = [("shop", "people", "name"), ("shop", "people", "card"), ("staff", "salaries", "sum")];
    let is_shown = |(namespace, table, column): &(&str, &str, &str)| {
        let table = TableId::new(*namespace, *table);
        common.captures(&table) && common.shows_column(&table, column)
    };
    columns.into_iter().filter(is_shown).map(|(_, _, column)| column).collect::<Vec<_>>().join(" ")
}

#[test]
fn old_lists_hide_what_they_name() {
    assert_eq!(published(true, ""), "name card sum");
    assert_eq!(published(true, "schema.whitelist=shop"), "name card");
    assert_eq!(published(true, "schema.blacklist=shop"), "sum");
    assert_eq!(published(false, "database.whitelist=shop"), "name card");
    assert_eq!(published(false, "database.blacklist=shop"), "sum");
    assert_eq!(published(true, "table.whitelist=shop.people column.blacklist=shop.people.card"), "name");
    assert_eq!(published(true, "table.blacklist=shop.people"), "sum");
    assert_eq!(published(true, "column.whitelist=.*.name"), "name");
}

#[test]
fn pattern_of_a_connector_means_what_it_means_in_java() {
    for case in include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/java/src/pattern/java.txt"))
        .lines()
        .filter(|case| !case.starts_with('#') && !case.ends_with("error"))
    {
        let [pattern, name, _, java] = case.split('\t').collect::<Vec<_>>()[..] else { panic!("{case}") };
        // Debezium ignores the case of all letters.
        let expected = java.starts_with("true") || pattern.starts_with("(?i:");
        assert_eq!(Patterns::of([pattern]).unwrap().matches(name), expected, "{case}");
    }
}

#[test]
fn lists_are_javas_expressions() {
    assert_eq!(
        published(true, r"table.include.list=(?!staff).* column.exclude.list=\Qshop.people.\E\p{Alpha}+d"),
        "name"
    );
}

#[test]
fn list_for_the_other_kind_of_database_is_refused_if_nothing_else_selects_tables() {
    let error = |has_schemas, settings| read(has_schemas, &format!("topic.prefix=db {settings}")).err();
    assert!(error(false, "schema.whitelist=shop").unwrap().contains("use database.include.list"));
    assert!(
        error(true, "database.dbname=a database.blacklist=a table.include.list=b")
            .unwrap()
            .contains("use schema.exclude.list")
    );
    assert_eq!(error(true, "database.dbname=shop database.whitelist=shop"), None);
    assert_eq!(error(true, "database.dbname=shop database.whitelist=public table.whitelist=public.a"), None);
}

#[test]
fn expression_that_needs_too_many_steps_hides_the_column_and_fails_the_task() {
    let common = read(true, r"topic.prefix=db column.exclude.list=s.t.(a*)*\1(?!a)b").unwrap();
    assert_eq!(common.check_matches(), Ok(()));
    assert!(!common.shows_column(&TableId::new("s", "t"), &"a".repeat(60)));
    assert!(common.check_matches().unwrap_err().to_string().contains("column.exclude.list"));
}

#[test]
fn only_a_config_without_the_new_prefix_has_the_defaults_of_debezium_1() {
    let old = "database.server.name=my-db heartbeat.topics.prefix=beat sanitize.field.names=true skipped.operations=d \
        transaction.topic=${database.server.name}.tx";
    let summary = |settings: &str| {
        let Common { rows, .. } = read(true, settings).unwrap();
        let names = [rows.schema_names.schema(&rows.prefix), rows.field_names.field("a b")].join(" ");
        format!("{names} {} {} {}", rows.heartbeat_prefix, rows.transaction_topic, rows.skipped.join(","))
    };
    assert_eq!(summary(old), "my_db a_b beat tx d,t");
    assert_eq!(summary(&format!("{old} truncate.handling.mode=include")), "my_db a_b beat tx d");
    assert_eq!(summary(&format!("{old} topic.prefix=my-db")), "my-db a b __debezium-heartbeat transaction d");
}
