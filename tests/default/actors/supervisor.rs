//! The supervisor, the mailboxes of the actors that it supervises, and its loops.

use crate::actors::stall::poll_once;
use crate::actors::support::{LIMIT, poll_until};
use actix::{Actor, Context, Handler, Message};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use zkpnet_actors::runtime::{Address, Ask, AskError, Loops, Supervised, Supervisor};

struct Glass {
    life: usize,
}

#[derive(Message)]
#[rtype(result = "usize")]
struct GetLife;

#[derive(Message)]
#[rtype(result = "()")]
struct Break;

impl Supervised for Glass {
    const NAME: &'static str = "glass";
    const MAILBOX_CAPACITY: usize = 8;
}

impl Actor for Glass {
    type Context = Context<Self>;
}

impl Handler<Ask<GetLife>> for Glass {
    type Result = ();

    fn handle(&mut self, ask: Ask<GetLife>, _: &mut Self::Context) {
        ask.reply.send(self.life);
    }
}

impl Handler<Ask<Break>> for Glass {
    type Result = ();

    fn handle(&mut self, _: Ask<Break>, _: &mut Self::Context) {
        panic!("as planned: glass");
    }
}

fn glass(lives: &Arc<AtomicUsize>) -> impl FnMut() -> Glass + Send + 'static {
    let lives = Arc::clone(lives);
    move || Glass { life: lives.fetch_add(1, Ordering::SeqCst) + 1 }
}

async fn life(address: &Address<Glass>) -> usize {
    poll_until("the actor answers", async || address.ask(GetLife, LIMIT).await.ok()).await
}

#[actix_rt::test]
async fn an_actor_that_panics_is_rebuilt_and_its_address_goes_on_working() {
    let (supervisor, _given_up) = Supervisor::launch();
    let address = supervisor.supervise(glass(&Arc::default())).await;
    assert_eq!(life(&address).await, 1);
    let held_elsewhere = address.clone();
    let broken = address.ask(Break, LIMIT).await;
    assert!(matches!(broken, Err(AskError::NoReply("glass"))), "{broken:?}");
    assert_eq!(life(&address).await, 2);
    assert_eq!(life(&held_elsewhere).await, 2);
}

#[actix_rt::test]
async fn an_actor_that_keeps_panicking_is_given_up_and_reported_once() {
    let (supervisor, mut given_up) = Supervisor::launch();
    let lives = Arc::default();
    let address = supervisor.supervise(glass(&lives)).await;
    let other = supervisor.supervise(glass(&Arc::default())).await;
    let report = poll_until("it is given up", async || {
        let _ = address.ask(Break, LIMIT).await;
        given_up.try_recv().ok()
    })
    .await;
    assert_eq!((report.name, report.failures), ("glass", 6));
    assert_eq!(lives.load(Ordering::SeqCst), 6, "one life and five rebuilds");
    assert!(matches!(address.ask(GetLife, LIMIT).await, Err(AskError::Stopped("glass"))));
    assert!(given_up.try_recv().is_err(), "it was reported twice");
    assert_eq!(life(&other).await, 1, "another actor of the same supervisor");
}

#[actix_rt::test]
async fn a_retired_supervisor_rebuilds_nothing() {
    let (supervisor, _given_up) = Supervisor::launch();
    let lives = Arc::default();
    let address = supervisor.supervise(glass(&lives)).await;
    life(&address).await;
    supervisor.retire().await;
    let _ = address.ask(Break, LIMIT).await;
    poll_until("it is gone", async || {
        matches!(address.ask(GetLife, LIMIT).await, Err(AskError::Stopped(_))).then_some(())
    })
    .await;
    // The supervisor handles messages in order, so it knows of the actor's end before it answers.
    supervisor.retire().await;
    assert_eq!(lives.load(Ordering::SeqCst), 1);
}

