//! The schema resolution of Avro's specification, as a check of two schemas.

use super::model::{AvroSchema, Field, Kind, Type, TypeId};
use crate::comparison::Comparison;
use crate::rules::{Incompatibility, Policy, Rule};
use crate::source::Format;
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

type Out = Comparison<TypeId>;

/// A finding stays in memory, so it counts as many steps as bound that memory.
const FINDING_STEPS: usize = 40;
/// The steps for putting a name into a set or finding it there, beside a share of its bytes.
const NAME_STEPS: usize = 6;

pub(crate) fn compare(reader: &AvroSchema, writer: &AvroSchema) -> Vec<Incompatibility> {
    Comparison::new(reader.root, writer.root, Policy::Strict).run(Format::Avro, |out, read, written| {
        let has_branch = |out: &mut Out, branches: &[TypeId], written: TypeId, steps: &str| {
            let can_go_on = out.spend(branches.len());
            let reads =
                |branch: &TypeId| has_name(out, &reader[*branch], &writer[written]) && out.reads(*branch, written);
            if can_go_on && !branches.iter().any(reads) {
                let detail = format!("reader union lacking writer type: {}", capitals(&writer[written]));
                report(out, Rule::MissingUnionBranch, steps, detail);
            }
        };
        match (&reader[read].kind, &writer[written].kind) {
            (Kind::Union(branches), Kind::Union(all)) => {
                all.iter().enumerate().for_each(|(at, one)| has_branch(out, branches, *one, &at.to_string()));
            }
            (Kind::Union(branches), _) => has_branch(out, branches, written, ""),
            (_, Kind::Union(all)) => all.iter().enumerate().for_each(|(at, one)| require(out, read, *one, at)),
            _ => single(out, &reader[read], &writer[written]),
        }
    })
}

/// Compares two types of which none is a union.
fn single(out: &mut Out, reader: &Type, writer: &Type) {
    if reader.kind.word() != writer.kind.word() {
        if !is_promotion(&reader.kind, &writer.kind) {
            let detail =
                format!("reader type: {} not compatible with writer type: {}", capitals(reader), capitals(writer));
            report(out, Rule::TypeMismatch, "", detail);
        }
        return;
    }
    if !has_name(out, reader, writer) {
        report(out, Rule::NameMismatch, "name", format!("expected: {}", writer.full_name()));
    }
    match (&reader.kind, &writer.kind) {
        (Kind::Array(read), Kind::Array(written)) => require(out, *read, *written, "items"),
        (Kind::Map(read), Kind::Map(written)) => require(out, *read, *written, "values"),
        (Kind::Fixed(read), Kind::Fixed(written)) if read != written => {
            report(out, Rule::FixedSizeMismatch, "size", format!("expected: {written}, found: {read}"));
        }
        (Kind::Enum { symbols: read, default: None }, Kind::Enum { symbols: written, .. }) => {
            symbols(out, read, written)
        }
        (Kind::Record { fields: read, .. }, Kind::Record { fields: written, .. }) => fields(out, read, written),
        _ => {}
    }
}

fn is_promotion(reader: &Kind, writer: &Kind) -> bool {
    matches!(
        (reader, writer),
        (Kind::Long, Kind::Int)
            | (Kind::Float, Kind::Int | Kind::Long)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::Bytes, Kind::String)
            | (Kind::String, Kind::Bytes)
    )
}

/// Returns whether the names match. The namespace counts only for aliases.
fn has_name(out: &mut Out, reader: &Type, writer: &Type) -> bool {
    let Some((read, written)) = reader.name.as_ref().zip(writer.name.as_ref()) else { return true };
    let length = (written.space.len() + written.simple.len()) / 256;
    out.spend(length + reader.aliases.len() * (1 + length))
        && (read.simple == written.simple || reader.aliases.contains(written))
}

fn symbols(out: &mut Out, read: &[String], written: &[String]) {
    spend_on_names(out, read.iter().chain(written));
    let [read, written] = [read, written].map(|all| all.iter().map(String::as_str).collect_tree::<BTreeSet<_>>());
    let missing: Vec<&str> = written.difference(&read).copied().collect();
    if !missing.is_empty() {
        report(out, Rule::MissingEnumSymbols, "symbols", format!("[{}]", missing.join(", ")));
    }
}

fn fields(out: &mut Out, read: &[Field], written: &[Field]) {
    spend_on_names(out, read.iter().chain(written).flat_map(|field| field.aliases.iter().chain([&field.name])));
    let written: BTreeMap<&String, TypeId> = written.iter().map(|field| (&field.name, field.of)).collect_tree();
    for (at, field) in read.iter().enumerate() {
        if let Some(of) = [&field.name].into_iter().chain(&field.aliases).find_map(|name| written.get(name)) {
            require(out, field.of, *of, format_args!("fields/{at}/type"));
        } else if field.default.is_none() {
            report(out, Rule::ReaderFieldMissingDefaultValue, format_args!("fields/{at}"), field.name.clone());
        }
    }
}

fn spend_on_names<'a>(out: &mut Out, names: impl Iterator<Item = &'a String>) {
    out.spend(names.map(|name| NAME_STEPS + name.len() / 16).sum());
}

fn require(out: &mut Out, reader: TypeId, writer: TypeId, steps: impl Display) {
    if !out.require(reader, writer, steps) {
        out.spend(FINDING_STEPS);
    }
}

fn report(out: &mut Out, rule: Rule, steps: impl Display, detail: String) {
    if out.spend(FINDING_STEPS + detail.len() / 2) {
        out.report_with(rule, steps, detail);
    }
}

fn capitals(of: &Type) -> String {
    of.kind.word().to_ascii_uppercase()
}
