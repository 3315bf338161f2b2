//! With 32 workers, members are divided between shards, and none of them depends on another shard.

use crate::Host;
use crate::real::Runtime;
use crate::real::crew::load::WINDOW;
use crate::real::crew::member::Member;
use bytes::BytesMut;
use std::collections::HashSet;
use std::future::poll_fn;
use std::io::{IoSlice, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::task::Poll;
use std::thread;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::mpsc;

const WORKERS: usize = 32;
const SHARDS: usize = 16;
/// Longer than any machine takes.
const PATIENCE: Duration = Duration::from_secs(30);

fn thread_name() -> String {
    thread::current().name().unwrap_or_default().to_owned()
}

#[test]
fn there_is_a_shard_for_every_two_workers_from_four_on() {
    let count = |runtime: Runtime| runtime.shards.as_ref().map_or(0, |crews| crews.shards.len());
    assert_eq!(
        [1, 2, 3, 4, WORKERS].map(|workers| count(Runtime::start_sharded(workers).unwrap())),
        [0, 0, 0, 2, SHARDS]
    );
    assert_eq!(count(Runtime::start(WORKERS).unwrap()), 0);
}

#[test]
fn high_load_spreads_over_all_shards() {
    let runtime = Runtime::start_sharded(WORKERS).unwrap();
    let (sender, ids) = channel();
    let begun = Instant::now();
    let mut in_use = HashSet::new();
    while in_use.len() < SHARDS {
        assert!(begun.elapsed() < PATIENCE, "{} shards are in use", in_use.len());
        let sender = sender.clone();
        let member = async move {
            thread::sleep(2 * WINDOW);
            sender.send(Handle::current().id()).unwrap();
        };
        runtime.host().tasks.spawn_brief("member", Box::pin(member));
        in_use.insert(ids.recv_timeout(PATIENCE).unwrap());
    }
}

/// Changes the number of shards in use again and again, until the returned sender is dropped.
fn keep_moving(runtime: &Runtime) -> Sender<()> {
    let crews = runtime.shards.clone().unwrap();
    let (sender, end) = channel();
    thread::spawn(move || {
        let goes_on = |_: &usize| end.recv_timeout(Duration::from_micros(300)) == Err(RecvTimeoutError::Timeout);
        (1..=SHARDS).cycle().take_while(goes_on).for_each(|count| crews.use_shards(count));
    });
    sender
}

#[test]
fn sockets_follow_their_members_without_losing_an_event() {
    let runtime = Runtime::start_sharded(WORKERS).unwrap();
    let mut clients = echoes(&runtime.host(), 2 * SHARDS);
    let _moving = keep_moving(&runtime);
    (0..100).for_each(|_| all_respond(&mut clients));
}

/// Ends its turn and asks for another.
async fn next_turn() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[test]
fn a_member_runs_on_the_workers_while_its_turns_are_long_and_stays_in_its_shard() {
    let runtime = Runtime::start_sharded(WORKERS).unwrap();
    let (sender, ids) = channel();
    let member = async move {
        sender.send(Handle::current().id()).unwrap();
        while thread_name() != "ottla-worker" {
            thread::park_timeout(Duration::from_millis(1));
            next_turn().await;
        }
        sender.send(Handle::current().id()).unwrap();
        while thread_name() != "ottla-shard" {
            next_turn().await;
        }
        sender.send(Handle::current().id()).unwrap();
    };
    runtime.host().tasks.spawn_brief("member", Box::pin(member));
    let [first, heavy, light] = [(); 3].map(|()| ids.recv_timeout(PATIENCE).unwrap());
    assert_eq!([heavy, light], [first, first]);
}

#[test]
fn no_wake_is_lost_between_shards() {
    const MEMBERS: usize = 64;
    const HOPS: usize = 300;
    let runtime = Runtime::start_sharded(WORKERS).unwrap();
    let _moving = keep_moving(&runtime);
    let (tasks, (arrived, arrivals)) = (runtime.host().tasks, channel());
    let (senders, receivers): (Vec<_>, Vec<_>) = (0..MEMBERS).map(|_| mpsc::channel::<usize>(MEMBERS)).unzip();
    for (number, mut tokens) in receivers.into_iter().enumerate() {
        let (next, arrived) = (senders[(number + 1) % MEMBERS].clone(), arrived.clone());
        let member = async move {
            while let Some(hops) = tokens.recv().await {
                // Some members are heavy for a while.
                if number.is_multiple_of(8) && (hops / 50).is_multiple_of(2) {
                    thread::park_timeout(Duration::from_micros(450));
                }
                if hops == HOPS { arrived.send(()).unwrap() } else { next.try_send(hops + 1).unwrap() }
            }
        };
        tasks.spawn_brief("member", Box::pin(member));
    }
    senders.iter().step_by(2).for_each(|first| first.try_send(0).unwrap());
    (0..MEMBERS / 2).for_each(|_| arrivals.recv_timeout(PATIENCE).expect("a member was left behind"));
}

/// Blocks its thread until `is_freed`.
async fn block(is_freed: Arc<AtomicBool>, blocked: Sender<()>) {
    blocked.send(()).unwrap();
    while !is_freed.load(Ordering::SeqCst) {
        thread::sleep(Duration::from_millis(20));
    }
}

/// Returns connections to members that send back each read after a timer. All of them have responded once.
fn echoes(host: &Host, count: usize) -> Vec<TcpStream> {
    let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap(), 128).unwrap();
    let (address, own) = (listener.local_addr().unwrap(), host.clone());
    let accept = async move {
        while let Ok(mut stream) = poll_fn(|context| listener.poll_accept(context)).await {
            let host = own.clone();
            let echo = async move {
                let mut buffer = BytesMut::new();
                while poll_fn(|context| stream.poll_read(context, &mut buffer)).await.is_ok_and(|read| read > 0) {
                    host.sleep(Duration::from_millis(1)).await;
                    poll_fn(|context| stream.poll_write(context, &[IoSlice::new(&buffer)])).await.unwrap();
                    buffer.clear();
                }
            };
            own.tasks.spawn_brief("echo", Box::pin(echo));
        }
    };
    host.tasks.spawn("listener", Box::pin(accept));
    let mut clients: Vec<_> = (0..count).map(|_| TcpStream::connect(address).unwrap()).collect();
    all_respond(&mut clients);
    clients
}

