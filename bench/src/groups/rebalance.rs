//! CPU of a rebalance.

use std::time::Duration;

use super::{await_coordinators, classic, consumer, with_topic};
use crate::failure::Result;
use crate::server::warm_up::WarmUp;
use crate::server::{Server, process};

const MEMBERS: usize = 100;
const PARTITIONS: i32 = 1_000;
const TOPIC: &str = "rebalance";
const SESSION: Duration = Duration::from_secs(45);
/// The system counts CPU in steps of 10 ms: so many rebalances are measured at once.
const ROUNDS: u32 = 10;

pub(super) fn measure(server: &mut Server, warm_up: WarmUp) -> Result<()> {
    let (mut client, _) = with_topic(server, TOPIC, PARTITIONS)?;
    await_coordinators(&mut client, |number| format!("{TOPIC}-{number}"), 0)?;
    let mut members = Vec::new();
    for _ in 0..MEMBERS {
        members.push(classic::Member::new(server.address(), "rebalance", TOPIC, SESSION)?);
    }
    let share = PARTITIONS / MEMBERS as i32;
    classic::rebalance(&mut members, TOPIC, share)?;
    show(server, "classic", warm_up, || classic::rebalance(&mut members, TOPIC, share).map(drop))?;
    let mut members = Vec::new();
    for number in 0..MEMBERS as u64 {
        members.push(consumer::Member::new(server.address(), "rebalance848", TOPIC, number)?);
    }
    consumer::settle(&mut members, PARTITIONS as usize)?;
    let mut number = MEMBERS as u64;
    show(server, "KIP-848", warm_up, || {
        if let Some(mut gone) = members.pop() {
            gone.leave()?;
        }
        number += 1;
        members.push(consumer::Member::new(server.address(), "rebalance848", TOPIC, number)?);
        consumer::settle(&mut members, PARTITIONS as usize).map(drop)
    })
}

fn show(server: &Server, protocol: &str, warm_up: WarmUp, mut rebalance: impl FnMut() -> Result<()>) -> Result<()> {
    let work = format!("{protocol} rebalance of {MEMBERS} × {PARTITIONS}");
    let mut cpu_ms = || {
        let before = process::cpu(server.pid()?)?;
        (0..ROUNDS).try_for_each(|_| rebalance())?;
        Ok((process::cpu(server.pid()?)?.saturating_sub(before) / ROUNDS).as_secs_f64() * 1e3)
    };
    warm_up.server(server.kind, &work, &mut cpu_ms)?;
    println!("{}: {work}: {:.1} ms of CPU", server.kind.name(), cpu_ms()?);
    Ok(())
}
