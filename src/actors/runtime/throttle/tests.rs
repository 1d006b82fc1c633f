//! Tests of `actors::runtime::throttle`.

use super::*;
use futures_util::FutureExt as _;
use std::pin::pin;
use zkpnet_ledger::TenantId;

const QUIET: QuotaOwner = QuotaOwner::Tenant(TenantId(1));
const BUSY: QuotaOwner = QuotaOwner::Tenant(TenantId(2));
const LARGE: u64 = QUIET_BYTES_MAX + 1;
const MS: Duration = Duration::from_millis(1);

fn flooded(now: Instant) -> State {
    let mut state = State::default();
    let starts: Vec<_> = (0..=AHEAD_MAX).map(|_| state.start(BUSY, now).is_some()).collect();
    assert_eq!(starts, [true, true, true, false]);
    state
}

#[test]
fn a_lone_tenant_never_pauses() {
    let now = Instant::now();
    assert_eq!(flooded(now).pause(BUSY, now), None);
}

#[test]
fn a_busy_tenant_pauses_for_a_quiet_request_and_then_runs_for_half_as_long() {
    let now = Instant::now();
    let mut state = flooded(now);
    let key = state.start(QUIET, now);
    assert_eq!(state.pause(QUIET, now), None);
    assert_eq!(state.pause(BUSY, now), Some(now + PRECEDENCE_FOR));
    state.ahead.retain(|owner, _| Some(*owner) != key);
    assert_eq!(state.pause(BUSY, now + 8 * MS), None);
    state.start(QUIET, now + 9 * MS);
    assert_eq!(state.pause(BUSY, now + 11 * MS), None);
    assert_eq!(state.pause(BUSY, now + 12 * MS), Some(now + 9 * MS + PRECEDENCE_FOR));
}

#[test]
fn requests_that_wait_for_proofs_hold_nobody_up_and_make_nobody_busy() {
    let mut state = State::default();
    let began = Instant::now();
    for step in 0..10 {
        assert!(state.start(QUIET, began + step * PRECEDENCE_FOR).is_some());
    }
    let now = began + 10 * PRECEDENCE_FOR;
    state.mark_busy(BUSY, now);
    assert_eq!(state.pause(BUSY, now), None);
}

#[test]
fn a_tenant_is_quiet_again_after_a_second_and_is_forgotten() {
    let now = Instant::now();
    let mut state = flooded(now);
    assert!(state.start(BUSY, now + BUSY_FOR - MS).is_none());
    assert!(state.start(BUSY, now + BUSY_FOR).is_some());
    state.mark_busy(QUIET, now + BUSY_FOR);
    assert_eq!(state.busy.keys().collect::<Vec<_>>(), [&QUIET]);
}

#[test]
fn a_busy_tenant_keeps_a_third_of_the_time_while_quiet_requests_never_cease() {
    let mut state = State::default();
    let began = Instant::now();
    let mut free = 0;
    for step in 0..1_500 {
        let now = began + step * MS;
        assert!(state.start(QuotaOwner::Tenant(TenantId(10 + u64::from(step))), now).is_some());
        state.mark_busy(BUSY, now);
        free += u32::from(state.pause(BUSY, now).is_none());
    }
    assert_eq!(free, 500);
}

#[test]
fn a_credential_delays_nobody_until_it_is_accepted() {
    let throttle = Throttle::default();
    let client = QuotaOwner::Client(7);
    let now = Instant::now();
    *throttle.0.state.lock() = flooded(now);
    for is_accepted in [false, true] {
        let mut state = throttle.0.state.lock();
        assert_eq!(state.start(client, now).is_some(), is_accepted);
        assert_eq!(state.pause(BUSY, now).is_some(), is_accepted);
        assert_eq!(state.line(BUSY, now).is_some(), is_accepted);
        drop(state);
        throttle.accept(client);
    }
}

#[tokio::test]
async fn a_large_body_goes_on_when_the_quiet_request_ends_and_a_small_one_does_not_pause() {
    let throttle = Throttle::default();
    // A request from the future keeps its precedence however slowly this test runs.
    let key = throttle.0.state.lock().start(QUIET, Instant::now() + Duration::from_secs(3_600));
    let quiet = key.map(|key| Ahead { of: throttle.clone(), key });
    assert!(throttle.pace(BUSY, QUIET_BYTES_MAX).now_or_never().is_some());
    let mut large = pin!(throttle.pace(BUSY, LARGE));
    assert!(large.as_mut().now_or_never().is_none());
    drop(quiet);
    assert!(large.now_or_never().is_some());
}

#[tokio::test]
async fn large_bodies_take_turns_only_beside_another_tenant() {
    let throttle = Throttle::default();
    drop(throttle.start(BUSY, LARGE).await);
    assert!(matches!(throttle.turn(BUSY, LARGE).now_or_never(), Some(None)));
    drop(throttle.start(QUIET, 0).await);
    let first = throttle.turn(BUSY, LARGE).await;
    let mut second = pin!(throttle.turn(BUSY, LARGE));
    // Timers fire only while this test awaits something.
    assert!(first.is_some() && second.as_mut().now_or_never().is_none());
    assert!(matches!(throttle.turn(BUSY, QUIET_BYTES_MAX).now_or_never(), Some(None)));
    assert!(matches!(throttle.turn(QUIET, LARGE).now_or_never(), Some(Some(_))));
    drop(first);
    let second = second.now_or_never().flatten();
    assert!(second.is_some());
    assert!(throttle.turn(BUSY, LARGE).await.is_some(), "a turn lapses");
}

#[tokio::test]
async fn only_a_busy_tenant_takes_turns_to_compute() {
    let throttle = Throttle::default();
    drop(throttle.start(BUSY, LARGE).await);
    drop(throttle.start(QUIET, 0).await);
    assert!(matches!(throttle.turn_to_compute(QUIET).now_or_never(), Some(None)));
    let first = throttle.turn(BUSY, LARGE).await;
    assert!(first.is_some() && throttle.turn_to_compute(BUSY).now_or_never().is_none());
    drop(first);
    assert!(throttle.turn_to_compute(BUSY).await.is_some());
}
