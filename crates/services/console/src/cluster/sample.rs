//! Views of facts from text, for tests and for the gallery.

use super::View;
use super::clients::{ClientFacts, ClientName, Clients, Rates, summed};
use super::facts::{Change, Facts, Subject};
use super::history::{self, History};
pub(crate) use super::sample_facts::facts;
use ottla_host::WallClock;

/// Returns the view of facts without a history.
pub(crate) fn view_of(facts: Facts) -> View {
    View::sample(facts, None, History::default())
}

/// Returns the view of a shop in trouble, with an hour of history.
pub(crate) fn view() -> View {
    let mut facts = facts(include_str!("sample.txt"));
    facts.cluster_id = "5L6g3nShT-eMCtK--X86sw".to_owned();
    for (minutes, subject, what) in [
        (4, Subject::Group("mailer".into()), "has 5 members instead of 2"),
        (52, Subject::Broker(3), "is back"),
        (55, Subject::Broker(3), "went down"),
    ] {
        facts.changes.push(Change {
            at: WallClock(facts.at.0 - minutes * 61_000),
            subject: Some(subject),
            what: what.to_owned(),
        });
    }
    let mut past = History::default();
    for back in (0..400_u16).rev() {
        let mut values = history::values(&facts);
        for (index, ((_, figure), value)) in (0_u16..).zip(&mut values) {
            // Triangles in place of sines, whose last bit differs between machines.
            let wave = |period: u16| (f32::from((back + index * 7) % period) / f32::from(period) - 0.5).abs();
            let trend = if [history::BEHIND, history::LAG].contains(figure) { f32::from(back) / 500.0 } else { 0.0 };
            *value *= 1.0 - trend - (wave(47 + index) * 0.7 + wave(11) * 0.15) * f32::from(back.min(8)) / 8.0;
        }
        past.record(WallClock(facts.at.0 - i64::from(back) * 10_000), values);
    }
    View::sample(facts, Some(clients()), past)
}

fn clients() -> Clients {
    let writer = |id: &str, topic: &str, records: f64| {
        let rates = Rates { records_written: Some(records), bytes_written: Some(records * 400.0), bytes_read: None };
        let name = ClientName {
            id: id.into(),
            principal: "User:shop".into(),
            software: "apache-kafka-java".into(),
            version: "4.1.0".into(),
        };
        ClientFacts { name, connections: 3, address: "10.0.4.17".into(), rates, topics: [(topic.into(), rates)].into() }
    };
    let all = vec![
        writer("checkout", "orders", 1000.0),
        writer("checkout", "orders", 236.0),
        writer("checkout", "payments", 366.0),
        writer("checkout", "mail.outbox", 42.0),
        writer("gateway", "clicks", 41_040.0),
        writer("gateway", "audit", 105.0),
        writer("inventory", "stock.levels", 1440.0),
    ];
    Clients { all: summed(all), ..Clients::default() }
}
