//! The options of `ottla acls`, as `kafka-acls` has them.

use crate::connection::Connection;
use crate::failure::Failure;
use ottla_metadata::acl::{Filter, PatternType};

/// Add, remove and list access control lists.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    pub(super) connection: Connection,
    /// Add access control lists.
    #[arg(long)]
    add: bool,
    /// Remove access control lists.
    #[arg(long)]
    remove: bool,
    /// List access control lists.
    #[arg(long)]
    list: bool,
    /// Topics; `*` for all.
    #[arg(long)]
    pub(super) topic: Vec<String>,
    /// Groups; `*` for all.
    #[arg(long)]
    pub(super) group: Vec<String>,
    /// The cluster.
    #[arg(long)]
    pub(super) cluster: bool,
    /// Transactional ids; `*` for all.
    #[arg(long)]
    pub(super) transactional_id: Vec<String>,
    /// Delegation tokens; `*` for all.
    #[arg(long)]
    pub(super) delegation_token: Vec<String>,
    /// Users whose delegation tokens others may create and describe, such as `User:bob`.
    #[arg(long)]
    pub(super) user_principal: Vec<String>,
    /// How names stand for resources. `any` and `match` only list and remove: `match` finds all that decides about a name.
    #[arg(long, ignore_case = true, default_value = "literal")]
    pub(super) resource_pattern_type: Naming,
    /// What is allowed or denied: Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs,
    /// IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit or All, which is the default.
    #[arg(long)]
    pub(super) operation: Vec<String>,
    /// Who is allowed it, such as `User:bob`; `User:*` for everybody.
    #[arg(long)]
    pub(super) allow_principal: Vec<String>,
    /// Who is denied it, whatever is allowed elsewhere.
    #[arg(long)]
    pub(super) deny_principal: Vec<String>,
    /// The addresses from which it is allowed; all by default.
    #[arg(long)]
    pub(super) allow_host: Vec<String>,
    /// The addresses from which it is denied; all by default.
    #[arg(long)]
    pub(super) deny_host: Vec<String>,
    /// Print only what is about these principals.
    #[arg(long, num_args = 0..=1)]
    pub(super) principal: Vec<String>,
    /// All that a producer needs: Write, Describe and Create on its topics, Write and Describe on its transactional ids.
    #[arg(long)]
    pub(super) producer: bool,
    /// All that a consumer needs: Read and Describe on its topics, Read on its group.
    #[arg(long)]
    pub(super) consumer: bool,
    /// With --producer: also the right to produce idempotently.
    #[arg(long)]
    pub(super) idempotent: bool,
    /// Remove without a question.
    #[arg(long)]
    pub(super) force: bool,
}

/// How names stand for resources.
#[derive(clap::ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Naming {
    Any,
    Match,
    #[default]
    Literal,
    Prefixed,
}

impl Naming {
    /// Returns Kafka's number.
    pub(super) fn code(self) -> i8 {
        match self {
            Naming::Any => Filter::ANY,
            Naming::Match => Filter::MATCH,
            Naming::Literal => PatternType::Literal.code(),
            Naming::Prefixed => PatternType::Prefixed.code(),
        }
    }
}

/// What is done with access control lists.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Action {
    Add,
    Remove,
    List,
}

impl Arguments {
    /// What to do, or why the options do not go together.
    pub(super) fn action(&self) -> Result<Action, Failure> {
        let action = match (self.add, self.remove, self.list) {
            (true, false, false) => Action::Add,
            (false, true, false) => Action::Remove,
            (false, false, true) => Action::List,
            _ => {
                return Err(Failure::new("Command must include exactly one action: --list, --add, --remove. "));
            }
        };
        let operations = ("operation", !self.operation.is_empty());
        let allowed =
            [("allow-host", !self.allow_host.is_empty()), ("allow-principal", !self.allow_principal.is_empty())];
        let denied = [("deny-host", !self.deny_host.is_empty()), ("deny-principal", !self.deny_principal.is_empty())];
        let roles = [("producer", self.producer), ("consumer", self.consumer)];
        exclude(("list", self.list), &[&roles[..], &allowed, &denied].concat())?;
        for role in roles {
            exclude(role, &[operations, denied[1], denied[0]])?;
        }
        let refusal = if !self.principal.is_empty() && action != Action::List {
            "The --principal option is only available if --list is set"
        } else if self.producer && self.topic.is_empty() {
            "With --producer you must specify a --topic"
        } else if self.idempotent && !self.producer {
            "The --idempotent option is only available if --producer is set"
        } else if self.consumer && !self.names_a_consumer() {
            "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option \
             should be specified."
        } else {
            return Ok(action);
        };
        Err(Failure::new(refusal))
    }

    fn names_a_consumer(&self) -> bool {
        let is_more = self.cluster || !self.transactional_id.is_empty();
        !self.topic.is_empty() && !self.group.is_empty() && (self.producer || !is_more)
    }
}

/// Refuses options beside one that excludes them.
fn exclude((used, is_used): (&str, bool), others: &[(&str, bool)]) -> Result<(), Failure> {
    match others.iter().find(|(_, is_there)| is_used && *is_there) {
        Some((other, _)) => Err(Failure::new(format!("Option \"[{used}]\" can't be used with option \"[{other}]\""))),
        None => Ok(()),
    }
}
