//! Debezium's geometries as the values of PostgreSQL's geometric types, of PostGIS and of MySQL.

use super::target::Figure;
use crate::connection::hex;
use ottla_connector::{Data, Value};

const WKB_LINE_STRING: u32 = 2;
const WKB_POLYGON: u32 = 3;
/// The flag in the type of PostGIS's extended WKB that announces an SRID.
const HAS_SRID: u32 = 0x2000_0000;
/// Well-known binary (WKB) begins with its byte order and its type.
const HEAD_BYTES: usize = 5;

/// Returns the text of one of PostgreSQL's own types, or None if the geometry is of another kind.
pub(super) fn figure_text(figure: Figure, geometry: &Data) -> Option<String> {
    let number = |name| match geometry.field(name)?.value {
        Value::Float64(number) => Some(number),
        _ => None,
    };
    Some(match figure {
        Figure::Point => point_text(&[number("x")?, number("y")?]),
        Figure::Circle => {
            format!("<{},{:e}>", figure_text(Figure::Point, &geometry.field("center")?)?, number("radius")?)
        }
        Figure::Line => format!("{{{:e},{:e},{:e}}}", number("a")?, number("b")?, number("c")?),
        Figure::Box => match points(geometry, WKB_POLYGON)?[..] {
            [corner, _, opposite, _, _] => points_text(&[corner, opposite]),
            _ => return None,
        },
        Figure::Path if extension(geometry, "closed").as_deref() == Some("true") => {
            format!("({})", points_text(&points(geometry, WKB_LINE_STRING)?))
        }
        Figure::Segment | Figure::Path => format!("[{}]", points_text(&points(geometry, WKB_LINE_STRING)?)),
        Figure::Polygon => {
            let mut ring = points(geometry, WKB_POLYGON)?;
            // WKB repeats the first point at the end of a ring.
            ring.truncate(ring.len().saturating_sub(1).max(1));
            format!("({})", points_text(&ring))
        }
    })
}

/// Returns an entry of the map in which Debezium describes PostgreSQL's own types.
pub(in crate::sink) fn extension(geometry: &Data, name: &str) -> Option<String> {
    let Value::Map(entries) = geometry.field("extensions")?.value else { return None };
    entries.iter().find(|(key, _)| key.as_str() == Some(name))?.1.as_str().map(str::to_owned)
}

/// Returns the text that PostGIS reads.
pub(super) fn postgis_text(geometry: &Data) -> Option<String> {
    Some(format!("SRID={};{}", srid(geometry), hex(&wkb(geometry)?)))
}

/// MySQL stores a geometry as its SRID and its WKB, which must not hold the SRID again.
pub(super) fn mysql_bytes(geometry: &Data) -> Option<Vec<u8>> {
    let mut wkb = wkb(geometry)?;
    if word(&wkb, 1)? & HAS_SRID != 0 {
        word(&wkb, HEAD_BYTES)?;
        wkb.drain(HEAD_BYTES..HEAD_BYTES + 4);
        let flags = if wkb[0] == 0 { 1 } else { 4 };
        wkb[flags] &= !HAS_SRID.to_be_bytes()[0];
    }
    Some([&srid(geometry).to_le_bytes()[..], &wkb].concat())
}

fn srid(geometry: &Data) -> u32 {
    geometry.field("srid").and_then(|srid| srid.value.as_i64()?.try_into().ok()).unwrap_or(0)
}

fn wkb(geometry: &Data) -> Option<Vec<u8>> {
    if let Value::Bytes(bytes) = geometry.field("wkb")?.value { Some(bytes) } else { None }
}

fn word(wkb: &[u8], at: usize) -> Option<u32> {
    let read = if *wkb.first()? == 0 { u32::from_be_bytes } else { u32::from_le_bytes };
    wkb.get(at..)?.first_chunk().copied().map(read)
}

/// Returns the points of a line string, or of a polygon without holes.
fn points(geometry: &Data, kind: u32) -> Option<Vec<[f64; 2]>> {
    let wkb = wkb(geometry)?;
    let has_ring = kind == WKB_POLYGON;
    if word(&wkb, 1)? != kind || (has_ring && word(&wkb, HEAD_BYTES)? != 1) {
        return None;
    }
    let count_at = HEAD_BYTES + if has_ring { 4 } else { 0 };
    let read = if wkb[0] == 0 { f64::from_be_bytes } else { f64::from_le_bytes };
    let numbers: Vec<f64> = wkb.get(count_at + 4..)?.as_chunks().0.iter().copied().map(read).collect();
    let points = numbers.as_chunks().0;
    (points.len() == word(&wkb, count_at)? as usize).then(|| points.to_vec())
}

fn point_text([x, y]: &[f64; 2]) -> String {
    format!("({x:e},{y:e})")
}

fn points_text(points: &[[f64; 2]]) -> String {
    points.iter().map(point_text).collect::<Vec<_>>().join(",")
}
