use super::super::arguments::{Action, Arguments};
use super::{bindings, patterns, to_add};
use crate::failure::Failure;
use clap::Parser;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    arguments: Arguments,
}

fn parsed(line: &str) -> Arguments {
    let words = ["acls"].into_iter().chain(line.split_whitespace());
    Line::try_parse_from(words).unwrap_or_else(|error| panic!("{line}: {error}")).arguments
}

/// What a command adds or removes: a line for each resource.
fn wanted(line: &str) -> Result<Vec<String>, Failure> {
    let arguments = parsed(line);
    let bindings = match arguments.action()? {
        Action::Add => to_add(&arguments)?,
        Action::Remove | Action::List => bindings(&arguments)?,
    };
    let text = |entries: Vec<String>| entries.join(" ");
    Ok(bindings
        .iter()
        .map(|(pattern, entries)| format!("{pattern} {}", text(entries.iter().map(ToString::to_string).collect())))
        .collect())
}

#[test]
fn a_principal_may_do_everything_from_everywhere_by_default() {
    let added = wanted("--add --topic orders --allow-principal User:bob").unwrap();
    let resource = "ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)";
    assert_eq!(added, [format!("{resource} (principal=User:bob, host=*, operation=ALL, permissionType=ALLOW)")]);
}

#[test]
fn each_principal_host_and_operation_is_an_entry() {
    let line = "--add --group g* --resource-pattern-type PREFIXED --allow-principal User:a --allow-principal User:b \
                --allow-host 10.0.0.1 --allow-host 10.0.0.2 --operation read --operation DescribeConfigs \
                --deny-principal User:c";
    let added = wanted(line).unwrap();
    assert_eq!(added.len(), 1);
    assert_eq!(added[0].matches("permissionType=ALLOW").count(), 8, "{added:?}");
    assert_eq!(added[0].matches("principal=User:c, host=*").count(), 2, "{added:?}");
    assert!(added[0].contains("name=g*, patternType=PREFIXED"), "{added:?}");
}

#[test]
fn a_producer_and_consumer_gets_what_both_need() {
    let line =
        "--add --producer --idempotent --consumer --topic t --group g --transactional-id x --allow-principal User:a";
    let operations = |line: &String| {
        let of = |part: &str| part.split(',').next().map(str::to_owned);
        line.split("operation=").skip(1).filter_map(of).collect::<Vec<_>>().join(" ")
    };
    let added = wanted(line).unwrap();
    let added: Vec<String> = added.iter().map(operations).collect();
    assert_eq!(added, ["READ WRITE CREATE DESCRIBE", "READ", "IDEMPOTENT_WRITE", "WRITE DESCRIBE"]);
}

#[test]
fn removing_without_principals_means_all_entries() {
    let removed = wanted("--remove --topic t --resource-pattern-type any").unwrap();
    assert_eq!(removed, ["ResourcePattern(resourceType=TOPIC, name=t, patternType=ANY) "]);
}

#[test]
fn a_list_needs_no_resource() {
    assert!(patterns(&parsed("--list")).is_empty());
    assert_eq!(patterns(&parsed("--list --cluster --topic t")).len(), 2);
}

#[test]
fn what_makes_no_sense_is_refused_as_in_kafka() {
    for (line, refusal) in [
        ("--add --list", "Command must include exactly one action: --list, --add, --remove. "),
        ("--add --allow-principal User:a", "You must provide at least one resource: --topic"),
        ("--add --topic t", "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs."),
        (
            "--add --topic t --allow-principal bob",
            "expected a string in format principalType:principalName but got bob",
        ),
        ("--add --topic t --resource-pattern-type match", "A '--resource-pattern-type' value of 'MATCH' is not valid"),
        (
            "--add --group t --allow-principal User:a --operation Write",
            "ResourceType GROUP only supports operations [ALL,",
        ),
        (
            "--add --topic t --allow-principal User:a --operation Sing",
            "ResourceType TOPIC only supports operations [ALL,",
        ),
        ("--list --producer", "Option \"[list]\" can't be used with option \"[producer]\""),
        (
            "--add --producer --topic t --operation Read",
            "Option \"[producer]\" can't be used with option \"[operation]\"",
        ),
        ("--add --principal User:a", "The --principal option is only available if --list is set"),
        ("--add --producer", "With --producer you must specify a --topic"),
        ("--add --idempotent", "The --idempotent option is only available if --producer is set"),
        ("--add --consumer --topic t --group g --cluster", "With --consumer you must specify a --topic and a --group"),
    ] {
        let text = wanted(line).unwrap_err().to_string();
        assert!(text.starts_with(refusal), "{line}: {text}");
    }
}