#[actix_rt::test]
async fn a_full_mailbox_refuses_every_sender_and_takes_messages_when_it_has_room() {
    let (supervisor, _given_up) = Supervisor::launch();
    let address = supervisor.supervise(glass(&Arc::default())).await;
    life(&address).await;
    let stalled = crate::actors::stall::stall(|| address.ask(GetLife, LIMIT)).await;
    let mut taken = Vec::new();
    let mut refused = 0;
    for _ in 0..100 {
        // Each message has its own sender, as requests do.
        let sender = address.clone();
        let mut asked = Box::pin(async move { sender.ask(GetLife, LIMIT).await });
        match poll_once(&mut asked) {
            Poll::Pending => taken.push(asked),
            Poll::Ready(response) => {
                assert_eq!(response, Err(AskError::Full("glass")));
                refused += 1;
            }
        }
    }
    assert!((7..=9).contains(&taken.len()), "{} taken, {refused} refused", taken.len());
    drop(stalled);
    for asked in taken {
        assert_eq!(asked.await, Ok(1));
    }
    assert_eq!(life(&address).await, 1);
}

/// Counts a start, and panics in the first `failures` ones.
fn start(lives: &AtomicUsize, failures: usize) {
    assert!(lives.fetch_add(1, Ordering::SeqCst) >= failures, "as planned: the loop");
}

async fn counts(lives: &AtomicUsize, count: usize) {
    poll_until("the loop is started", async || {
        (lives.load(Ordering::SeqCst) == count).then_some(())
    })
    .await;
}

async fn is_released(lives: &Arc<AtomicUsize>) {
    poll_until("the loop is dropped", async || (Arc::strong_count(lives) == 1).then_some(())).await;
}

/// Starts a loop that panics `failures` times, and then runs until it is stopped.
fn flaky_loop(loops: &Loops, failures: usize) -> Arc<AtomicUsize> {
    let lives = Arc::new(AtomicUsize::new(0));
    let own = Arc::clone(&lives);
    loops.spawn("flaky", move || async move {
        tokio::task::yield_now().await;
        start(&own, failures);
        std::future::pending::<()>().await;
    });
    lives
}

/// The same on a thread.
fn flaky_thread(loops: &Loops, failures: usize) -> Arc<AtomicUsize> {
    let lives = Arc::new(AtomicUsize::new(0));
    let own = Arc::clone(&lives);
    loops.spawn_thread("flaky", move |is_wanted| {
        start(&own, failures);
        while is_wanted() {
            std::thread::sleep(std::time::Duration::from_millis(5));
        }
        Ok(())
    });
    lives
}

#[actix_rt::test]
async fn a_loop_that_panics_is_started_again_and_ends_with_its_owner() {
    for flaky in [flaky_loop, flaky_thread] {
        let (supervisor, mut given_up) = Supervisor::launch();
        let loops = Loops::new(&supervisor);
        let lives = flaky(&loops, 5);
        counts(&lives, 6).await;
        drop(loops);
        is_released(&lives).await;
        assert_eq!(lives.load(Ordering::SeqCst), 6);
        assert!(given_up.try_recv().is_err());
    }
}

#[actix_rt::test]
async fn a_loop_that_keeps_panicking_is_given_up() {
    for flaky in [flaky_loop, flaky_thread] {
        let (supervisor, mut given_up) = Supervisor::launch();
        let loops = Loops::new(&supervisor);
        let lives = flaky(&loops, usize::MAX);
        let report = poll_until("it is given up", async || given_up.try_recv().ok()).await;
        assert_eq!((report.name, report.failures), ("flaky", 6));
        is_released(&lives).await;
        assert_eq!(lives.load(Ordering::SeqCst), 6, "one life and five restarts");
    }
}

#[actix_rt::test]
async fn a_loop_that_returns_is_not_started_again() {
    let (supervisor, mut given_up) = Supervisor::launch();
    let loops = Loops::new(&supervisor);
    let lives = Arc::new(AtomicUsize::new(0));
    let own = Arc::clone(&lives);
    loops.spawn("short", move || async move { start(&own, 0) });
    is_released(&lives).await;
    assert_eq!(lives.load(Ordering::SeqCst), 1);
    assert!(given_up.try_recv().is_err());
}

#[actix_rt::test]
async fn stopped_loops_hold_nothing_even_if_their_supervisor_has_retired() {
    let (supervisor, _given_up) = Supervisor::launch();
    let loops = Loops::new(&supervisor);
    let running = flaky_loop(&loops, 0);
    counts(&running, 1).await;
    supervisor.retire().await;
    let failing = flaky_loop(&loops, 1);
    let not_begun = flaky_loop(&loops, 0);
    tokio::time::timeout(LIMIT, loops.stop()).await.unwrap();
    assert_eq!([&running, &failing, &not_begun].map(Arc::strong_count), [1; 3]);
}
