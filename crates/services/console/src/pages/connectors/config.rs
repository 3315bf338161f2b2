//! The form of a connector's config. The worker's validation decides which fields it has.
//!
//! No page holds a secret. A secret field that is left empty keeps the stored value.

use super::page::link;
use super::purposes::purpose;
use crate::pages::sections::guard;
use crate::pages::topics::change::pairs;
use crate::parts::PageAddress;
use crate::parts::form::{self, Field};
use crate::parts::table::{self, Column};
use crate::parts::text::{plain, visible, without_tags};
use crate::services::connect::{CLASS, Checked, JAVA, Plugin, RUNTIME, Side, Workers};
use crate::services::{Call, ServiceError};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_health::jobs::{misspelling, placeholder};
use ottla_host::secrets::{Config, Secrets};
use ottla_host::text::unix_lines;
use ottla_net::http::{Method, StatusCode};
use serde_json::json;

const NAME: &str = "name";
/// Begins the name of the field of a setting.
const FIELD: &str = "set.";
/// Stands for the name while a new connector has none, because Java's workers do not validate without one.
const UNNAMED: &str = "new-connector";
/// The groups that all connectors have. A connector's own come before them.
const SHARED: [&str; 7] =
    ["Common", "Transforms", "Predicates", "Error Handling", "Topic Creation", "Exactly Once Support", "offsets.topic"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// Nothing was sent yet, so an empty field is no error.
    Opened,
    Checked,
}

/// Nothing in it has a secret.
pub(super) struct Data {
    /// None for a new one.
    pub(super) connector: Option<String>,
    pub(super) class: String,
    pub(super) rows: Vec<Row>,
    pub(super) stage: Stage,
}

pub(super) struct Row {
    pub(super) setting: Checked,
    /// None if the config does not have the setting.
    pub(super) value: Option<Value>,
}

pub(super) enum Value {
    Text(String),
    StoredSecret,
    /// A secret that was typed into the last form, and is not sent back.
    TypedSecret,
}

/// A config with its secrets, and the one that it replaces.
struct Draft {
    connector: Option<String>,
    stored: Config,
    config: Config,
}

impl Draft {
    async fn open(workers: Workers<'_>, connector: Option<&str>, class: &str) -> Result<Draft, Problem> {
        let stored = match connector {
            Some(name) => workers.config(name).await?,
            None => Config::from([(CLASS.to_owned(), class.to_owned())]),
        };
        Ok(Draft { connector: connector.map(str::to_owned), config: stored.clone(), stored })
    }

    /// Applies the fields of a form. `field` lists the settings that it has shown, `secret` those without their values.
    fn fill(&mut self, cx: &PageContext) -> Result<(), Problem> {
        for name in cx.form.all("field") {
            // Browsers send each kind of line break as CR LF.
            let value = unix_lines(cx.field(&format!("{FIELD}{name}")));
            let is_kept = value.is_empty() && cx.form.all("secret").any(|secret| secret == name);
            if is_kept || self.stored.get(name).is_some_and(|stored| unix_lines(stored) == value) {
                continue;
            }
            match value.is_empty() {
                true => self.config.remove(name),
                false => self.config.insert(name.to_owned(), value),
            };
        }
        self.config.retain(|name, _| cx.form.all("remove").all(|removed| removed != name));
        self.config.extend(pairs(cx.field("further"))?.into_iter().map(|(name, value)| (name.into(), value.into())));
        self.config.extend(self.connector.clone().map(|name| (NAME.to_owned(), name)));
        Ok(())
    }

