//! `ottla schemas`: the subjects of Ottla's or Confluent's schema registry.

use super::endpoints::{Endpoints, registry_settings};
use super::rest::{RestServer, cell, printable_lines, segment};
use super::schema_file::SchemaFile;
use crate::clients::registry::{Registry, URL};
use crate::failure::Failure;
use crate::output::{self, json};
use crate::survey::printable;
use ottla_net::http::{Method, StatusCode};
use ottla_schema::{Format, reasons_in_words};
use serde_json::{Value, json};
use std::io::IsTerminal;
use std::path::PathBuf;

/// The registry's codes for a subject and for a version that are deleted already, but not permanently.
const SOFT_DELETED: [u64; 2] = [40404, 40406];
const LEVELS: [&str; 7] =
    ["BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"];

/// List, show, register, check and delete the schemas of a registry, and set their compatibility.
#[derive(clap::Args, Debug)]
#[command(mut_args(|option| option.global(true)))]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// List the subjects, or the versions of one.
    List {
        /// The subject whose versions are listed.
        subject: Option<String>,
    },
    /// Print a schema.
    Show {
        /// Its subject, such as orders-value.
        #[arg(required_unless_present = "id")]
        subject: Option<String>,
        /// Its version; the latest without it.
        #[arg(value_name = "VERSION")]
        number: Option<u32>,
        /// The id that records carry, instead of a subject.
        #[arg(long, conflicts_with = "subject")]
        id: Option<u32>,
    },
    /// Add a file to a subject as a new version, unless the subject has that schema.
    Register(Proposal),
    /// Say whether a subject would take a file. It ends with 1 if not.
    Check(Proposal),
    /// Print or set the rule by which new versions are checked.
    Compatibility {
        /// The subject; without it, the registry's rule for subjects that have none.
        subject: Option<String>,
        /// Set this rule.
        #[arg(long, value_name = "LEVEL", value_parser = LEVELS, ignore_case = true)]
        set: Option<String>,
        /// Remove the subject's own rule, so that the registry's holds.
        #[arg(long, requires = "subject", conflicts_with = "set")]
        inherit: bool,
    },
    /// Delete a subject or one version. Records with such a schema can still be read.
    Delete {
        /// The subject.
        subject: String,
        /// The version; all without it.
        #[arg(value_name = "VERSION")]
        number: Option<u32>,
        /// Delete it for good, after which records with such a schema cannot be read.
        #[arg(long)]
        permanent: bool,
    },
}

#[derive(clap::Args, Debug)]
struct Proposal {
    /// The subject, such as orders-value.
    subject: String,
    /// A .avsc, .proto or .json file, or the body of a request such as {"schema": "…"}.
    file: PathBuf,
    /// The language, if the name of the file does not show it.
    #[arg(long = "type", value_name = "TYPE", value_parser = ["avro", "protobuf", "json"], ignore_case = true)]
    language: Option<String>,
    /// A registered schema that it imports under that name; may be repeated.
    #[arg(long, value_name = "NAME=SUBJECT:VERSION", value_parser = reference)]
    reference: Vec<Value>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let unknown =
        || Failure::new(format!("no schema registry is known; name it with --registry, or as {URL} in the profile"));
    let registry = Registry::new(&registry_settings(&arguments.endpoints.settings()?).ok_or_else(unknown)?)?;
    let (nodes, runtime) = (registry.client.nodes(), &registry.runtime);
    let server = RestServer { title: "the schema registry", option: "--registry", nodes, runtime };
    match &arguments.command {
        Command::List { subject: None } => list_subjects(&server),
        Command::List { subject: Some(subject) } => list_versions(&server, subject),
        Command::Show { id: Some(id), .. } => show(&server, &format!("/schemas/ids/{id}"), Some(*id)),
        Command::Show { subject, number, .. } => {
            let version = number.map_or("latest".to_owned(), |number| number.to_string());
            show(&server, &format!("{}/versions/{version}", path(subject.as_deref().unwrap_or_default())?), None)
        }
        Command::Register(proposal) => register(&server, proposal),
        Command::Check(proposal) => check(&server, proposal),
        Command::Compatibility { subject, set, inherit } => {
            let target = subject
                .as_deref()
                .map_or(Ok("/config".to_owned()), |it| segment(it).map(|it| format!("/config/{it}")))?;
            if let Some(level) = set {
                server.call(Method::PUT, &target, Some(&json!({ "compatibility": level.to_ascii_uppercase() })))?;
            } else if *inherit && own_level(&server, &target)?.is_some() {
                server.call(Method::DELETE, &target, None)?;
            } else if let Some(subject) = subject {
                require_subject(&server, subject, &target)?;
            }
            show_compatibility(&server, subject.as_deref(), &target)
        }
        Command::Delete { subject, number, permanent } => delete(&server, subject, *number, *permanent),
    }
}

