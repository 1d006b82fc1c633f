//! Metrics of requests. Each serving thread keeps its metric handles, because every request uses
//! them. A look-up in the recorder allocates labels and takes a lock. That would noticeably slow
//! down a submission, which takes some tens of microseconds.

use metrics::{Counter, Gauge, Histogram};
use std::cell::{LazyCell, RefCell};
use std::collections::HashMap;
use std::time::Duration;
use zkpnet_base::telemetry::table;

thread_local! {
    /// Keyed by the route's pattern, so there are as many entries as routes.
    static ROUTES: RefCell<HashMap<String, Route>> = RefCell::default();
    static IN_FLIGHT: LazyCell<Gauge> = LazyCell::new(|| table::HTTP_IN_FLIGHT.gauge(&[]));
}

/// The metric handles of one route. There are few methods and statuses, so a linear search is
/// fastest.
#[derive(Default)]
struct Route {
    durations: Vec<(&'static str, Histogram)>,
    requests: Vec<((&'static str, u16), Counter)>,
}

/// Records an answered request.
pub(super) fn record(method: &'static str, route: &str, status: u16, elapsed: Duration) {
    ROUTES.with_borrow_mut(|routes| {
        if let Some(known) = routes.get_mut(route) {
            known.record(method, route, status, elapsed);
        } else {
            routes.entry(route.to_owned()).or_default().record(method, route, status, elapsed);
        }
    });
}

impl Route {
    fn record(&mut self, method: &'static str, route: &str, status: u16, elapsed: Duration) {
        match self.durations.iter().find(|(of, _)| *of == method) {
            Some((_, duration)) => duration.record(elapsed),
            None => {
                let duration = table::HTTP_DURATION.histogram(&[method, route]);
                duration.record(elapsed);
                self.durations.push((method, duration));
            }
        }
        match self.requests.iter().find(|(of, _)| *of == (method, status)) {
            Some((_, requests)) => requests.increment(1),
            None => {
                let requests = table::HTTP_REQUESTS.counter(&[method, route, &status.to_string()]);
                requests.increment(1);
                self.requests.push(((method, status), requests));
            }
        }
    }
}

/// Counts a request while it is served. Works also if the client disconnects and the handler is
/// dropped.
pub(super) struct InFlight;

impl InFlight {
    pub(super) fn enter() -> Self {
        IN_FLIGHT.with(|gauge| gauge.increment(1.0));
        Self
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        // When a thread ends, the gauge may be destroyed before the last handlers.
        let _ = IN_FLIGHT.try_with(|gauge| gauge.decrement(1.0));
    }
}
