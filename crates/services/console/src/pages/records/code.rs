//! Writes the same record as a shell command, and as a program in Rust, Python and Java.

use crate::parts::copy;
use crate::parts::form::quoted;
use crate::parts::text::{is_hidden, lines};
use crate::visit::PageContext;
use maud::{Html, html};
use ottla_search::display::{Body, Format, Hit, Shown};

/// Larger records make no example.
const BYTES_MAX: usize = 4096;

/// How a program reaches the cluster.
pub(super) struct Connection {
    pub(super) bootstrap: String,
    /// The command of the console producer, without its topic.
    pub(super) producer: String,
}

/// A record that consists of text.
struct Example<'a> {
    topic: &'a str,
    key: Option<&'a str>,
    value: &'a str,
    headers: Vec<(&'a str, &'a str)>,
}

impl Connection {
    pub(super) fn of(cx: &PageContext) -> Connection {
        Connection { bootstrap: cx.cluster.config.bootstrap().to_owned(), producer: cx.shell("console-producer", &[]) }
    }
}

/// Renders the four ways. It renders nothing for a record that is not plain text.
pub(super) fn same_step(connection: &Connection, topic: &str, hit: &Hit) -> Html {
    let Some(example) = Example::of(topic, hit) else { return html! {} };
    let bootstrap = literal(&connection.bootstrap);
    let programs = [
        ("Rust", example.rust(&bootstrap)),
        ("Python", example.python(&bootstrap)),
        ("Java", example.java(&bootstrap)),
    ];
    let shell = example.shell(&connection.producer).map(|command| ("Shell", command));
    html! {
        section.code aria-label="Code that writes this record" {
            span.quiet { "Write this record from" }
            @for (at, (language, text)) in shell.iter().chain(&programs).enumerate() {
                label { input type="radio" name="language" checked[at == 0]; " " (language) }
                pre { (lines(text)) } (copy::previous("the code"))
            }
        }
    }
}

impl<'a> Example<'a> {
    fn of(topic: &'a str, hit: &'a Hit) -> Option<Example<'a>> {
        let text = |body: &'a Body| match body {
            Body::Json(text) | Body::Text(text) => Some(text.as_str()),
            Body::Null | Body::Bytes(_) | Body::Masked => None,
        };
        // A masked value has another size than its text.
        let stored = |shown: &'a Shown| {
            let is_plain = [Format::Text, Format::Json].iter().any(|format| format.label() == shown.format);
            text(&shown.body).filter(|text| is_plain && text.len() == shown.size && text.len() <= BYTES_MAX)
        };
        let headers =
            hit.headers.iter().map(|(name, body)| Some((name.as_str(), text(body)?))).collect::<Option<_>>()?;
        let key = if hit.key.body == Body::Null { None } else { Some(stored(&hit.key)?) };
        (hit.weight() <= 4 * BYTES_MAX).then_some(Example { topic, key, value: stored(&hit.value)?, headers })
    }

    /// Returns None if the record has a character that the console producer takes as a separator.
    fn shell(&self, producer: &str) -> Option<String> {
        let headers: Vec<String> = self.headers.iter().map(|(name, value)| format!("{name}:{value}")).collect();
        let (mut fields, mut options) = (Vec::new(), String::new());
        if !headers.is_empty() {
            fields.push(headers.join(","));
            options += " --property parse.headers=true";
        }
        if let Some(key) = self.key {
            fields.push(key.to_owned());
            options += " --property parse.key=true";
        }
        fields.push(self.value.to_owned());
        if fields.iter().any(|field| field.contains(is_hidden)) || headers.iter().any(|header| header.contains(',')) {
            return None;
        }
        let words: Vec<String> = fields.iter().map(|field| quoted(field)).collect();
        let (format, topic) = (vec!["%s"; words.len()].join("\\t"), quoted(self.topic));
        Some(format!("printf '{format}\\n' {} | {producer} --topic {topic}{options}", words.join(" ")))
    }

    fn each_header(&self, write: fn(String, String) -> String) -> String {
        self.headers.iter().map(|(name, value)| write(literal(name), literal(value))).collect()
    }

    fn rust(&self, bootstrap: &str) -> String {
        let Example { topic, value, .. } = self;
        let key = self.key.map(|key| format!(".key({key:?})")).unwrap_or_default();
        let headers: String =
            self.headers.iter().map(|(name, value)| format!(".header({name:?}, {value:?})")).collect();
        format!(
            "use ottla_client::{{Client, NewRecord}};\n\n\
             let producer = Client::connect({bootstrap}).await?.producer().start().await?;\n\
             producer.send(NewRecord::to({topic:?}){key}.value({value:?}){headers}).await?;"
        )
    }

    fn python(&self, bootstrap: &str) -> String {
        let (topic, value) = (literal(self.topic), literal(self.value));
        let key = self.key.map(|key| format!(", key={}", literal(key))).unwrap_or_default();
        let headers = self.each_header(|name, value| format!("({name}, {value}), "));
        let headers = headers.strip_suffix(", ").map(|all| format!(", headers=[{all}]")).unwrap_or_default();
        format!(
            "from confluent_kafka import Producer\n\n\
             producer = Producer({{\"bootstrap.servers\": {bootstrap}, \"partitioner\": \"murmur2_random\"}})\n\
             producer.produce({topic}{key}, value={value}{headers})\n\
             producer.flush()"
        )
    }

    fn java(&self, bootstrap: &str) -> String {
        let (topic, value) = (literal(self.topic), literal(self.value));
        let key = self.key.map(|key| format!(", {}", literal(key))).unwrap_or_default();
        let headers =
            self.each_header(|name, value| format!("    record.headers().add({name}, {value}.getBytes(\"UTF-8\"));\n"));
        format!(
            "Map<String, Object> settings = Map.of(\"bootstrap.servers\", {bootstrap});\n\
             try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {{\n    \
             var record = new ProducerRecord<String, String>({topic}{key}, {value});\n\
             {headers}    producer.send(record).get();\n}}"
        )
    }
}

/// Returns a string of JSON, which Python and Java read alike.
fn literal(text: &str) -> String {
    ottla_messages::json::quoted(text)
}
