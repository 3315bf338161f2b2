//! The rules of Kafka's StandardAuthorizer, and the index against a model that looks at every ACL.

use core::net::IpAddr;
use std::time::{Duration, Instant};

use ottla_messages::records::metadata::AccessControlEntryRecord;
use ottla_wire::Uuid;
use proptest::prelude::*;

use super::{
    Acl, Asker, Authorizer, Filter, FilterFault, HostPattern, Membership, Operation, PatternType, Permission,
    Principal, Resource, ResourceType, Rules,
};

/// Reads `topic foo* User:bob allow READ from 10.0.0.1`; a trailing `*` behind a name makes it a prefix.
fn acl(text: &str) -> Acl {
    let words: Vec<&str> = text.split(' ').collect();
    let [kind, name, principal, permission, operation, rest @ ..] = words.as_slice() else { panic!("{text}") };
    let named = |all: &[ResourceType]| all.iter().copied().find(|one| one.to_string().eq_ignore_ascii_case(kind));
    let (name, pattern_type) = match name.strip_suffix('*').filter(|prefix| !prefix.is_empty()) {
        Some(prefix) => (prefix, PatternType::Prefixed),
        None => (*name, PatternType::Literal),
    };
    Acl {
        resource_type: named(ResourceType::ALL).unwrap(),
        pattern_type,
        name: name.into(),
        principal: (*principal).into(),
        host: rest.last().copied().unwrap_or("*").into(),
        operation: Operation::ALL.iter().copied().find(|one| one.to_string() == *operation).unwrap(),
        permission: if *permission == "allow" { Permission::Allow } else { Permission::Deny },
    }
}

fn rules(acls: &[Acl]) -> Rules {
    let mut rules = Rules::default();
    for (at, acl) in acls.iter().enumerate() {
        rules.add(&acl.to_record(Uuid((at as u128).to_be_bytes())));
    }
    rules
}

fn may(rules: &Rules, (user, host): (&str, &str), operation: Operation, resource: Resource<'_>) -> bool {
    let asker = Asker { principal: &Principal::user(user), host: host.parse().unwrap(), groups: &[] };
    Authorizer::default().decide(rules, &asker, operation, resource).allows()
}

const HERE: &str = "127.0.0.1";

#[test]
fn super_users_are_principals_between_semicolons() {
    let users = |text| Authorizer::new(text, false).map(|one| one.super_users.into_iter().collect::<Vec<_>>());
    assert_eq!(users("").unwrap(), Vec::<String>::new());
    assert_eq!(users(" ; ").unwrap(), Vec::<String>::new());
    assert_eq!(users(";User:bob; User:alice ").unwrap(), ["User:alice", "User:bob"]);
    let fault = users("User:alice;bob").unwrap_err();
    assert_eq!(fault.to_string(), "expected a string in format principalType:principalName but got bob");
}

#[test]
fn a_super_user_is_not_stopped_by_a_denial() {
    let rules = rules(&[acl("topic * User:* deny ALL")]);
    let authorizer = Authorizer::new("User:admin", false).unwrap();
    let decide = |user| {
        let asker = Asker { principal: &Principal::user(user), host: HERE.parse().unwrap(), groups: &[] };
        authorizer.decide(&rules, &asker, Operation::Write, Resource::Topic("a")).allows()
    };
    assert_eq!((decide("admin"), decide("bob")), (true, false));
}

#[test]
fn everyone_is_allowed_only_where_the_resource_has_no_acl() {
    let rules = rules(&[acl("topic foo User:bob allow READ")]);
    let authorizer = Authorizer::new("", true).unwrap();
    let asker = Asker { principal: &Principal::user("alice"), host: HERE.parse().unwrap(), groups: &[] };
    let decide = |topic| authorizer.decide(&rules, &asker, Operation::Read, Resource::Topic(topic)).allows();
    assert_eq!((decide("foo"), decide("foobar")), (false, true));
}

#[test]
fn only_allowances_imply_describe() {
    for (operation, describe, configs) in [
        (Operation::Read, true, false),
        (Operation::Write, true, false),
        (Operation::Delete, true, false),
        (Operation::Alter, true, false),
        (Operation::Create, false, false),
        (Operation::AlterConfigs, false, true),
        (Operation::All, true, true),
    ] {
        let allowed = rules(&[acl(&format!("topic foo User:bob allow {operation}"))]);
        let may_now = |rules, wanted| may(rules, ("bob", HERE), wanted, Resource::Topic("foo"));
        assert_eq!(may_now(&allowed, Operation::Describe), describe, "{operation}");
        assert_eq!(may_now(&allowed, Operation::DescribeConfigs), configs, "{operation}");
        let denied =
            rules(&[acl("topic foo User:bob allow DESCRIBE"), acl(&format!("topic foo User:bob deny {operation}"))]);
        assert_eq!(may_now(&denied, Operation::Describe), operation != Operation::All, "{operation}");
    }
}

