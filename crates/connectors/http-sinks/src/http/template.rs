//! Texts in which `${topic}`, `${key}` and `${field.inner}` stand for parts of a record.

use crate::client::{Server, Url};
use ottla_connector::data::BadRecord;
use ottla_connector::{Data, Done, Record};
use ottla_net::http::escape;

/// Servers refuse much shorter ones, and the HTTP library those of 64 KiB.
const TARGET_BYTES_MAX: usize = 32 << 10;

#[derive(Default)]
pub(super) struct Template(Vec<Piece>);

enum Piece {
    Text(String),
    /// The name between the braces.
    Placeholder(String),
}

impl Template {
    pub(super) fn parse(mut text: &str) -> Template {
        let mut pieces = Vec::new();
        while let Some((before, rest)) = text.split_once("${")
            && let Some((name, after)) = rest.split_once('}')
        {
            pieces.extend([Piece::Text(before.to_owned()), Piece::Placeholder(name.to_owned())]);
            text = after;
        }
        pieces.push(Piece::Text(text.to_owned()));
        Template(pieces)
    }

    /// Splits a URL into its server, which has no placeholder, and its path with the query.
    pub(super) fn of_url(setting: &str, url: &str) -> Done<(Server, Template)> {
        let Url { server, target } = Url::split(setting, url)?;
        let template = Template::parse(&target);
        Url::check_target(setting, &template.literal())?;
        Ok((server, template))
    }

    /// Returns the text without its placeholders.
    pub(super) fn literal(&self) -> String {
        self.0.iter().filter_map(|piece| if let Piece::Text(text) = piece { Some(&**text) } else { None }).collect()
    }

    /// Returns whether two records of one topic can give different texts.
    pub(super) fn varies(&self) -> bool {
        self.0.iter().any(|piece| matches!(piece, Piece::Placeholder(name) if name != "topic"))
    }

    pub(super) fn has_key(&self) -> bool {
        self.0.iter().any(|piece| matches!(piece, Piece::Placeholder(name) if name == "key"))
    }

    /// Returns the text, with `null` for what the record lacks.
    pub(super) fn text(&self, record: &Record) -> String {
        let text = |piece: &Piece| match piece {
            Piece::Text(text) => text.clone(),
            Piece::Placeholder(name) => part(name, record).unwrap_or_else(|| "null".to_owned()),
        };
        self.0.iter().map(text).collect()
    }

    /// Returns path and query. A record's text stays within its segment or parameter, and never names a parent.
    pub(super) fn target(&self, record: &Record) -> Result<String, BadRecord> {
        let mut target = String::new();
        for piece in &self.0 {
            match piece {
                Piece::Text(text) => target.push_str(text),
                Piece::Placeholder(name) => {
                    let is_in_query = target.contains('?');
                    let part = part(name, record).filter(|part| is_in_query || !matches!(&**part, "" | "." | ".."));
                    let why = || BadRecord(format!("its ${{{name}}} for the URL is missing, empty or only dots"));
                    target.push_str(&escape(&part.ok_or_else(why)?));
                }
            }
        }
        if target.len() > TARGET_BYTES_MAX {
            return Err(BadRecord(format!(
                "its URL has {} bytes, but at most {TARGET_BYTES_MAX} are allowed",
                target.len()
            )));
        }
        Ok(target)
    }
}

fn part(name: &str, record: &Record) -> Option<String> {
    let data: Data = match name {
        "topic" => return Some(record.topic.to_string()),
        "key" => record.key.clone(),
        _ => record.value.field(name).or_else(|| {
            let (first, rest) = name.split_once('.')?;
            rest.split('.').try_fold(record.value.field(first)?, |data, name| data.field(name))
        })?,
    };
    (!data.is_null()).then(|| data.to_string())
}
