//! A view of this dialect owns the topic with its name, so `DROP` removes the rows as it does in PostgreSQL.
//!
//! The catalog does not record who has created a topic. Ownership is certain because such a view never adopts that topic.

use crate::define::{CatalogEntry, Definer, Definition};
use crate::error::{Checked, SqlError};
use crate::syntax::tree::{Dialect, DropRelation};

fn own_topic(entry: &CatalogEntry) -> Option<&str> {
    let view = entry.relation.as_ref().filter(|it| it.is_view && it.topic == it.name)?;
    (entry.query.as_ref()?.select.dialect == Dialect::Postgres).then_some(&view.topic)
}

/// Refuses a view that would own a topic which it has not created.
pub(in crate::session) fn check_own_topic(Definition { entry, replaced, topic, .. }: &Definition) -> Checked<()> {
    match own_topic(entry) {
        Some(own) if topic.is_none() && replaced.as_ref().and_then(own_topic) != Some(own) => {
            Err(SqlError::new(format!(
                "the topic {own} exists already, and a view of the dialect postgresql creates the topic with its name; delete that topic, or choose another name"
            )))
        }
        _ => Ok(()),
    }
}

/// Returns a `DROP` that leaves no topic behind which the name of its view would still find.
pub(in crate::session) fn dropping_rows(definer: Definer<'_>, drop: &DropRelation) -> Checked<DropRelation> {
    let Some(entry) = definer.dropped(drop)?.filter(|_| drop.is_view && !drop.deletes_topic) else {
        return Ok(drop.clone());
    };
    let deletes_topic = own_topic(entry).is_some();
    if !deletes_topic && entry.relation.iter().any(|it| it.topic.eq_ignore_ascii_case(&it.name)) {
        let remedy = "Add DELETE TOPIC, or drop the view in the usual dialect to keep its topic.";
        return Err(drop.name.span.unsupported("dropping this view without its topic").with_sentence(remedy));
    }
    Ok(DropRelation { deletes_topic, ..drop.clone() })
}