#[test]
fn denial_for_everybody_wins_over_an_allowance_for_the_caller() {
    for (pattern, topic) in [("foo", "foo"), ("fo*", "foo"), ("*", "foo")] {
        let allow = acl(&format!("topic {pattern} User:bob allow READ"));
        let deny = acl(&format!("topic {pattern} User:* deny READ"));
        let may_read = |acls: &[Acl]| may(&rules(acls), ("bob", HERE), Operation::Read, Resource::Topic(topic));
        assert!(may_read(std::slice::from_ref(&allow)), "{pattern}");
        assert!(!may_read(&[allow, deny]), "{pattern}");
    }
}

#[test]
fn a_denial_wins_over_allowances_of_every_pattern() {
    let rules = rules(&[
        acl("topic green2 User:* allow READ"),
        acl("topic green* User:bob allow READ"),
        acl("topic beta* User:* allow READ"),
        acl("topic alpha* User:* allow READ"),
        acl("topic alp* User:bob deny READ"),
        acl("group * User:bob allow WRITE"),
        acl("group wheel User:* deny WRITE"),
    ]);
    let reads = |user, topic| may(&rules, (user, HERE), Operation::Read, Resource::Topic(topic));
    assert_eq!((reads("bob", "green1"), reads("alice", "green1"), reads("alice", "green2")), (true, false, true));
    assert_eq!((reads("bob", "alphabet"), reads("alice", "alphabet"), reads("bob", "betamax4")), (false, true, true));
    let writes = |group| may(&rules, ("bob", HERE), Operation::Write, Resource::Group(group));
    assert_eq!((writes("wheel"), writes("any")), (false, true));
}

#[test]
fn hosts_are_addresses_and_networks() {
    let rules = rules(&[
        acl("topic foo User:alice deny READ from 192.168.1.1"),
        acl("topic foo User:alice allow READ"),
        acl("topic net User:* allow READ from 10.1.0.0/16"),
        acl("topic net User:* deny READ from 10.1.2.0/24"),
        acl("topic six User:* allow READ from 2001:db8::/32"),
        acl("topic name User:* allow READ from localhost"),
    ]);
    let reads = |host, topic| may(&rules, ("alice", host), Operation::Read, Resource::Topic(topic));
    assert_eq!((reads("192.168.1.1", "foo"), reads("192.168.1.2", "foo")), (false, true));
    assert_eq!((reads("10.1.1.9", "net"), reads("10.1.2.9", "net"), reads("10.2.0.1", "net")), (true, false, false));
    assert_eq!(
        (reads("2001:db8:1::5", "six"), reads("2001:db9::5", "six"), reads("10.1.1.9", "six")),
        (true, false, false)
    );
    assert!(!reads("127.0.0.1", "name"));
}

#[test]
fn networks_are_checked_as_kafka_does() {
    for text in ["192.168.0.0/24", "10.0.0.0/8", "192.168.1.1/32", "0.0.0.0/0", "2001:db8::/32", "::1/128", "::/0"] {
        assert!(HostPattern::network(text).is_ok(), "{text}");
    }
    for text in [
        "192.168.0.0/33",
        "192.168.0.0/-1",
        "192.168.0.0/+1",
        "192.168.0.256/24",
        "192.168.0.0/abc",
        "192.168.0.0/",
        "2001:db8::/129",
        "::ffff:192.168.1.0/24",
        "example.com/test",
    ] {
        assert!(HostPattern::network(text).is_err(), "{text}");
    }
}

#[test]
fn some_topic_may_be_written_unless_denials_cover_every_allowance() {
    let some = |texts: &[&str]| {
        let rules = rules(&texts.iter().map(|text| acl(text)).collect::<Vec<_>>());
        let asker = Asker { principal: &Principal::user("bob"), host: HERE.parse().unwrap(), groups: &[] };
        Authorizer::default().allows_some(&rules, &asker, Operation::Write, ResourceType::Topic)
    };
    assert!(!some(&[]));
    assert!(some(&["topic a User:bob allow WRITE"]));
    assert!(!some(&["topic a User:bob allow WRITE", "topic a User:* deny WRITE"]));
    assert!(!some(&["topic abc User:bob allow WRITE", "topic ab* User:bob deny WRITE"]));
    assert!(some(&["topic ab* User:bob allow WRITE", "topic abc User:bob deny WRITE"]));
    assert!(!some(&["topic ab* User:bob allow WRITE", "topic a* User:bob deny ALL"]));
    assert!(!some(&["topic a User:bob allow WRITE", "topic * User:bob deny WRITE"]));
    assert!(some(&["topic * User:* allow WRITE", "topic a User:bob deny WRITE"]));
}