    async fn check(&self, workers: Workers<'_>, stage: Stage) -> Result<(Data, Secrets), Problem> {
        let mut named = self.config.clone();
        named.entry(NAME.to_owned()).or_insert_with(|| UNNAMED.to_owned());
        // A stored secret stays one if the form removes or replaces the plugin that declares it.
        let stored = workers.secrets(&self.stored).await?;
        let declared =
            workers.secrets(&self.config).await?.and(&self.config, self.stored.keys().filter(|name| stored.has(name)));
        let mut settings = workers.validate(&named).await.map_err(|error| hidden(error, &declared))?;
        let secrets = declared.and(&self.config, settings.iter().filter(|row| row.is_password).map(|row| &row.name));
        // A removed setting keeps its empty field, or the next form would bring it back.
        let removed = self.stored.keys().filter(|name| !self.config.contains_key(*name));
        let unknown = self.config.keys().chain(removed).filter(|name| settings.iter().all(|row| row.name != **name));
        let warning = |name: &String| {
            misspelling(name, settings.iter().map(|row| &*row.name)).filter(|_| self.config.contains_key(name))
        };
        let unknown = Vec::from_iter(unknown.map(|name| Checked {
            name: name.clone(),
            warning: warning(name),
            ..Checked::default()
        }));
        settings.extend(unknown);
        settings.retain(|row| {
            row.name != CLASS && (row.name != NAME || self.connector.is_none()) || !row.errors.is_empty()
        });
        let rows = settings.into_iter().map(|setting| self.row(setting, &secrets)).collect();
        let class = self.config.get(CLASS).cloned().unwrap_or_default();
        Ok((Data { connector: self.connector.clone(), class, rows, stage }, secrets))
    }

    fn row(&self, mut setting: Checked, secrets: &Secrets) -> Row {
        setting.errors.iter_mut().for_each(|error| *error = secrets.hide_in_text(error));
        let value = self.config.get(&setting.name).map(|value| match secrets.has(&setting.name) {
            false => Value::Text(value.clone()),
            true if self.stored.get(&setting.name) == Some(value) => Value::StoredSecret,
            true => Value::TypedSecret,
        });
        setting.errors.extend(self.config.get(&setting.name).and_then(|value| placeholder(&setting.name, value)));
        if setting.name == NAME && value.is_none() {
            setting.errors.push("A connector needs a name.".to_owned());
        }
        Row { setting, value }
    }

    /// A new connector is created by POST, which refuses to replace one of the same name.
    fn call(&self, config: &Config) -> Call {
        match &self.connector {
            Some(name) => Call::new(Method::PUT, "/connectors/*/config", &[name]).with(json!(config)),
            None => {
                Call::new(Method::POST, "/connectors", &[]).with(json!({ NAME: config.get(NAME), "config": config }))
            }
        }
    }
}

pub(super) fn hidden(error: ServiceError, secrets: &Secrets) -> Problem {
    let mut problem = Problem::from(error);
    problem.text = secrets.hide_in_text(&problem.text);
    problem
}

pub(super) async fn ask_new(cx: &PageContext) -> Outcome {
    let workers = writable(cx).await?;
    if cx.query("class").is_empty() {
        let mut plugins = workers.plugins().await?;
        // Only SQL can write the config of a query.
        plugins.retain(|plugin| plugin.class != ottla_sql::CONNECTOR_CLASS);
        return Ok(render_plugins(&cx.place, &plugins).into());
    }
    let mut draft = Draft::open(workers, None, cx.query("class")).await?;
    if cx.query("runtime") == JAVA {
        draft.config.insert(RUNTIME.to_owned(), JAVA.to_owned());
    }
    Ok(render(&cx.place, &draft.check(workers, Stage::Opened).await?.0).into())
}

pub(super) async fn ask_change(cx: &PageContext) -> Outcome {
    let workers = writable(cx).await?;
    let draft = Draft::open(workers, Some(cx.name()), "").await?;
    Ok(render(&cx.place, &draft.check(workers, Stage::Opened).await?.0).into())
}

/// A validation makes the worker connect to what the config names, so even the form is only for those who may change it.
async fn writable(cx: &PageContext) -> Result<Workers<'_>, Problem> {
    if !cx.place.may_change {
        return Err(Problem::forbidden("You cannot make changes in this console."));
    }
    guard::workers(cx).await?.writable()
}

pub(super) async fn create(cx: &PageContext) -> Outcome {
    save(cx, None).await
}

pub(super) async fn change(cx: &PageContext) -> Outcome {
    save(cx, Some(cx.name())).await
}

