//! The tab Settings of topics, brokers and groups: all values with their sources, and a form for each.

use crate::pages::heads::{BrokerHead, GroupHead, TopicHead};
use crate::pages::sections::action::{Command, Question, lacks};
use crate::pages::sections::{obstacles, own_topics};
use crate::parts::PageAddress;
use crate::parts::amount::in_unit_of;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::{bytes, span_ms};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::{visible, without_tags};
use crate::visit::{Answer, Outcome, PageContext, Problem, Rights};
use maud::{Html, html};
use ottla_client::admin::{ConfigKind, Configs, DocumentedSetting, Operation, Setting, SettingSource};
use ottla_host::secrets::HIDDEN;
use ottla_metadata::settings::dynamic::FIXED;

/// Settings that are set come first.
const SORT: &str = "source";
/// The value of the field `scope` for all brokers.
const ALL: &str = "all";
/// A topic's settings whose change can delete its records.
const DESTRUCTIVE: [&str; 4] = ["cleanup.policy", "retention.bytes", "retention.ms", "unclean.leader.election.enable"];
/// The same for a broker.
const DESTRUCTIVE_OF_BROKER: [&str; 3] = ["log.cleanup.policy", "log.retention.bytes", "log.retention.ms"];

/// What has the settings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Owner {
    Topic,
    Broker,
    Group,
}

pub(crate) struct Data {
    pub(crate) owner: Owner,
    pub(crate) name: String,
    pub(crate) may_alter: bool,
    /// Why no setting can change now.
    pub(crate) obstacle: Option<String>,
    /// Without the values of secrets.
    pub(crate) settings: Vec<DocumentedSetting>,
}

impl Owner {
    fn configs(self, name: &str) -> Configs {
        let kind = match self {
            Owner::Topic => ConfigKind::Topic,
            Owner::Broker => ConfigKind::Broker,
            Owner::Group => ConfigKind::Group,
        };
        Configs::of(kind, name)
    }

    /// An empty name stands for all brokers.
    fn command(self, name: &str) -> Command {
        let kind = match self {
            Owner::Topic => "topics",
            Owner::Broker => "brokers",
            Owner::Group => "groups",
        };
        let command = Command::new("configs", &["--alter", "--entity-type", kind]);
        if name.is_empty() { command.flag("--entity-default") } else { command.option("--entity-name", name) }
    }
}

impl Row for &DocumentedSetting {
    fn name(&self) -> &str {
        &self.setting.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            SORT if is_stored(self.setting.source) => Key::Number(0),
            SORT => Key::Number(1 + i64::from(self.setting.source == SettingSource::Default)),
            _ => Key::Text(self.name()),
        }
    }
}

pub(crate) async fn show(cx: &PageContext, owner: Owner) -> Outcome {
    let (place, name) = (&cx.place, cx.name());
    if owner == Owner::Broker {
        // A request to a broker that is not in the cluster would wait for it.
        BrokerHead::load(cx, name).await?;
    }
    let settings = describe(cx, owner).await?;
    let of_state = guard_state(cx, owner, cx.query("name")).err().map(|problem| problem.text);
    let obstacle = obstacles::of_metadata(&*cx.view().await?).or(of_state);
    let body = |rights: Rights| {
        render(
            place,
            &Data {
                owner,
                name: name.to_owned(),
                may_alter: rights.allows(Operation::AlterConfigs),
                obstacle,
                settings,
            },
        )
    };
    let page = match owner {
        Owner::Topic => {
            let head = TopicHead::load(cx, name).await?;
            head.page(place, body(head.rights)?)
        }
        Owner::Broker => {
            let head = BrokerHead::load(cx, name).await?;
            head.page(place, body(head.rights)?)
        }
        Owner::Group => {
            let head = GroupHead::load(cx, name).await?;
            head.page(place, body(head.rights)?)
        }
    };
    Ok(page.still().into())
}

async fn describe(cx: &PageContext, owner: Owner) -> Result<Vec<DocumentedSetting>, Problem> {
    let mut settings = cx.admin().await?.describe(owner.configs(cx.name()).documented()).await?;
    // Brokers leave secrets out. The console does not rely on that.
    for setting in settings.iter_mut().map(|found| &mut found.setting).filter(|setting| setting.is_sensitive) {
        setting.value = None;
        setting.synonyms.iter_mut().for_each(|(_, value, _)| *value = None);
    }
    Ok(settings)
}

fn find<'a>(settings: &'a [DocumentedSetting], name: &str) -> Result<&'a DocumentedSetting, Problem> {
    let found = settings.iter().find(|found| found.setting.name == name);
    found.ok_or_else(|| Problem::missing(format!("There is no setting {name} here.")))
}

/// Returns the list, or the one setting that the parameter `name` chooses.
pub(crate) fn render(place: &PageAddress, data: &Data) -> Result<Html, Problem> {
    match place.query.get("name") {
        Some(name) => Ok(render_one(place, data, find(&data.settings, name)?)),
        None => Ok(render_list(place, data)),
    }
}

