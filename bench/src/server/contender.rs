//! The servers of a comparison, among which several binaries of Ottla can be.

use std::path::PathBuf;

use super::Kind;
use crate::failure::{Result, said};

/// A server with its name in the report.
#[derive(Clone, Debug)]
pub(crate) struct Contender {
    pub(crate) kind: Kind,
    pub(crate) label: String,
    /// The program of Ottla, if it is not the usual one.
    pub(crate) binary: Option<PathBuf>,
}

impl Contender {
    /// Returns the server that `kind` names without further options.
    pub(crate) fn usual(kind: Kind) -> Contender {
        Contender { kind, label: kind.name().to_owned(), binary: None }
    }
}

/// The option that names binaries of Ottla.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Binaries {
    /// A binary of Ottla and its name in the report. Repeat the option to compare binaries.
    #[arg(long, value_name = "LABEL=PATH", value_parser = labelled)]
    ottla: Vec<Contender>,
}

impl Binaries {
    /// Returns the servers of these kinds. A kind of Ottla stands for each of the binaries.
    pub(crate) fn contenders(&self, kinds: &[Kind]) -> Result<Vec<Contender>> {
        let mut all = Vec::new();
        for &kind in kinds {
            if !kind.is_ottla() || self.ottla.is_empty() {
                all.push(Contender::usual(kind));
                continue;
            }
            for named in &self.ottla {
                let label = kind.name().replace(Kind::Ottla.name(), &named.label);
                all.push(Contender { kind, label, binary: named.binary.clone() });
            }
        }
        for (at, contender) in all.iter().enumerate() {
            if all[..at].iter().any(|earlier| earlier.label == contender.label) {
                return Err(said(format_args!("two servers have the label {}; give each its own", contender.label)));
            }
        }
        Ok(all)
    }
}

fn labelled(text: &str) -> std::result::Result<Contender, String> {
    let (label, path) = text.split_once('=').ok_or("write LABEL=PATH, such as before=target/release/ottla")?;
    if label.is_empty() || [Kind::Kafka.name(), Kind::Floor.name()].contains(&label) {
        return Err(format!("\"{label}\" cannot be the label of a binary"));
    }
    // A server runs in a folder of its own, where a relative path would be wrong.
    let binary = std::fs::canonicalize(path).map_err(|error| format!("{path}: {error}"))?;
    Ok(Contender { kind: Kind::Ottla, label: label.to_owned(), binary: Some(binary) })
}

#[cfg(test)]
mod tests {
    use super::{Binaries, Kind, labelled};

    #[test]
    fn each_kind_of_ottla_stands_for_every_binary() {
        let binaries = Binaries { ottla: vec![labelled("old=/").unwrap(), labelled("new=/").unwrap()] };
        let all = binaries.contenders(&[Kind::Ottla, Kind::OttlaDurable, Kind::Kafka]).unwrap();
        let labels: Vec<&str> = all.iter().map(|contender| contender.label.as_str()).collect();
        assert_eq!(labels, ["old", "new", "old-durable", "new-durable", "kafka"]);
    }

    #[test]
    fn binary_needs_a_label_of_its_own() {
        for text in ["/", "=/", "floor=/"] {
            assert!(labelled(text).is_err(), "{text}");
        }
        assert!(Binaries { ottla: vec![labelled("old=/").unwrap(); 2] }.contenders(&[Kind::Ottla]).is_err());
    }
}