#[test]
fn a_filter_by_match_finds_what_decides_about_a_name() {
    let acls = ["topic foo User:a allow READ", "topic fo* User:a allow READ", "topic * User:a deny ALL"].map(acl);
    let found = |pattern: i8, name: Option<&str>| {
        let filter = Filter::new([2, pattern, 1, 1], [name, None, None]).unwrap();
        acls.iter().map(|acl| u8::from(filter.matches(acl))).collect::<Vec<_>>()
    };
    assert_eq!((found(2, Some("foo")), found(2, Some("fob"))), (vec![1, 1, 1], vec![0, 1, 1]));
    assert_eq!((found(1, Some("foo")), found(1, None)), (vec![1, 0, 0], vec![1, 1, 1]));
    assert_eq!((found(3, Some("*")), found(4, None)), (vec![0, 0, 1], vec![0, 1, 0]));
    for (numbers, fault) in [
        ([0, 1, 1, 1], FilterFault::Pattern),
        ([2, 5, 1, 1], FilterFault::Pattern),
        ([2, 1, 99, 1], FilterFault::Entry),
        ([2, 1, 1, 9], FilterFault::Entry),
    ] {
        assert_eq!(Filter::new(numbers, [None; 3]), Err(fault));
    }
}

#[test]
fn records_with_unknown_numbers_are_kept_without_effect() {
    let record =
        AccessControlEntryRecord { operation: 99, ..acl("topic a User:bob deny ALL").to_record(Uuid([1; 16])) };
    let mut rules = rules(&[acl("topic a User:bob allow READ")]);
    rules.add(&record);
    assert!(may(&rules, ("bob", HERE), Operation::Read, Resource::Topic("a")));
    assert!(rules.records().any(|kept| kept == record));
    rules.remove(Uuid([1; 16]));
    assert_eq!((rules.len(), rules.records().count()), (1, 1));
}

/// Whether an ACL stands for the name, as its definition says.
fn covers(acl: &Acl, name: &str) -> bool {
    match acl.pattern_type {
        PatternType::Literal => &*acl.name == name || &*acl.name == "*",
        PatternType::Prefixed => name.starts_with(&*acl.name),
    }
}

/// The decision by looking at every ACL.
fn model(acls: &[Acl], (user, host): (&str, IpAddr), operation: Operation, name: &str) -> Option<bool> {
    let of_name: Vec<&Acl> = acls.iter().filter(|acl| covers(acl, name)).collect();
    let applies = |acl: &&&Acl| {
        (*acl.principal == *format!("User:{user}") || &*acl.principal == "User:*")
            && (&*acl.host == "*" || acl.host.parse() == Ok(host))
    };
    let is =
        |acl: &Acl, operations: &[Operation]| acl.operation == Operation::All || operations.contains(&acl.operation);
    let implying: &[Operation] = match operation {
        Operation::Describe => {
            &[Operation::Describe, Operation::Read, Operation::Write, Operation::Delete, Operation::Alter]
        }
        Operation::DescribeConfigs => &[Operation::DescribeConfigs, Operation::AlterConfigs],
        _ => &[operation],
    };
    let denied = |acl: &&Acl| acl.permission == Permission::Deny && is(acl, &[operation]);
    let allowed = |acl: &&Acl| acl.permission == Permission::Allow && is(acl, implying);
    let applying: Vec<&Acl> = of_name.iter().filter(applies).copied().collect();
    match of_name.is_empty() {
        true => None,
        false => Some(!applying.iter().any(denied) && applying.iter().any(allowed)),
    }
}

fn any_operation() -> impl Strategy<Value = Operation> {
    prop::sample::select(Operation::ALL)
}

fn any_acl() -> impl Strategy<Value = Acl> {
    let name = prop_oneof![4 => "[abé]{1,5}", 1 => Just("*".to_owned())];
    let text = |choices: &'static [&'static str]| prop::sample::select(choices);
    let who = (text(&["User:a", "User:b", "User:*"]), text(&["*", "10.0.0.1", "10.0.0.2"]));
    let permission = prop::sample::select(Permission::ALL);
    (prop::sample::select(PatternType::ALL), name, who, any_operation(), permission).prop_map(
        |(pattern_type, name, (principal, host), operation, permission)| Acl {
            resource_type: ResourceType::Topic,
            pattern_type,
            name: name.into(),
            principal: principal.into(),
            host: host.into(),
            operation,
            permission,
        },
    )
}

