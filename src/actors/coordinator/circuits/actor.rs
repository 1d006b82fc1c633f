//! The circuits actor and its messages. It only keeps state: the work runs on other threads.

use super::additions::{Additions, Job, Outcome, Request, Ticket};
use super::checker::Checker;
use super::downloads::Exported;
use super::{CircuitError, CircuitService, UserCircuitView, owner_of};
use crate::runtime::{Ask, CpuPool, JobError, ReplyTo, Supervised, Usage};
use actix::fut::wrap_future;
use actix::{Actor, ActorContext as _, ActorFutureExt, AsyncContext, Context, Handler, Message};
use futures_util::future::LocalBoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use zkpnet_builtin::built_in::BuiltIn;
use zkpnet_ledger::CircuitId;

/// How many requests may wait for one circuit to be loaded.
const LOAD_WAITERS_MAX: usize = 1_024;
/// How long a request waits for a circuit to be loaded, or for the files of a built-in one.
const LOAD_LIMIT: Duration = Duration::from_secs(60);
/// The memory for all loaded circuits.
const LOADED_BYTES_MAX: u64 = 256 << 20;

/// The latest version that was loaded for each name.
pub(super) type Loaded = BTreeMap<CircuitId, Arc<Checker>>;
type LoadResult = Result<Arc<Checker>, CircuitError>;

pub(super) struct Circuits {
    additions: Additions,
    loaded: watch::Sender<Loaded>,
    /// The circuits that are being loaded, with the requests that wait for them.
    loading: BTreeMap<CircuitId, Vec<ReplyTo<LoadResult>>>,
    /// The built-in circuit whose files were read last. A client reads them in many pieces.
    exported: Option<(BuiltIn, Arc<Exported>)>,
}

/// Attaches a request to its addition, and starts that if there is none.
#[derive(Message)]
#[rtype(result = "Result<Ticket, CircuitError>")]
pub(super) struct Join {
    pub(super) request: Request,
    pub(super) work: Work,
}

/// Carries out an addition.
pub(super) type Work = Box<dyn FnOnce(Request, Job) -> LocalBoxFuture<'static, Outcome> + Send>;

/// Says that a client has got the result of an addition.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Delivered(pub(super) Request);

/// Loads a circuit. Requests for one name share a load.
#[derive(Message)]
#[rtype(result = "Result<Arc<Checker>, CircuitError>")]
struct Load {
    id: CircuitId,
    /// Whether the circuit that is loaded already will do.
    is_usable: Box<dyn Fn(&Checker) -> bool + Send>,
    load: Box<dyn FnOnce() -> LocalBoxFuture<'static, LoadResult> + Send>,
}

/// Makes the files of a built-in circuit.
#[derive(Message)]
#[rtype(result = "Result<Arc<Exported>, JobError>")]
pub(super) struct Export {
    pub(super) built_in: BuiltIn,
    pub(super) pool: CpuPool,
}

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Stop;

impl Circuits {
    pub(super) fn new(loaded: watch::Sender<Loaded>) -> Self {
        loaded.send_replace(Loaded::default());
        Self { additions: Additions::new(), loaded, loading: BTreeMap::new(), exported: None }
    }
}

impl CircuitService {
    /// If a load of the same name is running, the result may be another version.
    pub(super) async fn loaded_version(&self, view: UserCircuitView) -> LoadResult {
        let service = self.acting_for(owner_of(&view.circuit.id));
        let judge = service.clone();
        let circuit = view.circuit.clone();
        let load = Load {
            id: circuit.id.clone(),
            is_usable: Box::new(move |known| known.circuit == circuit && judge.suffices(known)),
            load: Box::new(move || Box::pin(async move { service.load(view).await.map(Arc::new) })),
        };
        self.actor.ask(load, LOAD_LIMIT).await?
    }

    pub(super) async fn exported(&self, built_in: BuiltIn) -> Result<Arc<Exported>, CircuitError> {
        Ok(self.actor.ask(Export { built_in, pool: self.pool.clone() }, LOAD_LIMIT).await??)
    }
}

