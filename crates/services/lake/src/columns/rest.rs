//! Writes the values that have no column as JSON text, inside the objects and arrays that lead to them.

use super::tape::{Item, Tape};
use crate::format::fields::Primitive;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_connector::data::Decimal;
use serde_json::Value as Json;

/// Returns an object with the members of `structs` that are or contain one of the sorted `homeless`.
pub(super) fn text(tape: &Tape, structs: &[usize], homeless: &[usize]) -> Vec<u8> {
    let mut out = vec![b'{'];
    for member in structs.iter().flat_map(|at| tape.parts(*at)).filter(|at| has_any(tape, *at, homeless)) {
        write_name(tape, member, &mut out);
        write(tape, member, Some(homeless), &mut out);
    }
    out.push(b'}');
    out
}

/// Returns a whole value.
pub(super) fn json(tape: &Tape, at: usize) -> Vec<u8> {
    let mut out = Vec::new();
    write(tape, at, None, &mut out);
    out
}

fn has_any(tape: &Tape, at: usize, homeless: &[usize]) -> bool {
    homeless.get(homeless.partition_point(|node| *node < at)).is_some_and(|node| *node < tape.nodes[at].end)
}

fn separate(out: &mut Vec<u8>) {
    if !matches!(out.last(), Some(b'{' | b'[')) {
        out.push(b',');
    }
}

fn write_name(tape: &Tape, at: usize, out: &mut Vec<u8>) {
    separate(out);
    out.extend(Json::from(super::column_of(tape.name(at))).to_string().bytes());
    out.push(b':');
}

/// Writes a value. With `wanted`, only those parts are written; other elements of an array are null.
fn write(tape: &Tape, at: usize, wanted: Option<&[usize]>, out: &mut Vec<u8>) {
    let wanted = wanted.filter(|homeless| homeless.binary_search(&at).is_err());
    let is_wanted = |part: &usize| wanted.is_none_or(|homeless| has_any(tape, *part, homeless));
    match tape.item(at) {
        Item::Digits(span) | Item::Raw(span) => out.extend(tape.slice(span)),
        Item::Struct => {
            out.push(b'{');
            for member in tape.parts(at).filter(is_wanted) {
                write_name(tape, member, out);
                write(tape, member, wanted, out);
            }
            out.push(b'}');
        }
        Item::Map
            if tape.parts(at).step_by(2).all(|key| matches!(tape.item(key), Item::Bytes(Primitive::String, _))) =>
        {
            out.push(b'{');
            let entries = tape.parts(at).zip(tape.parts(at).skip(1)).step_by(2);
            for (key, value) in entries.filter(|(_, value)| is_wanted(value)) {
                separate(out);
                write(tape, key, None, out);
                out.push(b':');
                write(tape, value, wanted, out);
            }
            out.push(b'}');
        }
        Item::List | Item::Map => {
            out.push(b'[');
            for part in tape.parts(at) {
                separate(out);
                if is_wanted(&part) { write(tape, part, wanted, out) } else { out.extend(b"null") }
            }
            out.push(b']');
        }
        Item::Null => out.extend(b"null"),
        Item::Whole(Primitive::Boolean, flag) => out.extend((flag != 0).to_string().bytes()),
        Item::Whole(_, number) | Item::Integer(number) => out.extend(number.to_string().bytes()),
        Item::Real(_, real) if real.is_finite() => out.extend(Json::from(real).to_string().bytes()),
        Item::Real(_, real) => out.extend(format!("\"{real}\"").bytes()),
        Item::Bytes(primitive, span) => out.extend(bytes_text(primitive, tape.slice(span)).bytes()),
    }
}

fn bytes_text(primitive: Primitive, bytes: &[u8]) -> String {
    match (primitive, <[u8; 16]>::try_from(bytes)) {
        (Primitive::String, _) => Json::from(String::from_utf8_lossy(bytes)).to_string(),
        (Primitive::Decimal { scale, .. }, Ok(wide)) => {
            Decimal::new(i128::from_be_bytes(wide), scale.into()).to_string()
        }
        _ => format!("\"{}\"", STANDARD.encode(bytes)),
    }
}