proptest! {
    #[test]
    fn the_index_decides_as_a_look_at_every_acl_does(
        acls in prop::collection::vec(any_acl(), 0..40),
        removed in prop::collection::vec(any::<bool>(), 40),
        names in prop::collection::vec("[abé*]{1,6}", 1..20),
        operation in any_operation(),
    ) {
        let mut index = rules(&acls);
        let mut left = Vec::new();
        for (at, acl) in acls.iter().enumerate() {
            match removed[at] {
                true => index.remove(Uuid((at as u128).to_be_bytes())),
                false => left.push(acl.clone()),
            }
        }
        prop_assert_eq!(index.len(), left.len());
        let host: IpAddr = "10.0.0.1".parse().unwrap();
        for name in &names {
            for default in [false, true] {
                let authorizer = Authorizer::new("", default).unwrap();
                let asker = Asker { principal: &Principal::user("a"), host, groups: &[] };
                let decided = authorizer.decide(&index, &asker, operation, Resource::Topic(name)).allows();
                prop_assert_eq!(decided, model(&left, ("a", host), operation, name).unwrap_or(default), "{}", name);
            }
        }
    }
}

/// A team of each of 1,000 users has ACLs on 100 names, as prefixes, as literals, and for networks.
fn many() -> Vec<AccessControlEntryRecord<'static>> {
    let of = |at: usize| {
        let (user, name) = (at % 1_000, at / 1_000);
        let star = if name % 3 == 0 { "*" } else { "" };
        let host = if name % 5 == 0 { "10.0.0.0/8" } else { "*" };
        let permission = if name % 7 == 0 { "deny" } else { "allow" };
        acl(&format!("topic team-{user}.stream-{name}{star} User:u{user} {permission} READ from {host}"))
    };
    (0..100_000).map(|at| of(at).to_record(Uuid((at as u128 * 0x9e37_79b9_7f4a_7c15).to_be_bytes()))).collect()
}

#[test]
#[cfg_attr(debug_assertions, ignore = "it measures a release build")]
#[expect(clippy::disallowed_methods, reason = "the test measures time")]
fn a_hundred_thousand_acls_load_in_a_second_and_are_checked_in_two_microseconds() {
    let records = many();
    let begin = Instant::now();
    let mut rules = Rules::default();
    records.iter().for_each(|record| rules.add(record));
    let loaded = begin.elapsed();
    let authorizer = Authorizer::new("User:admin", false).unwrap();
    let principal = Principal::user("u77");
    let asker = Asker { principal: &principal, host: "10.1.2.3".parse().unwrap(), groups: &[] };
    let names: Vec<String> = (0..100).map(|name| format!("team-77.stream-{name}")).collect();
    let mut allowed = 0;
    // Others use the processor as well: the fastest round counts.
    let rounds = (0..50).map(|_| {
        let begin = Instant::now();
        let decide =
            |name: &&String| authorizer.decide(&rules, &asker, Operation::Read, Resource::Topic(name)).allows();
        allowed = names.iter().filter(decide).count();
        begin.elapsed() / 100
    });
    let checked = rounds.min().unwrap();
    println!("{} ACLs load in {loaded:?}, a check takes {checked:?}", rules.len());
    assert!(allowed > 50, "{allowed}");
    assert!(loaded <= Duration::from_secs(1), "{loaded:?}");
    assert!(checked <= Duration::from_micros(2), "{checked:?}");
}

#[test]
fn group_grants_only_if_proven_and_denies_in_any_case() {
    let rules = rules(
        &["topic a Group:ops allow WRITE", "topic b Group:ops deny WRITE", "topic b User:bob allow WRITE"].map(acl),
    );
    let rights = |groups: &[Membership]| {
        let asker = Asker { principal: &Principal::user("bob"), host: HERE.parse().unwrap(), groups: &[&[], groups] };
        let writes =
            |topic| Authorizer::default().decide(&rules, &asker, Operation::Write, Resource::Topic(topic)).allows();
        let writes_some = rules.allow_some(&asker, Operation::Write, ResourceType::Topic);
        [writes("a"), writes("b"), writes_some, Authorizer::new("Group:ops", false).unwrap().is_super(&asker)]
    };
    assert_eq!(rights(&[Membership::of("dev")]), [false, true, true, false]);
    assert_eq!(rights(&[Membership::of("ops")]), [true, false, true, true]);
    assert_eq!(rights(&[Membership { is_proven: false, ..Membership::of("ops") }]), [false; 4]);
}