async fn save(cx: &PageContext, connector: Option<&str>) -> Outcome {
    let workers = writable(cx).await?;
    let mut draft = Draft::open(workers, connector, cx.field("class")).await?;
    draft.fill(cx)?;
    let (data, secrets) = draft.check(workers, Stage::Checked).await?;
    let name = draft.config.get(NAME).map_or("", |name| name.trim());
    let has_errors = data.rows.iter().any(|row| !row.setting.errors.is_empty());
    if has_errors || !cx.field("check").is_empty() {
        cx.audit(format_args!("{name}: only checked"));
        let status = if has_errors { StatusCode::BAD_REQUEST } else { StatusCode::OK };
        return Ok(render(&cx.place, &data).status(status).into());
    }
    cx.audit(name);
    workers.service.send(&cx.host, &draft.call(&draft.config)).await.map_err(|error| hidden(error, &secrets))?;
    let command = guard::curl(workers.service, &draft.call(&secrets.hide_in_config(&draft.config)));
    let warnings = data.rows.iter().filter_map(|row| row.setting.warning.as_deref());
    let sentences = warnings.fold(format!("The config of {name} is saved."), |text, warning| text + " " + warning);
    Ok(Answer::done(link(&cx.place, name), sentences, command))
}

pub(super) fn render_plugins(place: &PageAddress, plugins: &[Plugin]) -> Page {
    let rows = html! {
        @for plugin @ Plugin { class, version, .. } in plugins {
            tr {
                td.name {
                    a.link href=(place.with(&[("class", class), ("runtime", runtime(plugin, plugins))])) { (visible(simple_name(class))) }
                    @if let Some(remark) = remark(plugin, plugins) { " " small.quiet { (visible(&remark)) } }
                }
                td { (purpose(plugin)) }
                td.wide.quiet { (visible(class)) }
                td.wide.quiet { (visible(version)) }
            }
        }
    };
    let columns = [
        Column::text("Plugin"),
        Column::text("What it does"),
        Column::text("Class").wide(),
        Column::text("Version").wide(),
    ];
    Page::new(
        "New connector",
        html! { h1 { "New connector " small { "choose a plugin" } } (table::plain(&columns, rows)) },
    )
    .section("/connectors")
    .still()
}

fn simple_name(class: &str) -> &str {
    class.rsplit('.').next().unwrap_or(class)
}

/// Only the original of a built-in class has to be selected by a setting.
fn runtime(plugin: &Plugin, all: &[Plugin]) -> &'static str {
    let is_built_in =
        |other: &Plugin| other.side == Some(Side::BuiltIn) && simple_name(&other.class) == simple_name(&plugin.class);
    if plugin.side == Some(Side::Java) && all.iter().any(is_built_in) { JAVA } else { "" }
}

/// Returns what tells a plugin from others with its simple name: the start of its package, and where it runs.
fn remark(plugin: &Plugin, all: &[Plugin]) -> Option<String> {
    let has_namesake =
        all.iter().any(|other| other.class != plugin.class && simple_name(&other.class) == simple_name(&plugin.class));
    let vendor = has_namesake.then(|| plugin.class.split('.').take(2).collect::<Vec<_>>().join("."));
    let side = plugin.side.map(|side| if side == Side::Java { "Java" } else { "built in" }.to_owned());
    vendor.into_iter().chain(side).reduce(|vendor, side| format!("{vendor}, {side}"))
}