fn all_respond(clients: &mut [TcpStream]) {
    clients.iter_mut().for_each(|client| client.write_all(b"x").unwrap());
    for client in clients {
        client.set_read_timeout(Some(PATIENCE)).unwrap();
        client.read_exact(&mut [0]).expect("a connection was held up");
    }
}

#[test]
fn sockets_and_timers_of_members_do_not_need_the_main_runtime() {
    let runtime = Runtime::start_sharded(WORKERS).unwrap();
    let (host, is_freed, (blocked, blocks)) = (runtime.host(), Arc::<AtomicBool>::default(), channel());
    let mut clients = echoes(&host, 2 * SHARDS);
    for _ in 0..WORKERS {
        host.tasks.spawn("blocks", Box::pin(block(is_freed.clone(), blocked.clone())));
        blocks.recv_timeout(PATIENCE).unwrap();
    }
    // A member that has lost the processor in its turns counts as heavy and needs a worker, so not all have to respond.
    let any_responds = clients.iter_mut().any(|client| {
        client.set_read_timeout(Some(PATIENCE / 30)).unwrap();
        client.write_all(b"x").and_then(|()| client.read_exact(&mut [0])).is_ok()
    });
    is_freed.store(true, Ordering::SeqCst);
    assert!(any_responds);
}

#[test]
fn connections_are_served_while_two_threads_of_a_shard_wait_for_a_disk() {
    let runtime = Runtime::start_sharded(WORKERS).unwrap();
    let (host, is_freed, (blocked, blocks)) = (runtime.host(), Arc::<AtomicBool>::default(), channel());
    let mut clients = echoes(&host, 2 * SHARDS);
    for _ in 0..2 {
        // The member with the number 0 is in the first shard, however many are in use.
        Member::join(runtime.shards.clone().unwrap(), 0, None, Box::pin(block(is_freed.clone(), blocked.clone())));
    }
    (0..2).for_each(|_| blocks.recv_timeout(PATIENCE).unwrap());
    let responded = thread::spawn(move || all_respond(&mut clients)).join();
    is_freed.store(true, Ordering::SeqCst);
    responded.unwrap();
}
