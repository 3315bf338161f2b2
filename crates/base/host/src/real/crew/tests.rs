//! Members get every turn that they are due, whatever the others do.

use crate::real::Runtime;
use crate::tasks::TaskHandle;
use std::future::{pending, poll_fn};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

/// Longer than any machine takes; a member that is left behind is found out by it.
const PATIENCE: Duration = Duration::from_secs(30);

fn ended(heard: &Receiver<&'static str>) -> &'static str {
    heard.recv_timeout(PATIENCE).expect("a member was left behind")
}

#[test]
fn every_wake_is_followed_by_a_turn() {
    const MEMBERS: usize = 50;
    const WAKES: usize = 2_000;
    // Some members are heavy, and light again towards the end.
    let weighs = |number: usize, wakes: usize| number.is_multiple_of(10) && wakes < WAKES / 2;
    let runtime = Runtime::start(3).unwrap();
    let tasks = runtime.host().tasks;
    let (said, heard) = channel();
    let asked: Arc<[AtomicUsize]> = (0..MEMBERS).map(|_| AtomicUsize::new(0)).collect();
    let wakers: Arc<[Mutex<Option<Waker>>]> = (0..MEMBERS).map(|_| Mutex::new(None)).collect();
    for number in 0..MEMBERS {
        let (asked, wakers, said) = (Arc::clone(&asked), Arc::clone(&wakers), said.clone());
        let member = poll_fn(move |context| {
            *wakers[number].lock().unwrap() = Some(context.waker().clone());
            let wakes = asked[number].load(Ordering::SeqCst);
            if weighs(number, wakes) {
                std::thread::park_timeout(Duration::from_micros(450));
            }
            if wakes == WAKES { Poll::Ready(()) } else { Poll::Pending }
        });
        tasks.spawn_brief(
            "member",
            Box::pin(async move {
                member.await;
                said.send("all wakes").unwrap();
            }),
        );
    }
    // Only the last wake finds what a member waits for: a lost one leaves it behind.
    for _ in 0..WAKES {
        std::thread::yield_now();
        for number in 0..MEMBERS {
            asked[number].fetch_add(1, Ordering::SeqCst);
            if let Some(waker) = wakers[number].lock().unwrap().as_ref() {
                waker.wake_by_ref();
            }
        }
    }
    for _ in 0..MEMBERS {
        assert_eq!(ended(&heard), "all wakes");
    }
}

/// A member that blocks its thread until the sender of `freed` is dropped.
async fn blocked(freed: Receiver<()>, said: Sender<&'static str>) {
    said.send("blocks").unwrap();
    let _ = freed.recv_timeout(PATIENCE);
    said.send("freed").unwrap();
}

#[test]
fn a_long_turn_holds_up_neither_members_nor_sockets() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    let (said, heard) = channel();
    let (free, freed) = channel();
    let address: SocketAddr = "127.0.0.1:0".parse().unwrap();
    let mut listener = host.net.listen(address, 16).unwrap();
    let port = listener.local_addr().unwrap().port();
    let accepted = said.clone();
    host.tasks.spawn_brief(
        "accepts",
        Box::pin(async move {
            accepted.send("listens").unwrap();
            poll_fn(|context| listener.poll_accept(context)).await.unwrap();
            accepted.send("accepted").unwrap();
        }),
    );
    assert_eq!(ended(&heard), "listens");
    host.tasks.spawn_brief("blocks", Box::pin(blocked(freed, said.clone())));
    assert_eq!(ended(&heard), "blocks");
    let _client = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
    assert_eq!(ended(&heard), "accepted");
    host.tasks.spawn_brief("another", Box::pin(async move { said.send("another").unwrap() }));
    assert_eq!(ended(&heard), "another");
    drop(free);
    assert_eq!(ended(&heard), "freed");
}

#[test]
fn a_member_with_endless_long_turns_lets_the_only_worker_see_its_sockets() {
    /// The runtime polls its sockets by itself only after 61 turns.
    const TURNS_MAX: usize = 20;
    let runtime = Runtime::start(1).unwrap();
    let host = runtime.host();
    let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
    let address = listener.local_addr().unwrap();
    let (turns, connected_at) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let (own_turns, own_connected_at) = (Arc::clone(&turns), Arc::clone(&connected_at));
    // It connects within its own turn, so no other thread decides when the socket is ready.
    let endless = poll_fn(move |context| {
        let turn = own_turns.fetch_add(1, Ordering::SeqCst);
        if turn.is_multiple_of(100) && turn > 0 {
            own_connected_at.store(turn, Ordering::SeqCst);
            drop(std::net::TcpStream::connect(address).unwrap());
        }
        std::thread::sleep(Duration::from_millis(1));
        context.waker().wake_by_ref();
        Poll::<()>::Pending
    });
    let (said, heard) = channel();
    let accept = async move {
        while poll_fn(|context| listener.poll_accept(context)).await.is_ok() {
            _ = said.send(turns.load(Ordering::SeqCst) - connected_at.load(Ordering::SeqCst));
        }
    };
    host.tasks.spawn_brief("accepts", Box::pin(accept));
    let endless = host.tasks.spawn_brief("endless", Box::pin(endless));
    let waits: Vec<usize> = (0..3).map(|_| heard.recv_timeout(PATIENCE).unwrap()).collect();
    endless.abort();
    assert!(waits.iter().all(|turns| *turns < TURNS_MAX), "{waits:?}");
}

/// Says that it was dropped.
struct Dropped(Sender<&'static str>);

impl Drop for Dropped {
    fn drop(&mut self) {
        let _ = self.0.send("dropped");
    }
}

#[test]
fn an_aborted_member_is_dropped_and_a_panic_ends_its_member_alone() {
    let runtime = Runtime::start(1).unwrap();
    let tasks = runtime.host().tasks;
    let (said, heard) = channel();
    let held = Dropped(said.clone());
    let waits: Arc<dyn TaskHandle> = tasks.spawn_brief(
        "waits",
        Box::pin(async move {
            let _held = held;
            pending().await
        }),
    );
    assert!(!waits.is_finished());
    waits.abort();
    assert_eq!(ended(&heard), "dropped");
    let held = Dropped(said.clone());
    tasks.spawn_brief(
        "panics",
        Box::pin(async move {
            let _held = held;
            panic!("a panic that the test expects");
        }),
    );
    assert_eq!(ended(&heard), "dropped");
    tasks.spawn_brief("another", Box::pin(async move { said.send("another").unwrap() }));
    assert_eq!(ended(&heard), "another");
}
