//! Stands in for the lake in a program that is built without it.

mod arguments;

pub(crate) use arguments::Arguments;

use super::banner::Line;
use super::beside::Node;
use super::service::{Embedded, Settings};
use crate::failure::Failure;
use ottla_metadata::settings::broker::lake::PREFIX;
use std::path::Path;

const ABSENT: &str = "this program was built without the feature lake";

pub(super) struct Taken;

pub(super) enum Running {}

pub(crate) fn run(_: &Arguments) -> Result<(), Failure> {
    Err(Failure::new(ABSENT))
}

pub(super) fn add_quick_location(_: &mut Settings, _: &Path) {}

pub(super) fn leave_ports_to_first_node(_: &mut Settings) {}

pub(super) fn take(all: &mut Settings, _: Option<&Embedded>) -> Result<Taken, Failure> {
    let given = all.keys().find(|name| name.starts_with(PREFIX));
    given.map_or(Ok(Taken), |name| Err(Failure::new(format!("{name} cannot be used, because {ABSENT}"))))
}

pub(super) async fn open(
    node: Node<'_>,
    _: &Taken,
    _: Option<String>,
    _: Option<u16>,
    _: &mut Vec<Line>,
) -> Result<Option<Running>, Failure> {
    node.broker.ignore_tables();
    Ok(None)
}

pub(super) async fn serve<T>(_: Option<Running>, end: impl Future<Output = T>) -> T {
    end.await
}
