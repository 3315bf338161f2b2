//! Heavy turns leave the workers, and control tasks need no worker.

use crate::real::Runtime;
use crate::tasks::{TIME_SLICE, WorkAccount};
use crate::{BoxFuture, Host};
use bytes::BytesMut;
use std::future::poll_fn;
use std::io::IoSlice;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::{Duration, Instant};
use tokio::task::yield_now;

/// Longer than any machine takes.
const TIMEOUT: Duration = Duration::from_secs(60);

fn thread_name() -> String {
    thread::current().name().unwrap_or_default().to_owned()
}

/// Runs `task` for a client, and returns its result.
fn of_client<T: Send + 'static>(
    host: &Host,
    account: WorkAccount,
    task: impl Future<Output = T> + Send + 'static,
) -> T {
    let (sender, result) = channel();
    host.tasks.spawn_client("client", account.into(), Box::pin(async move { drop(sender.send(task.await)) }));
    result.recv_timeout(TIMEOUT).expect("the task got no turn")
}

async fn thread_of_heavy_work(host: Host) -> String {
    host.before_heavy_work().await;
    thread_name()
}

/// Spawns a task that announces heavy work, and then blocks its thread until the returned sender is dropped.
fn block(host: &Host, spawn: impl FnOnce(BoxFuture<'static, ()>)) -> Sender<()> {
    let (release, released) = channel();
    let (blocks, blocked) = channel();
    let host = host.clone();
    spawn(Box::pin(async move {
        host.before_heavy_work().await;
        blocks.send(()).unwrap();
        released.recv().unwrap_err();
    }));
    blocked.recv_timeout(TIMEOUT).unwrap();
    release
}

#[test]
fn announced_work_leaves_the_only_worker_to_other_clients() {
    let runtime = Runtime::start_sharded(1).unwrap();
    let host = runtime.host();
    let _blocked = block(&host, |task| drop(host.tasks.spawn_client("heavy", Arc::default(), task)));
    assert_eq!(of_client(&host, WorkAccount::default(), async { thread_name() }), "ottla-worker");
}

#[test]
fn a_link_between_nodes_never_waits_behind_heavy_work() {
    let runtime = Runtime::start_sharded(1).unwrap();
    let account = WorkAccount::default();
    account.keep_live();
    assert_eq!(of_client(&runtime.host(), account, thread_of_heavy_work(runtime.host())), "ottla-worker");
}

#[test]
fn costly_turns_move_without_an_announcement_and_cheap_turns_return() {
    let runtime = Runtime::start_sharded(1).unwrap();
    let visited = of_client(&runtime.host(), WorkAccount::default(), async {
        let mut visited = vec![thread_name()];
        for cost in [5 * TIME_SLICE, Duration::ZERO] {
            while visited.last() == Some(&thread_name()) {
                let begun = Instant::now();
                while begun.elapsed() < cost {}
                yield_now().await;
            }
            visited.push(thread_name());
        }
        visited
    });
    assert_eq!(visited, ["ottla-worker", "ottla-heavy", "ottla-worker"]);
}

#[test]
fn endless_heavy_work_of_others_does_not_starve_a_client() {
    let runtime = Runtime::start_sharded(1).unwrap();
    for _ in 0..8 {
        let host = runtime.host();
        let endless = async move {
            loop {
                host.before_heavy_work().await;
                thread::sleep(TIME_SLICE);
            }
        };
        runtime.host().tasks.spawn_client("endless", Arc::default(), Box::pin(endless));
    }
    assert_eq!(of_client(&runtime.host(), WorkAccount::default(), thread_of_heavy_work(runtime.host())), "ottla-heavy");
}

#[test]
fn a_spare_thread_starts_while_heavy_turns_hang() {
    let runtime = Runtime::start_sharded(1).unwrap();
    let host = runtime.host();
    let _blocked = block(&host, |task| drop(host.tasks.spawn_client("hung", Arc::default(), task)));
    assert_eq!(of_client(&host, WorkAccount::default(), thread_of_heavy_work(host.clone())), "ottla-heavy");
}

#[test]
fn control_tasks_have_sockets_and_timers_while_all_workers_hang_and_notice_the_hang() {
    let runtime = Runtime::start_sharded(1).unwrap();
    let host = runtime.host();
    let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap(), 1).unwrap();
    let _blocked = block(&host, |task| drop(host.tasks.spawn("hung", task)));
    let (sender, result) = channel();
    let task = async move {
        let mut client = host.net.connect("127.0.0.1", listener.local_addr().unwrap().port()).await.unwrap();
        let mut server = poll_fn(|task| listener.poll_accept(task)).await.unwrap();
        poll_fn(|task| client.poll_write(task, &[IoSlice::new(b"x")])).await.unwrap();
        let read = poll_fn(|task| server.poll_read(task, &mut BytesMut::new())).await.unwrap();
        sender.send((read, host.within(TIME_SLICE, host.tasks.probe_workers()).await)).unwrap();
    };
    runtime.host().tasks.spawn_control("control", Box::pin(task));
    assert_eq!(result.recv_timeout(TIMEOUT), Ok((1, None)));
}
