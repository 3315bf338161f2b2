//! PostgreSQL's geometric types and those of PostGIS, as Debezium's structs with well-known binary (WKB).

use crate::changes::semantic;
use crate::connection::unhex;
use ottla_connector::data::{Field, Type};
use ottla_connector::{Schema, Value};

const WKB_POINT: u32 = 1;
const WKB_LINE_STRING: u32 = 2;
const WKB_POLYGON: u32 = 3;
/// The flag in the type of PostGIS's extended WKB that announces an SRID.
const HAS_SRID: u32 = 0x2000_0000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Figure {
    Point,
    Circle,
    Line,
    Box,
    Segment,
    Path,
    Polygon,
    Geometry,
    Geography,
}

impl Figure {
    pub(super) fn schema(self) -> Schema {
        let number = |name| Field::new(name, Schema::of(Type::Float64));
        let (wkb, srid) = (Schema::of(Type::Bytes), Field::new("srid", Schema::of(Type::Int32).optional()));
        let named = |name: &str, doc: &str, fields: Vec<Field>| Schema {
            doc: Some(doc.into()),
            ..semantic(Type::Struct(fields), &format!("io.debezium.data.geometry.{name}"))
        };
        match self {
            Figure::Point => named(
                "Point",
                "Geometry (POINT)",
                vec![number("x"), number("y"), Field::new("wkb", wkb.optional()), srid],
            ),
            Figure::Circle => {
                let fields = vec![Field::new("center", Figure::Point.schema()), number("radius")];
                named("Circle", "Geometry (CIRCLE)", fields).optional()
            }
            Figure::Line => named("Line", "Geometry (LINE)", ["a", "b", "c"].map(number).into()).optional(),
            Figure::Geography => named("Geography", "Geography", vec![Field::new("wkb", wkb), srid]).optional(),
            Figure::Box | Figure::Segment | Figure::Path | Figure::Polygon | Figure::Geometry => {
                let text = || Schema::of(Type::String).into();
                let extensions = Field::new("extensions", Schema::of(Type::Map(text(), text())).optional());
                let fields = vec![Field::new("wkb", wkb), srid, extensions];
                Schema { version: Some(2), ..named("Geometry", "Geometry", fields).optional() }
            }
        }
    }

    pub(super) fn value(self, text: &str) -> Option<Value> {
        if let Figure::Geometry | Figure::Geography = self {
            let mut fields = extended_wkb(text)?;
            fields.extend((self == Figure::Geometry).then_some(Value::Null));
            return Some(Value::Struct(fields));
        }
        let parts = text.split(['(', ')', '[', ']', '{', '}', '<', '>', ',']).filter(|part| !part.is_empty());
        let numbers: Vec<f64> = parts.map(|part| part.parse().ok()).collect::<Option<_>>()?;
        Some(match (self, &numbers[..]) {
            (Figure::Point, &[x, y]) => point(x, y),
            (Figure::Circle, &[x, y, radius]) => Value::Struct(vec![point(x, y), Value::Float64(radius)]),
            (Figure::Line, &[a, b, c]) => Value::Struct([a, b, c].map(Value::Float64).into()),
            (Figure::Box, &[x, y, u, v]) => shape(polygon(&[x, y, x, v, u, v, u, y, x, y]), &[("type", "box")]),
            (Figure::Segment, _) => shape(line_string(&numbers), &[("type", "lseg")]),
            (Figure::Path, _) => {
                let is_closed = if text.starts_with('(') { "true" } else { "false" };
                shape(line_string(&numbers), &[("type", "path"), ("closed", is_closed)])
            }
            (Figure::Polygon, &[x, y, ..]) => {
                let closing = if numbers.ends_with(&[x, y]) { &[][..] } else { &[x, y] };
                shape(polygon(&[&numbers, closing].concat()), &[("type", "polygon")])
            }
            _ => return None,
        })
    }
}

/// Returns the fields `wkb` and `srid`.
fn extended_wkb(text: &str) -> Option<Vec<Value>> {
    let bytes = unhex(text)?;
    let read = if *bytes.first()? == 0 { u32::from_be_bytes } else { u32::from_le_bytes };
    let word = |at: usize| bytes.get(at..)?.first_chunk().copied().map(read);
    let srid = if word(1)? & HAS_SRID == 0 { Value::Null } else { Value::Int32(word(5)?.cast_signed()) };
    Some(vec![Value::Bytes(bytes), srid])
}

fn point(x: f64, y: f64) -> Value {
    Value::Struct(vec![Value::Float64(x), Value::Float64(y), wkb(&[WKB_POINT], &[x, y]), Value::Null])
}

fn line_string(coordinates: &[f64]) -> Value {
    wkb(&[WKB_LINE_STRING, coordinates.len() as u32 / 2], coordinates)
}

fn polygon(ring: &[f64]) -> Value {
    wkb(&[WKB_POLYGON, 1, ring.len() as u32 / 2], ring)
}

/// `header` is the type, followed by the counts of rings and points that it has.
fn wkb(header: &[u32], coordinates: &[f64]) -> Value {
    const LITTLE_ENDIAN: u8 = 1;
    let mut bytes = vec![LITTLE_ENDIAN];
    bytes.extend(header.iter().flat_map(|word| word.to_le_bytes()));
    bytes.extend(coordinates.iter().flat_map(|number| number.to_le_bytes()));
    Value::Bytes(bytes)
}

fn shape(wkb: Value, extensions: &[(&str, &str)]) -> Value {
    let text = |text: &str| Value::String(text.to_owned());
    let extensions = extensions.iter().map(|(name, value)| (text(name), text(value))).collect();
    Value::Struct(vec![wkb, Value::Null, Value::Map(extensions)])
}