fn path(subject: &str) -> Result<String, Failure> {
    Ok(format!("/subjects/{}", segment(subject)?))
}

fn list(server: &RestServer<'_>, target: &str) -> Result<Vec<Value>, Failure> {
    match server.call(Method::GET, target, None)? {
        Value::Array(items) => Ok(items),
        _ => Err(server.unexpected()),
    }
}

fn list_subjects(server: &RestServer<'_>) -> Result<(), Failure> {
    for subject in list(server, "/subjects")? {
        output::line(cell(&subject));
        json::item(|| json!({ "subject": subject }));
    }
    Ok(())
}

fn list_versions(server: &RestServer<'_>, subject: &str) -> Result<(), Failure> {
    let versions = format!("{}/versions", path(subject)?);
    let mut rows = Vec::new();
    let numbers = list(server, &versions)?;
    let targets = Vec::from_iter(numbers.iter().map(|number| format!("{versions}/{number}")));
    for (number, found) in numbers.into_iter().zip(server.get_each(&targets)) {
        let found = found?;
        rows.push([&number, &found["id"], &language(&found)].map(cell));
        json::item(|| json!({ "subject": subject, "version": number, "id": found["id"], "type": language(&found) }));
    }
    output::table(&["VERSION", "ID", "TYPE"], &rows);
    Ok(())
}

fn language(found: &Value) -> Value {
    found["schemaType"].as_str().unwrap_or(Format::Avro.name()).into()
}

/// The text goes to a file as it is stored, so that another registry can take it.
fn show(server: &RestServer<'_>, target: &str, id: Option<u32>) -> Result<(), Failure> {
    let found = server.call(Method::GET, target, None)?;
    let text = found["schema"].as_str().ok_or_else(|| server.unexpected())?.trim_end();
    let references = found["references"].as_array().cloned().unwrap_or_default();
    output::line(if std::io::stdout().is_terminal() { printable_lines(text) } else { text.to_owned() });
    for reference in references.iter().filter(|_| !json::is_wanted()) {
        let [name, subject, version] = ["name", "subject", "version"].map(|member| cell(&reference[member]));
        output::note(format_args!("It needs --reference {name}={subject}:{version}"));
    }
    json::whole(|| {
        json!({
            "subject": found["subject"],
            "version": found["version"],
            "id": id.map_or_else(|| found["id"].clone(), Value::from),
            "type": language(&found),
            "schema": found["schema"],
            "references": references,
        })
    });
    Ok(())
}

fn register(server: &RestServer<'_>, proposal: &Proposal) -> Result<(), Failure> {
    let target = format!("{}/versions", path(&proposal.subject)?);
    let id = server.call(Method::POST, &target, Some(&proposal.body()?))?["id"].as_i64();
    let id = id.ok_or_else(|| server.unexpected())?;
    output::line(format_args!("{} has the schema of {}, with the id {id}.", proposal.subject, proposal.file.display()));
    Ok(())
}

