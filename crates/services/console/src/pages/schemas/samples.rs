//! These pages with fixed data.

use super::list::{self, Subject};
use super::{delete, register, subject};
use crate::pages::gallery::Sample;
use crate::parts::{PageAddress, table};
use crate::visit::Page;
use ottla_schema::client::stored::{Schema, Version};

const FIELDS: [&str; 3] = [
    r#"{"name":"id","type":"long"},{"name":"amount","type":"int"}"#,
    r#"{"name":"id","type":"long"},{"name":"amount","type":"long"},{"name":"note","type":"string","default":""}"#,
    r#"{"name":"id","type":"long"},{"name":"amount","type":"long"},{"name":"country","type":"string"}"#,
];

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "schemas", url: "/schemas", render: subjects },
    Sample { name: "schema", url: "/schemas/orders-value", render: subject },
    Sample { name: "schema-check", url: "/new-schema", render: check },
    Sample { name: "schema-delete", url: "/schemas/orders-value/versions/2/delete", render: deletion },
];

fn version(number: usize) -> Version {
    let text = format!(r#"{{"type":"record","name":"Order","namespace":"shop","fields":[{}]}}"#, FIELDS[number - 1]);
    let schema = Schema { text, ..Schema::default() };
    Version {
        subject: "orders-value".into(),
        number: number as i32,
        id: 40 + number as i32,
        schema,
        ..Version::default()
    }
}

fn subjects(place: &PageAddress) -> Page {
    let subject = |name: &str, number, topic: Option<&str>| Subject {
        name: name.into(),
        latest: Some(version(number)),
        topic: topic.map(str::to_owned),
    };
    let cut =
        table::cut(place, vec![subject("orders-value", 2, Some("orders")), subject("shop.Address", 1, None)], "name");
    list::render(place, &list::Data { count: 2, cut, may_write: true })
}

fn subject(place: &PageAddress) -> Page {
    let data = subject::Data {
        numbers: vec![1, 2],
        version: version(2),
        earlier: Some(version(1)),
        compatibility: "BACKWARD".into(),
        topic: Some("orders".into()),
        may_write: true,
    };
    subject::render(place, &data)
}

fn check(place: &PageAddress) -> Page {
    let conflicts = vec!["The field 'country' at path '/fields/2' in the new schema has no default value and is missing in the old schema".into()];
    let check = Some(register::Check { latest: Some(version(2)), conflicts, command: String::new() });
    register::render(place, &register::Data { subject: "orders-value".into(), schema: version(3).schema, check })
}

fn deletion(place: &PageAddress) -> Page {
    let command = "ottla schemas delete orders-value 2 --registry http://localhost:8081".to_owned();
    let subject = "orders-value".to_owned();
    delete::render(place, &delete::Data { subject, version: Some(2), numbers: vec![1, 2], may_write: true, command })
}
