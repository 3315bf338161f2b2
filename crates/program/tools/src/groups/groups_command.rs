//! `ottla groups`: lists groups of every type, as `kafka-groups` does.

use crate::connection::{Bootstrap, Trouble};
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::GroupListing;
use ottla_client::{Groups, Wait};

/// The least width of a column.
const WIDTH: usize = 20;
/// The types of groups in Kafka's spelling.
const TYPES: [&str; 4] = ["Classic", "Consumer", "Share", "Streams"];

/// List groups of every type.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// List the groups.
    #[arg(long)]
    list: bool,
    /// Only groups of a type: classic, consumer, share, streams.
    #[arg(long)]
    group_type: Option<String>,
    /// Only groups whose members speak this protocol type.
    #[arg(long)]
    protocol: Option<String>,
    /// Only consumer groups: of the type consumer, and classic ones of the protocol consumer or of none.
    #[arg(long)]
    consumer: bool,
    /// Only share groups.
    #[arg(long)]
    share: bool,
    /// Only streams groups.
    #[arg(long)]
    streams: bool,
}

/// Prints the table of groups.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    check(arguments)?;
    let properties = arguments.bootstrap.properties()?;
    let listed = arguments
        .bootstrap
        .admin_with(&properties)
        .map_err(|failure| failure.to_string())
        .and_then(|admin| admin.list(Groups::all()).wait().map_err(|error| Trouble::from(error).text()));
    match listed {
        Ok(listed) => {
            print_table(listed.into_iter().filter(|listing| shown(arguments, listing)).collect());
            Ok(())
        }
        Err(text) => {
            output::problem(format_args!("Error while executing groups command : {text}"));
            Err(Failure::silent())
        }
    }
}

fn check(arguments: &Arguments) -> Result<(), Failure> {
    if !arguments.list {
        return Err(Failure::new("Command must include exactly one action: --list."));
    }
    if arguments.group_type.as_ref().is_some_and(|kind| !TYPES.iter().any(|known| known.eq_ignore_ascii_case(kind))) {
        return Err(Failure::new("--group-type must be a valid group type."));
    }
    let given = [
        ("consumer", arguments.consumer),
        ("share", arguments.share),
        ("streams", arguments.streams),
        ("group-type", arguments.group_type.is_some()),
        ("protocol", arguments.protocol.is_some()),
    ];
    for (option, _) in given[..3].iter().filter(|(_, given)| *given) {
        if let Some((other, _)) = given.iter().find(|(other, given)| *given && other != option) {
            return Err(Failure::new(format!("Option \"[{option}]\" can't be used with option \"[{other}]\"")));
        }
    }
    Ok(())
}

fn shown(arguments: &Arguments, listing: &GroupListing) -> bool {
    let is = |kind: &str| listing.kind.eq_ignore_ascii_case(kind);
    if arguments.consumer {
        return listing.protocol == "consumer" || listing.protocol.is_empty() || is("consumer");
    }
    if arguments.share || arguments.streams {
        return is(if arguments.share { "share" } else { "streams" });
    }
    arguments.group_type.as_ref().is_none_or(|kind| is(kind))
        && arguments.protocol.as_ref().is_none_or(|protocol| listing.protocol == *protocol)
}

fn print_table(listed: Vec<GroupListing>) {
    listed.iter().for_each(super::listing::report);
    let kind =
        |kind: &str| TYPES.iter().find(|known| known.eq_ignore_ascii_case(kind)).map_or(kind, |known| known).to_owned();
    let rows: Vec<[String; 3]> =
        listed.into_iter().map(|listing| [listing.name, kind(&listing.kind), listing.protocol]).collect();
    let width = rows.iter().flatten().map(|cell| cell.chars().count()).max().unwrap_or(0).max(WIDTH);
    output::line(format_args!("{:width$} {:width$} {:width$}", "GROUP", "TYPE", "PROTOCOL"));
    for [group, kind, protocol] in rows {
        output::line(format_args!("{group:width$} {kind:width$} {protocol:width$} "));
    }
}
