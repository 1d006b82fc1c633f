//! Tests of `actors::worker_registry::fleet`.

use super::*;

const SESSION: u64 = 1;

fn worker() -> WorkerId {
    WorkerId::new("worker").unwrap()
}

#[test]
fn failures_in_a_row_pause_a_worker_for_longer_each_time() {
    let (mut failures, mut now) = (FailureTracker::default(), Instant::now());
    let mut pause = PAUSE_MIN;
    for _ in 1..FAILURES_MAX {
        failures.fail(&worker(), SESSION, "x", now);
        assert_eq!(failures.treatment(&worker(), now), Treatment::Normal);
    }
    for _ in 0..10 {
        // Many failures at once count as one, because all these tasks were assigned before the
        // first one failed.
        for _ in 0..100 {
            failures.fail(&worker(), SESSION, "x", now);
        }
        assert_eq!(failures.paused(now).map(|(_, _, rest)| rest).collect::<Vec<_>>(), [pause]);
        assert!(!failures.tick(now + pause - Duration::from_millis(1)));
        now += pause;
        assert!(failures.tick(now), "the scheduler is not told");
        assert_eq!(failures.treatment(&worker(), now), Treatment::OnTrial);
        pause = (pause * 2).min(PAUSE_MAX);
    }
    failures.succeed(&worker());
    assert_eq!(failures.treatment(&worker(), now), Treatment::Normal);
}

#[test]
fn a_worker_that_gives_tasks_back_is_never_paused_for_long() {
    let (mut failures, mut now) = (FailureTracker::default(), Instant::now());
    for _ in 0..20 {
        failures.fail(&worker(), SESSION, GIVEN_BACK, now);
        now += PAUSE_MIN;
        assert_ne!(failures.treatment(&worker(), now), Treatment::Paused);
    }
    assert_eq!(failures.treatment(&worker(), now), Treatment::OnTrial);
}

#[test]
fn a_worker_that_gives_tasks_back_is_still_reported_when_its_trial_begins() {
    let (times, now) = (LeaseTimes { lease: PAUSE_MAX, attempt_max: PAUSE_MAX }, Instant::now());
    let mut fleet = Fleet::<u64>::new(times, Some(Term(1)), now);
    for _ in 0..FAILURES_MAX {
        fleet.failures.fail(&worker(), SESSION, GIVEN_BACK, now);
    }
    let reported = |pauses: u32| {
        let at = now + PAUSE_MIN * pauses + Duration::from_millis(1);
        (fleet.paused(at).count(), fleet.returning(at).count())
    };
    assert_eq!([0, 1, 2].map(reported), [(1, 0), (0, 1), (0, 0)]);
}

#[test]
fn a_new_process_is_on_trial_at_once_and_the_same_one_is_not() {
    let (mut failures, now) = (FailureTracker::default(), Instant::now());
    failures.pause(&worker(), SESSION, "x", now, Duration::ZERO);
    failures.register(&worker(), SESSION);
    assert_eq!(failures.treatment(&worker(), now), Treatment::Paused);
    failures.register(&worker(), 2);
    assert_eq!(failures.treatment(&worker(), now), Treatment::OnTrial);
    failures.tick(now + FORGET_AFTER);
    assert_eq!(failures.treatment(&worker(), now), Treatment::Normal);
}