fn render_list(place: &PageAddress, data: &Data) -> Html {
    let cut = table::cut(place, data.settings.iter().collect(), SORT);
    let columns = [
        Column::text("Setting").sorted("name"),
        Column::text("Value"),
        Column::text("Set by").sorted(SORT),
        Column::text("Default").wide(),
        Column::text("Takes effect").wide(),
        Column::text("Description").wide(),
    ];
    let rows = html! {
        @for DocumentedSetting { setting, doc, .. } in &cut.rows {
            tr {
                td.name { a.link href=(place.with(&[("name", &setting.name)])) { (visible(&setting.name)) } }
                td.value { (value(setting, setting.value.as_deref(), setting.source)) }
                td.quiet[setting.source == SettingSource::Default] { (source(setting.source)) }
                td.wide.quiet.value { @if setting.source != SettingSource::Default { (default(setting)) } }
                td.wide.quiet { (takes_effect(setting)) }
                td.wide.quiet.meaning { (visible(&without_tags(doc))) }
            }
        }
    };
    html! { (table::bar(place, &cut.range, "Find a setting", html! {})) (table::table(place, &columns, SORT, rows)) }
}

fn takes_effect(setting: &Setting) -> &'static str {
    if setting.is_read_only {
        "after a restart"
    } else if FIXED.contains(&setting.name.as_str()) {
        "after a restart; immediately only on Apache Kafka"
    } else {
        "immediately"
    }
}

fn render_one(place: &PageAddress, data: &Data, DocumentedSetting { setting, doc, .. }: &DocumentedSetting) -> Html {
    let consequence = html! {
        p { (visible(&without_tags(doc))) }
        dl.facts {
            dt { "Value" } dd { (value(setting, setting.value.as_deref(), setting.source)) }
            dt { "Set by" } dd { (source(setting.source)) }
            @for (name, other, from) in setting.synonyms.iter().skip(1).filter(|row| row.2 != SettingSource::Default) {
                dt { "Overrides" }
                dd { (visible(name)) " = " (visible(other.as_deref().unwrap_or(HIDDEN))) ", set by " (source(*from)) }
            }
            dt { "Default" } dd { (default(setting)) }
            dt { "Takes effect" }
            dd { (takes_effect(setting)) }
        }
    };
    let right = if data.owner == Owner::Broker { "AlterConfigs on the cluster" } else { "AlterConfigs" };
    let form = match setting.is_read_only {
        true => html! { p.empty { "Change it in the broker's properties file, and restart the broker." } },
        false => obstacles::unless(data.obstacle.as_deref(), forms(place, data, setting)),
    };
    Question { title: &setting.name, consequence, lacks: lacks(data.may_alter, right), form, command: "" }.render(place)
}

fn forms(place: &PageAddress, data: &Data, setting: &Setting) -> Html {
    let field = Field::new("value", "New value").value(setting.value.as_deref().unwrap_or_default());
    let shared = html! {
        (form::hidden("name", &setting.name))
        @if is_destructive(&setting.name) {
            p.warn { "A change of this setting can delete records." }
            (form::confirm(&data.name))
        }
    };
    let field = match unit(&setting.name) {
        Some("ms") => field.hint("Milliseconds, or a time such as 3 d or 2 h 30 min."),
        Some("bytes") => field.hint("Bytes, or a size such as 500 MB or 1 GiB."),
        Some(_) | None => field,
    };
    let change = html! {
        @if setting.is_sensitive { (field.password()) } @else { (field.text()) }
        @if data.owner == Owner::Broker {
            (Field::new("scope", "For").select(&[("", "this broker"), (ALL, "all brokers without a value of their own")]))
        }
        (shared)
    };
    let scope = if setting.source == SettingSource::AllBrokers { ALL } else { "" };
    // A topic or a group can only take back its own value.
    let may_reset = is_stored(setting.source)
        && (data.owner == Owner::Broker || matches!(setting.source, SettingSource::Topic | SettingSource::Group));
    html! {
        (form::post(place.here(), change, Submit::Go("Change")))
        @if may_reset {
            h2 { "Reset" }
            p { "The value set by " (source(setting.source)) " is removed. "
                @if let Some((name, Some(next), from)) = setting.synonyms.get(1) {
                    "Then " (visible(name)) " = " (visible(next)) " applies, set by " (source(*from)) "."
                } }
            @let fields = html! { (form::hidden("scope", scope)) (shared) };
            (form::post(format!("{}/reset", place.here()), fields, Submit::Go("Reset")))
        }
    }
}

