//! The schema resolution of Avro's specification, as a check of two schemas.

use super::model::{AvroSchema, Field, Kind, Type, TypeId};
use crate::comparison::Comparison;
use crate::rules::{Incompatibility, Policy, Rule};
use crate::source::Format;
use std::collections::{BTreeMap, BTreeSet};

type Out = Comparison<TypeId>;

pub(crate) fn compare(reader: &AvroSchema, writer: &AvroSchema) -> Vec<Incompatibility> {
    Comparison::new(reader.root, writer.root, Policy::Strict).run(Format::Avro, |out, read, written| {
        let has_branch = |out: &mut Out, branches: &[TypeId], written: TypeId, steps: &str| {
            let mut named = branches.iter().filter(|branch| has_name(&reader[**branch], &writer[written]));
            if out.spend(branches.len()) && !named.any(|branch| out.reads(*branch, written)) {
                let detail = format!("reader union lacking writer type: {}", capitals(&writer[written]));
                out.report_with(Rule::MissingUnionBranch, steps, detail);
            }
        };
        match (&reader[read].kind, &writer[written].kind) {
            (Kind::Union(branches), Kind::Union(all)) => {
                all.iter().enumerate().for_each(|(at, one)| has_branch(out, branches, *one, &at.to_string()));
            }
            (Kind::Union(branches), _) => has_branch(out, branches, written, ""),
            (_, Kind::Union(all)) => all.iter().enumerate().for_each(|(at, one)| _ = out.require(read, *one, at)),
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
            out.report_with(Rule::TypeMismatch, "", detail);
        }
        return;
    }
    if !has_name(reader, writer) {
        out.report_with(Rule::NameMismatch, "name", format!("expected: {}", writer.full_name()));
    }
    match (&reader.kind, &writer.kind) {
        (Kind::Array(read), Kind::Array(written)) => _ = out.require(*read, *written, "items"),
        (Kind::Map(read), Kind::Map(written)) => _ = out.require(*read, *written, "values"),
        (Kind::Fixed(read), Kind::Fixed(written)) if read != written => {
            out.report_with(Rule::FixedSizeMismatch, "size", format!("expected: {written}, found: {read}"));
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
fn has_name(reader: &Type, writer: &Type) -> bool {
    let names = reader.name.as_ref().zip(writer.name.as_ref());
    names.is_none_or(|(read, written)| read.simple == written.simple || reader.aliases.contains(written))
}

fn symbols(out: &mut Out, read: &[String], written: &[String]) {
    out.spend(read.len() + written.len());
    let [read, written] = [read, written].map(|all| all.iter().map(String::as_str).collect::<BTreeSet<_>>());
    let missing: Vec<&str> = written.difference(&read).copied().collect();
    if !missing.is_empty() {
        out.report_with(Rule::MissingEnumSymbols, "symbols", format!("[{}]", missing.join(", ")));
    }
}

fn fields(out: &mut Out, read: &[Field], written: &[Field]) {
    out.spend(read.len() + written.len());
    let written: BTreeMap<&String, TypeId> = written.iter().map(|field| (&field.name, field.of)).collect();
    for (at, field) in read.iter().enumerate() {
        if let Some(of) = [&field.name].into_iter().chain(&field.aliases).find_map(|name| written.get(name)) {
            out.require(field.of, *of, format_args!("fields/{at}/type"));
        } else if field.default.is_none() {
            out.report_with(Rule::ReaderFieldMissingDefaultValue, format_args!("fields/{at}"), field.name.clone());
        }
    }
}

fn capitals(of: &Type) -> String {
    of.kind.word().to_ascii_uppercase()
}
