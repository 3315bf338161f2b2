//! The invoices: each order of a known customer becomes one.

use super::{EXACTLY_ONCE, Input, Program, instance, prove};
use ottla_streams::Streams;

#[path = "../../../examples/invoices.rs"]
#[expect(dead_code, unreachable_pub, reason = "it is a program, whose instances have other settings here")]
mod example;

const CUSTOMERS: i64 = 30;
const PRODUCTS: i64 = 5;

const PROGRAM: Program = Program {
    name: "invoices",
    instance: "examples::invoices::instance",
    inputs: &["customers", "products", "orders", "orders-failed"],
    outputs: &["invoices-home", "invoices-abroad"],
    rows: || {
        let customer = |id| {
            let value = format!(r#"{{"name":"Name {id}","country":"{}"}}"#, country(id));
            Input::to("customers", Some(format!("c{id}")), value)
        };
        let product = |id| {
            let value = format!(r#"{{"title":"Thing {id}","cents":{}}}"#, cents(id));
            Input::to("products", Some(format!("p{id}")), value)
        };
        (0..CUSTOMERS).map(customer).chain((0..PRODUCTS).map(product)).collect()
    },
    line: |line| {
        let (customer, product) = (line % CUSTOMERS, line % PRODUCTS);
        let value = format!(r#"{{"customer":"c{customer}","product":"p{product}","pieces":{line}}}"#);
        Input::to("orders", Some(format!("o{line}")), value)
    },
    later: |_| Vec::new(),
    note: |results, topic, customer, invoice| {
        let (customer, invoice) = (String::from_utf8_lossy(customer), String::from_utf8_lossy(invoice));
        *results.entry(format!("{topic} {customer} {invoice}")).or_default() += 1;
    },
    results: |lines| (0..lines).map(|line| (invoice(line), 1)).collect(),
};

fn country(customer: i64) -> &'static str {
    if customer % 3 == 0 { "CH" } else { "DE" }
}

fn cents(product: i64) -> i64 {
    100 + product
}

/// Returns the invoice of an order, behind its topic and key.
fn invoice(line: i64) -> String {
    let (customer, product) = (line % CUSTOMERS, line % PRODUCTS);
    let (country, cents) = (country(customer), line * cents(product));
    let topic = if country == "CH" { "invoices-home" } else { "invoices-abroad" };
    let text = format!("{line} x Thing {product}");
    format!(r#"{topic} c{customer} {{"to":"Name {customer}","country":"{country}","text":"{text}","cents":{cents}}}"#)
}

#[test]
#[ignore = "it is an instance, which the other test starts and kills"]
fn instance() {
    instance::run(Streams::new(PROGRAM.name, example::topology().unwrap()).dead_letters("orders-failed"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_order_has_one_invoice_although_an_instance_is_killed() {
    prove(&PROGRAM, &[EXACTLY_ONCE]).await;
}