/// Puts rows into a folded section for each of their groups. Settings that do nothing come last.
fn sections(rows: &[&Row], stage: Stage) -> Html {
    let mut groups: Vec<&str> = Vec::new();
    for row in rows {
        if !groups.contains(&row.setting.group.as_str()) {
            groups.push(&row.setting.group);
        }
    }
    groups.sort_by_key(|group| {
        (["Without effect", "Not supported"].contains(group), group.is_empty(), SHARED.contains(group))
    });
    html! {
        @for group in groups {
            @let own: Vec<_> = rows.iter().filter(|row| row.setting.group == group).collect();
            details {
                summary { @if group.is_empty() { "Other settings" } @else { (visible(group)) } " (" (own.len()) ")" }
                @for row in own { (field(row, stage)) }
            }
        }
    }
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let title = data.connector.as_deref().unwrap_or("New connector");
    let is_first = |row: &&Row| {
        let Checked { is_required, is_important, default, errors, .. } = &row.setting;
        row.value.is_some() || !errors.is_empty() || *is_required || (*is_important && default.is_empty())
    };
    let (first, others): (Vec<&Row>, Vec<&Row>) = data.rows.iter().partition(is_first);
    let errors = data.rows.iter().filter(|row| !row.setting.errors.is_empty()).count();
    let body = html! {
        h1 { (visible(title)) " " small { (visible(data.class.rsplit('.').next().unwrap_or_default())) } }
        section.action {
            @match (data.stage, errors) {
                (Stage::Opened, _) => {},
                (Stage::Checked, 0) => p role="status" { "The worker accepts this config. It is not saved yet." },
                (Stage::Checked, _) => p.bad role="alert" { "Nothing is saved. The worker refuses the settings that are marked." },
            }
            form.fields method="post" action=(place.here()) autocomplete="off" {
                (form::hidden("class", &data.class))
                @for row in first { (field(row, data.stage)) }
                (sections(&others, data.stage))
                (Field::new("further", "Settings without a field").hint("One per line, as name=value.").area())
                div.bar { button.go { "Save" } button name="check" value="only" { "Only check" } }
            }
        }
    };
    Page::new(title, body).section("/connectors").still()
}

fn field(Row { setting, value }: &Row, stage: Stage) -> Html {
    let (name, label) = (format!("{FIELD}{}", setting.name), plain(&setting.name));
    let (doc, default) = (plain(&without_tags(&setting.doc)), plain(&setting.default));
    let field = Field::new(&name, &label).hint(&doc).placeholder(&default);
    let text = if let Some(Value::Text(text)) = value { text.as_str() } else { "" };
    let offered = setting.choices.iter().map(|choice| (choice.as_str(), choice.as_str()));
    let choices: Vec<(&str, &str)> = [("", "(default)")].into_iter().chain(offered).collect();
    html! {
        (form::hidden("field", &setting.name))
        @match value {
            Some(Value::StoredSecret) => {
                (form::hidden("secret", &setting.name))
                (field.placeholder("stored; type to replace it").password())
                label.remove { input type="checkbox" name="remove" value=(setting.name); " Remove " (label) }
            },
            Some(Value::TypedSecret) => {
                (field.required().password())
                p.warn { "Type this secret again, because the console never sends a secret back to the browser." }
            },
            None if setting.is_password => (field.password()),
            Some(Value::Text(_)) | None => @if text.contains(['\n', '\r']) {
                (field.value(text).area())
            } @else if choices.len() > 2 && choices.iter().any(|(choice, _)| *choice == text) {
                (field.value(text).select(&choices))
            } @else {
                (field.value(text).text())
            },
        }
        @if let Some(warning) = &setting.warning { p.warn.reason { (visible(warning)) } }
        @if stage == Stage::Checked || value.is_some() { @for error in &setting.errors { p.bad.reason { (visible(error)) } } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plugins_with_one_simple_name_differ_by_vendor_and_side() {
        let plugin = |class: &str, side| Plugin { class: class.into(), kind: "sink".into(), version: "1".into(), side };
        let shown = |all: &[Plugin]| -> Vec<String> {
            all.iter().map(|it| format!("{} {}", remark(it, all).unwrap_or_default(), runtime(it, all))).collect()
        };
        assert_eq!(
            shown(&["io.a.x.Http", "io.b.Http", "io.b.Mqtt"].map(|it| plugin(it, None))),
            ["io.a ", "io.b ", " "]
        );
        let sides = [("io.a.Http", Side::BuiltIn), ("io.a.Http", Side::Java), ("io.c.Ice", Side::Java)];
        assert_eq!(shown(&sides.map(|(class, side)| plugin(class, Some(side)))), ["built in ", "Java java", "Java "]);
    }
}
