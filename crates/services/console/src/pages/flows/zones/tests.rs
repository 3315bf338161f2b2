use super::traffic;
use crate::cluster::sample::{facts, view_of};
use crate::cluster::zones::{ZoneFlow, ZoneRemedy, savings};
use crate::parts::PageAddress;
use serde_json::json;

const CLUSTER: &str =
    "broker 1 rack=a\nbroker 2 rack=b\ntopic narrow\npartition replicas=1\ntopic wide\npartition replicas=1,2";

/// Reads `PATH CAUSE TOPIC CLIENT RACK RATE`. Only the client `stated` has an address outside of the subnets.
fn flows(lines: &[&str]) -> Vec<ZoneFlow> {
    let flow = |line: &&str| {
        let words: Vec<&str> = line.split(' ').collect();
        let flow = json!({
            "path": words[0], "cause": words[1], "topic": words[2], "principal": "User:ann", "client_id": words[3],
            "peer_rack": Some(words[4]).filter(|rack| *rack != "-"), "address": "10.0.9.1",
            "is_mapped": words[3] != "stated", "rate": words[5].parse::<f64>().unwrap(),
        });
        serde_json::from_value(flow).unwrap()
    };
    lines.iter().map(flow).collect()
}

#[test]
fn remedies_are_sorted_by_the_bytes_that_they_save() {
    let flows = flows(&[
        "cross produce wide shop b 500",
        "local produce wide shop b 400",
        "local produce wide other a 100",
        "cross consume narrow x b 900",
        "cross consume wide stated b 300",
        "cross consume wide old b 200",
        "cross consume wide far nowhere 9000",
        "cross replicate wide - b 9000",
    ]);
    let expected = [
        (ZoneRemedy::AddReplicas { topic: "narrow", rack: "b" }, 900.0),
        (ZoneRemedy::PinLeaders { topic: "wide", rack: "b" }, 400.0),
        (ZoneRemedy::MapSubnet { client_id: "stated", rack: "b" }, 300.0),
        (ZoneRemedy::CheckClient { client_id: "old", rack: "b" }, 200.0),
    ];
    assert_eq!(savings(&flows, &facts(CLUSTER)), expected);
}

#[test]
fn no_pin_is_advised_for_writers_in_all_zones_or_in_unknown_ones() {
    let even = [
        "cross produce wide x b 52",
        "local produce wide x b 50",
        "cross produce wide y a 50",
        "local produce wide y a 50",
    ];
    assert_eq!(savings(&flows(&even), &facts(CLUSTER)), []);
    let unknown = ["cross produce wide x b 50", "unknown produce wide y - 100"];
    assert_eq!(savings(&flows(&unknown), &facts(CLUSTER)), []);
}

#[test]
fn unknown_bytes_have_their_own_column_and_name_an_address() {
    let flows = flows(&["unknown consume wide lost - 7"]);
    let page = traffic(&PageAddress::sample("/~zones"), &view_of(facts(CLUSTER)), &flows).into_string();
    assert!(page.contains("such as lost at 10.0.9.1"), "{page}");
    let row = page.split("Consumers").nth(1).unwrap().split("</tr>").next().unwrap();
    assert_eq!(row.split("<td").skip(1).map(|cell| cell.contains('7')).collect::<Vec<_>>(), [false, true, false]);
}

#[test]
fn rack_of_clients_that_no_broker_has_is_named_once() {
    let flows = flows(&["cross consume wide x B 7", "cross produce wide x B 7", "cross consume wide y b 7"]);
    let page = traffic(&PageAddress::sample("/~zones"), &view_of(facts(CLUSTER)), &flows).into_string();
    assert_eq!(page.matches("No broker has the rack").count(), 1, "{page}");
    assert!(page.contains("the rack <code>B</code> of x at 10.0.9.1"), "{page}");
}