fn check(server: &RestServer<'_>, proposal: &Proposal) -> Result<(), Failure> {
    let (versions, body) = (format!("/compatibility{}/versions", path(&proposal.subject)?), proposal.body()?);
    let mut reply = server.send(Method::POST, &format!("{versions}?verbose=true"), Some(&body))?;
    // Karapace and old releases of Confluent's registry compare only with a version that is named.
    if matches!(reply.status, StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED) {
        reply = server.send(Method::POST, &format!("{versions}/latest?verbose=true"), Some(&body))?;
    }
    let found = server.accepted(reply)?;
    let is_compatible = found["is_compatible"].as_bool().ok_or_else(|| server.unexpected())?;
    let reasons = found["messages"].as_array().cloned().unwrap_or_default();
    json::whole(|| json!({ "subject": proposal.subject, "compatible": is_compatible, "reasons": reasons }));
    let not = if is_compatible { "" } else { "not " };
    output::line(format_args!("{} is {not}compatible with {}.", proposal.file.display(), proposal.subject));
    for reason in reasons_in_words(reasons.iter().filter_map(Value::as_str)) {
        output::line(format_args!("  {}", printable(&reason)));
    }
    if is_compatible { Ok(()) } else { Err(Failure::silent()) }
}

/// Returns None for a subject without a rule of its own.
fn own_level(server: &RestServer<'_>, target: &str) -> Result<Option<String>, Failure> {
    let reply = server.send(Method::GET, target, None)?;
    if reply.status == StatusCode::NOT_FOUND {
        return Ok(None);
    }
    Ok(server.accepted(reply)?["compatibilityLevel"].as_str().map(printable))
}

/// A registry returns its default for any name. A subject exists if it has a version or a rule of its own.
fn require_subject(server: &RestServer<'_>, subject: &str, target: &str) -> Result<(), Failure> {
    let versions = server.send(Method::GET, &format!("{}/versions", path(subject)?), None)?;
    if versions.status == StatusCode::NOT_FOUND && own_level(server, target)?.is_none() {
        return Err(Failure::new(format!(
            "the subject {subject} does not exist; ottla schemas list shows all subjects"
        )));
    }
    Ok(())
}

fn show_compatibility(server: &RestServer<'_>, subject: Option<&str>, target: &str) -> Result<(), Failure> {
    let own = own_level(server, target)?;
    let is_inherited = own.is_none();
    let level = match own {
        Some(level) => level,
        // A registry with contexts has a default for each of them.
        None => own_level(server, &format!("{target}?defaultToGlobal=true"))?
            .map_or_else(|| own_level(server, "/config"), |level| Ok(Some(level)))?
            .ok_or_else(|| server.unexpected())?,
    };
    json::whole(|| json!({ "subject": subject, "compatibility": level, "inherited": is_inherited }));
    let origin = if is_inherited { ", which is the registry's default" } else { "" };
    output::line(format_args!("The compatibility of {} is {level}{origin}.", subject.unwrap_or("the registry")));
    Ok(())
}

/// A registry deletes permanently only what is deleted already.
fn delete(server: &RestServer<'_>, subject: &str, number: Option<u32>, is_permanent: bool) -> Result<(), Failure> {
    let target = path(subject)? + &number.map_or(String::new(), |number| format!("/versions/{number}"));
    let reply = server.send(Method::DELETE, &target, None)?;
    if !(is_permanent && reply.body["error_code"].as_u64().is_some_and(|code| SOFT_DELETED.contains(&code))) {
        server.accepted(reply)?;
    }
    if is_permanent {
        server.call(Method::DELETE, &format!("{target}?permanent=true"), None)?;
    }
    let what = number.map_or("the subject".to_owned(), |number| format!("version {number} of"));
    output::line(format_args!("Deleted {what} {subject}{}.", if is_permanent { " permanently" } else { "" }));
    Ok(())
}

impl Proposal {
    fn body(&self) -> Result<Value, Failure> {
        let named = self.language.as_ref().and_then(|name| Format::named(&name.to_ascii_uppercase()));
        let SchemaFile { format, text, extras } = SchemaFile::read(&self.file, named)?;
        let mut body = Value::Object(extras);
        body["schema"] = text.into();
        body["schemaType"] = format.name().into();
        if !self.reference.is_empty() {
            body["references"] = self.reference.clone().into();
        }
        Ok(body)
    }
}

fn reference(text: &str) -> Result<Value, &'static str> {
    let read = || {
        let (name, rest) = text.split_once('=')?;
        let (subject, version) = rest.rsplit_once(':')?;
        Some(json!({ "name": name, "subject": subject, "version": version.parse::<u32>().ok()? }))
    };
    read().ok_or("write the name, the subject and the version, as in money.proto=money:1")
}