/// Puts a circuit into the cache. Returns those that leave it.
fn keep(loaded: &mut Loaded, checker: Arc<Checker>) -> Vec<Arc<Checker>> {
    checker.usage.note();
    let replaced = loaded.insert(checker.circuit.id.clone(), checker);
    let usages = loaded.iter().map(|(id, checker)| (id.clone(), &checker.usage));
    let excess = Usage::beyond(LOADED_BYTES_MAX, usages);
    excess.iter().filter_map(|id| loaded.remove(id)).chain(replaced).collect()
}

impl Supervised for Circuits {
    const NAME: &'static str = "circuits";
    const MAILBOX_CAPACITY: usize = 1_024;
}

impl Actor for Circuits {
    type Context = Context<Self>;
}

impl Handler<Ask<Join>> for Circuits {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Join>, context: &mut Self::Context) {
        let Join { request, work } = message;
        if let Some(ticket) = self.additions.find(&request, Instant::now()) {
            return reply.send(Ok(ticket));
        }
        let (ticket, job) = match self.additions.begin(&request) {
            Ok(begun) => begun,
            Err(error) => return reply.send(Err(error)),
        };
        reply.send(Ok(ticket));
        let work = wrap_future(work(request.clone(), job));
        context.spawn(work.map(move |outcome, circuits: &mut Self, _| {
            circuits.additions.end(&request, outcome, Instant::now());
        }));
    }
}

impl Handler<Delivered> for Circuits {
    type Result = ();

    fn handle(&mut self, Delivered(request): Delivered, _: &mut Self::Context) {
        self.additions.note_delivery(&request, Instant::now());
    }
}

impl Handler<Ask<Load>> for Circuits {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Load>, context: &mut Self::Context) {
        let Load { id, is_usable, load } = message;
        let known = self.loaded.borrow().get(&id).cloned();
        if let Some(checker) = known.filter(|known| is_usable(known)) {
            return reply.send(Ok(checker));
        }
        let waiting = self.loading.entry(id.clone()).or_default();
        if waiting.len() >= LOAD_WAITERS_MAX {
            let reason = "too many inputs wait for the circuit to be loaded".to_owned();
            return reply.send(Err(CircuitError::Overloaded(reason)));
        }
        waiting.push(reply);
        if waiting.len() > 1 {
            return;
        }
        let load = wrap_future(load());
        context.spawn(load.map(move |result: LoadResult, circuits: &mut Self, _| {
            if let Ok(checker) = &result {
                // Freeing a circuit takes a while, so it happens after readers may go on.
                let mut evicted = Vec::new();
                circuits.loaded.send_modify(|loaded| evicted = keep(loaded, Arc::clone(checker)));
                drop(evicted);
            }
            for reply in circuits.loading.remove(&id).unwrap_or_default() {
                reply.send(result.as_ref().map(Arc::clone).map_err(CircuitError::shared));
            }
        }));
    }
}

impl Handler<Ask<Export>> for Circuits {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Export>, context: &mut Self::Context) {
        let Export { built_in, pool } = message;
        if let Some((_, files)) = self.exported.as_ref().filter(|(kept, _)| *kept == built_in) {
            return reply.send(Ok(Arc::clone(files)));
        }
        let make = async move { pool.run(move || Arc::new(Exported::new(built_in))).await };
        let remember = move |made: Result<Arc<Exported>, JobError>,
                             circuits: &mut Self,
                             _: &mut Context<Self>| {
            circuits.exported = made.as_ref().ok().map(|files| (built_in, Arc::clone(files)));
            reply.send(made);
        };
        context.spawn(wrap_future(make).map(remember));
    }
}

impl Handler<Stop> for Circuits {
    type Result = ();

    fn handle(&mut self, _: Stop, context: &mut Self::Context) {
        context.stop();
    }
}