pub(crate) async fn change(cx: &PageContext, owner: Owner) -> Outcome {
    let (name, whose) = (cx.field("name"), whose(cx, owner)?);
    let value = &*in_unit_of(name, cx.field("value").trim());
    let is_secret = find(&describe(cx, owner).await?, name)?.setting.is_sensitive;
    let shown = if is_secret { HIDDEN } else { value };
    cx.audit(format_args!("{name}={shown}{}", if whose.is_empty() { " for all brokers" } else { "" }));
    if let Err(error) = cx.admin().await?.alter(owner.configs(whose).set(name, value)).await {
        let mut problem = Problem::from(error);
        if is_secret && !value.is_empty() {
            problem.text = problem.text.replace(value, HIDDEN);
        }
        return Err(problem);
    }
    let command = adding(owner.command(whose), name, if is_secret { "SECRET" } else { value });
    Ok(Answer::done(cx.place.here(), format!("{name} is set to {shown}."), command.text(cx)))
}

pub(crate) async fn reset(cx: &PageContext, owner: Owner) -> Outcome {
    let (name, whose) = (cx.field("name"), whose(cx, owner)?);
    cx.audit(format_args!("{name}{}", if whose.is_empty() { " for all brokers" } else { "" }));
    cx.admin().await?.alter(owner.configs(whose).unset(name)).await?;
    let command = owner.command(whose).option("--delete-config", name).text(cx);
    Ok(Answer::done(cx.place.here().trim_end_matches("/reset").to_owned(), format!("{name} is reset."), command))
}

/// Returns the name of the owner of a change; nothing for all brokers. Checks the confirmation of a dangerous one.
fn whose(cx: &PageContext, owner: Owner) -> Result<&str, Problem> {
    guard_state(cx, owner, cx.field("name"))?;
    if is_destructive(cx.field("name")) {
        cx.confirmed(cx.name())?;
    }
    Ok(if owner == Owner::Broker && cx.field("scope") == ALL { "" } else { cx.name() })
}

/// Refuses the settings that delete the state of a server. The brokers themselves judge those of the audit topic.
fn guard_state(cx: &PageContext, owner: Owner, setting: &str) -> Result<(), Problem> {
    let is_guarded = owner == Owner::Topic && is_destructive(setting) && cx.name() != ottla_web::audit::TOPIC;
    if is_guarded { own_topics::guard(cx, cx.name()) } else { Ok(()) }
}

fn is_destructive(name: &str) -> bool {
    DESTRUCTIVE.contains(&name) || DESTRUCTIVE_OF_BROKER.contains(&name)
}

/// In `--add-config`, brackets hold commas and equal signs. A value with brackets of its own needs a file.
fn adding(command: Command, name: &str, value: &str) -> Command {
    if value.contains(['[', ']']) {
        command.file("--add-config-file", format!("{name}={}", value.replace('\\', "\\\\")))
    } else if value.contains([',', '=']) {
        command.option("--add-config", &format!("{name}=[{value}]"))
    } else {
        command.option("--add-config", &format!("{name}={value}"))
    }
}

/// Whether the cluster stores the value, so that a request can remove it.
fn is_stored(source: SettingSource) -> bool {
    matches!(source, SettingSource::Topic | SettingSource::Group | SettingSource::Broker | SettingSource::AllBrokers)
}

fn source(source: SettingSource) -> &'static str {
    match source {
        SettingSource::Topic => "this topic",
        SettingSource::Group => "this group",
        SettingSource::Broker | SettingSource::BrokerLogger => "the broker",
        SettingSource::AllBrokers => "all brokers",
        SettingSource::File => "the broker's file",
        SettingSource::Default => "default",
        SettingSource::ClientMetrics | SettingSource::Unknown => "another source",
    }
}

fn default(setting: &Setting) -> Html {
    if setting.source == SettingSource::Default {
        return value(setting, setting.value.as_deref(), SettingSource::Default);
    }
    match setting.synonyms.iter().find(|(_, _, source)| *source == SettingSource::Default) {
        Some((name, Some(other), _)) if unit(name) != unit(&setting.name) => visible(&format!("{name} = {other}")),
        Some((_, other, _)) => value(setting, other.as_deref(), SettingSource::Default),
        None => html! {},
    }
}

/// Returns the last word of a name if that is a unit.
fn unit(name: &str) -> Option<&str> {
    name.rsplit('.').next().filter(|unit| ["ms", "bytes", "seconds", "minutes", "hours"].contains(unit))
}

/// Returns a value, and beside a large number what it amounts to.
fn value(setting: &Setting, text: Option<&str>, source: SettingSource) -> Html {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return html! { i { @if setting.is_sensitive && source != SettingSource::Default { "secret" } @else { "none" } } };
    };
    let number = text.parse::<i64>().ok().filter(|number| *number >= 1000);
    html! {
        (visible(text))
        @match (number, unit(&setting.name)) {
            (Some(i64::MAX), _) => i { " (no limit)" },
            (Some(ms), Some("ms")) => i { " (" (span_ms(ms)) ")" },
            (Some(size), Some("bytes")) => i { " (" (bytes(size)) ")" },
            _ => {},
        }
    }
}
