//! Webhooks: sends messages to the servers of tenants when tasks end.
//!
//! The ledger creates the messages, and decides when a failed one is sent again. While this node
//! leads, the actor sends what is due and reports the results. A message may be sent twice after a
//! change of leaders, with the same id.
//!
//! Messages are signed as Standard Webhooks 1.0.0 describes. Tenants choose the URLs, so the sender
//! connects only to public addresses, follows no redirects and ignores the bodies of answers.

mod windows;

use super::raft_node::{
    Committed, Completeness, LeadershipChanged, RaftNodeHandle, Subscriber, leading_term,
};
use crate::runtime::{Supervised, SupervisorHandle};
use actix::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message, SpawnHandle};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use getrandom::SysRng;
use hmac::{Hmac, KeyInit as _, Mac as _};
use hyper::header::{CONTENT_TYPE, USER_AGENT};
use hyper::{Request, Uri};
use rand_core::{Rng as _, UnwrapErr};
use sha2::Sha256;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use windows::Windows;
use zeroize::Zeroizing;
use zkpnet_base::client::{RestrictedClient, retry_after_ms};
use zkpnet_base::telemetry::table;
use zkpnet_base::tls::Authorities;
use zkpnet_ledger::{
    BodyKey, Command, Delivery, DeliveryId, Event, Ledger, SendReport, SendResult, Task, TaskId,
    TaskStatus, TenantId, Term, UnixMillis, Webhook, WebhookCommand, WebhookId,
};
use zkpnet_sealing::{DataKey, SealError};

/// The time limit of one attempt, from the resolution of the name to the head of the answer.
const SEND_LIMIT: Duration = Duration::from_secs(15);
/// The least time between two commands with reports, so that many share one.
const STORE_PAUSE: Duration = Duration::from_millis(20);
/// The pause after reports that could not be stored.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The longest time until the actor looks for due messages again.
const SLEEP_MAX: Duration = Duration::from_secs(60);
const SECRET_BYTES: usize = 32;

/// The addresses that the sender may call.
pub struct Receivers {
    /// Trusted in addition to those of browsers.
    pub authorities: Option<Authorities>,
    pub allows_private: bool,
    /// The most open connections, and so the most messages in progress.
    pub connections_max: usize,
}

/// The task that a message is about.
pub struct EndedTask {
    pub task: Task,
    /// The proof's compressed encoding, if the task is completed.
    pub proof: Option<Vec<u8>>,
}

/// Writes the body of a message. The task is absent if the ledger has deleted it.
pub type WriteBody = dyn Fn(&Delivery, Option<&EndedTask>) -> MessageBody + Send + Sync;

pub struct MessageBody {
    pub text: String,
    /// False if it only names the task.
    pub has_task: bool,
}

/// What requests that change webhooks need.
#[derive(Clone)]
pub struct WebhooksHandle {
    data_key: DataKey,
    allows_private: bool,
}

/// A secret that was just made. Its text is shown once.
pub struct NewSecret {
    pub text: Zeroizing<String>,
    pub sealed: Vec<u8>,
}

fn text_of(secret: &[u8]) -> Zeroizing<String> {
    Zeroizing::new(format!("whsec_{}", STANDARD.encode(secret)))
}

impl WebhooksHandle {
    /// # Errors
    /// Never for a secret of this length.
    pub fn new_secret(&self, webhook: WebhookId) -> Result<NewSecret, SealError> {
        let mut secret = Zeroizing::new([0_u8; SECRET_BYTES]);
        UnwrapErr(SysRng).fill_bytes(secret.as_mut_slice());
        let sealed = self.data_key.seal(sealing_id(webhook), secret.as_slice(), SECRET_BYTES)?;
        Ok(NewSecret { text: text_of(secret.as_slice()), sealed })
    }

    pub(crate) fn secret_text(
        &self,
        webhook: WebhookId,
        sealed: &[u8],
    ) -> Result<Zeroizing<String>, zkpnet_sealing::OpenError> {
        Ok(text_of(&self.data_key.open(sealing_id(webhook), sealed)?))
    }

    /// Checks the URL of a new webhook. The addresses of a host name are checked before each
    /// connection, because they can change.
    ///
    /// # Errors
    /// Says what the URL must be.
    pub fn check_url(&self, text: &str) -> Result<(), &'static str> {
        const EXPECTED: &str = "must be a URL such as https://example.com/hook";
        let uri: Uri = text.parse().map_err(|_| EXPECTED)?;
        let host = uri.host().filter(|host| !host.is_empty()).ok_or(EXPECTED)?;
        if text.len() > Webhook::URL_BYTES_MAX {
            return Err("is too long");
        }
        if uri.authority().is_some_and(|authority| authority.as_str().contains('@')) {
            return Err("must not contain a user or a password");
        }
        let ip = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
        let is_private = ip.is_ok_and(|ip| !is_public(ip));
        match uri.scheme_str() {
            Some("http" | "https") if self.allows_private => Ok(()),
            Some("https") if is_private => {
                Err("must have a public address (webhooks.allow_private)")
            }
            Some("https") => Ok(()),
            _ => Err("must begin with https://"),
        }
    }
}

/// The id for which the secrets of a webhook are encrypted. No task has it, because the first half
/// of a task's id contains a time.
pub(super) const fn sealing_id(webhook: WebhookId) -> TaskId {
    TaskId(uuid::Uuid::from_u64_pair(0, webhook.0))
}

pub struct Webhooks {
    raft: RaftNodeHandle,
    sender: Arc<Sender>,
    term: Option<Term>,
    /// Messages that are being sent, and those whose report is not stored yet.
    busy: BTreeSet<DeliveryId>,
    windows: Windows,
    reports: Vec<SendReport>,
    is_storing: bool,
    /// The webhook that had its turn last.
    latest: (TenantId, WebhookId),
    timer: Option<SpawnHandle>,
}

/// Reports, and whether they were stored.
type Stored = (Vec<SendReport>, bool);

#[derive(Message)]
#[rtype(result = "()")]
struct Wake;

impl Webhooks {
    /// Starts the actor, which waits for leadership.
    ///
    /// # Errors
    /// If TLS cannot be set up.
    pub async fn launch(
        Receivers { authorities, allows_private, connections_max }: Receivers,
        supervisor: &SupervisorHandle,
        raft: RaftNodeHandle,
        data_key: DataKey,
        write_body: Arc<WriteBody>,
    ) -> Result<WebhooksHandle, rustls::Error> {
        for outcome in ["delivered", "refused", "unanswered"] {
            table::WEBHOOK_ATTEMPTS.counter(&[outcome]).increment(0);
        }
        let is_allowed: fn(IpAddr) -> bool = if allows_private { |_| true } else { is_public };
        let client = RestrictedClient::new(authorities, is_allowed, connections_max)?;
        let sender = Sender { raft: raft.clone(), client, data_key: data_key.clone(), write_body };
        let factory_raft = raft.clone();
        let sender = Arc::new(sender);
        let factory = move || Self {
            raft: factory_raft.clone(),
            sender: Arc::clone(&sender),
            term: None,
            busy: BTreeSet::new(),
            windows: Windows::new(connections_max),
            reports: Vec::new(),
            is_storing: false,
            latest: (TenantId::DEFAULT, WebhookId(0)),
            timer: None,
        };
        let address = supervisor.supervise(factory).await;
        let subscriber =
            Subscriber::new(&address, |event| matches!(event, Event::DeliveriesChanged));
        if let Err(error) = raft.subscribe(subscriber) {
            tracing::error!(%error, "webhooks will not be notified of new messages");
        }
        Ok(WebhooksHandle { data_key, allows_private })
    }

    /// Sends what is due, as far as there is room. Each report leads to another call.
    fn send_due(&mut self, context: &mut Context<Self>) {
        if let Some(timer) = self.timer.take() {
            context.cancel_future(timer);
        }
        if self.term.is_none() {
            return;
        }
        let now = self.raft.now();
        let look = |ledger: &Ledger| {
            (
                choose(ledger, now, &self.busy, &self.windows, self.latest),
                ledger.next_delivery_after(now),
            )
        };
        let (chosen, next_at) = self.raft.with_ledger(look);
        for due in chosen {
            let id = due.delivery.id;
            self.busy.insert(id);
            self.latest = (id.tenant, id.webhook);
            let sender = Arc::clone(&self.sender);
            let began = Instant::now();
            let work = actix::fut::wrap_future(async move { sender.send(due).await });
            context.spawn(work.map(move |report: SendReport, webhooks: &mut Self, context| {
                webhooks.windows.note(&report, began.elapsed());
                webhooks.reports.push(report);
                webhooks.store(context);
            }));
        }
        self.windows.forget_idle(&self.busy);
        self.timer = next_at.map(|at| {
            let pause = Duration::from_millis(at.0.saturating_sub(now.0)).min(SLEEP_MAX);
            context.notify_later(Wake, pause)
        });
    }

    /// Stores the reports. Those that come meanwhile share the next command.
    fn store(&mut self, context: &mut Context<Self>) {
        if self.is_storing || self.reports.is_empty() {
            return;
        }
        let reports = std::mem::take(&mut self.reports);
        if self.term.is_none() {
            // The next leader sends these messages again.
            self.release(&reports);
            return;
        }
        self.is_storing = true;
        let change = WebhookCommand::NoteSent { reports: reports.clone(), at: self.raft.now() };
        let raft = self.raft.clone();
        let work = actix::fut::wrap_future(async move {
            let stored = raft.propose(Command::Webhook(Box::new(change))).await;
            if let Err(error) = &stored {
                tracing::debug!(%error, "reports about webhooks are not stored");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            (reports, stored.is_ok())
        });
        context.spawn(work.map(|(reports, is_stored): Stored, webhooks: &mut Self, context| {
            if is_stored {
                webhooks.release(&reports);
            } else {
                webhooks.reports.extend(reports);
            }
            webhooks.send_due(context);
            context.run_later(STORE_PAUSE, |webhooks, context| {
                webhooks.is_storing = false;
                webhooks.store(context);
            });
        }));
    }

    fn release(&mut self, reports: &[SendReport]) {
        for report in reports {
            self.busy.remove(&report.delivery);
        }
    }
}

impl Supervised for Webhooks {
    const NAME: &'static str = "webhooks";
    const MAILBOX_CAPACITY: usize = 1024;
}

impl Actor for Webhooks {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        let close = |webhooks: &mut Self, _: &mut _| webhooks.sender.client.close_expired();
        context.run_interval(Duration::from_secs(1), close);
        self.term = leading_term(&self.raft.leadership());
        self.send_due(context);
    }
}

impl Handler<LeadershipChanged> for Webhooks {
    type Result = ();

    fn handle(&mut self, message: LeadershipChanged, context: &mut Self::Context) {
        self.term = leading_term(&message);
        self.send_due(context);
    }
}

impl Handler<Committed> for Webhooks {
    type Result = ();

    fn handle(&mut self, message: Committed, context: &mut Self::Context) {
        if message.completeness == Completeness::AfterGap {
            self.term = leading_term(&self.raft.leadership());
        }
        self.send_due(context);
    }
}

impl Handler<Wake> for Webhooks {
    type Result = ();

    fn handle(&mut self, _: Wake, context: &mut Self::Context) {
        self.timer = None;
        self.send_due(context);
    }
}

/// A message that is due.
struct Due {
    webhook: Webhook,
    delivery: Delivery,
    /// `None` if the ledger no longer has the task. The proof is not read yet.
    ended: Option<EndedTask>,
}

/// The messages that can be sent now, besides those that are busy.
fn choose(
    ledger: &Ledger,
    now: UnixMillis,
    busy: &BTreeSet<DeliveryId>,
    windows: &Windows,
    latest: (TenantId, WebhookId),
) -> Vec<Due> {
    let mut chosen: Vec<Due> = Vec::new();
    let mut of_tenants: BTreeMap<TenantId, usize> = BTreeMap::new();
    busy.iter().for_each(|id| *of_tenants.entry(id.tenant).or_default() += 1);
    for (webhook, deliveries) in ledger.due_deliveries(now, latest) {
        let free = windows.total.saturating_sub(busy.len() + chosen.len());
        if free == 0 {
            break;
        }
        let of_tenant = of_tenants.entry(webhook.tenant).or_default();
        let of_webhook = busy.range(DeliveryId::all_of(webhook.tenant, webhook.id)).count();
        // A tenant leaves as many places free as it uses, so that others always find some.
        let capacity = free.saturating_sub(*of_tenant).div_ceil(2);
        let capacity = capacity.min(windows.of(webhook).saturating_sub(of_webhook));
        let idle = deliveries.filter(|delivery| !busy.contains(&delivery.id));
        let before = chosen.len();
        chosen.extend(idle.take(capacity).map(|delivery| {
            let ended = delivery.about.as_ref().and_then(|end| {
                let task = ledger.task(end.task).filter(|task| task.status() == end.status)?;
                let mut task = task.clone();
                crate::coordinator::circuits::hide_unproven_outputs(ledger, &mut task);
                Some(EndedTask { task, proof: None })
            });
            Due { webhook: webhook.clone(), delivery: delivery.clone(), ended }
        }));
        *of_tenant += chosen.len() - before;
    }
    chosen
}

/// Sends single messages.
struct Sender {
    raft: RaftNodeHandle,
    client: RestrictedClient,
    data_key: DataKey,
    write_body: Arc<WriteBody>,
}

impl Sender {
    async fn send(&self, mut due: Due) -> SendReport {
        if let Some(EndedTask { task, proof, .. }) = &mut due.ended
            && task.status() == TaskStatus::Completed
        {
            *proof = self.raft.body(BodyKey::Proof(task.id)).await.ok().flatten();
        }
        // Without its proof, a completed task would look whole. The message then names it only.
        due.ended
            .take_if(|ended| ended.task.status() == TaskStatus::Completed && ended.proof.is_none());
        let MessageBody { text, has_task } = (self.write_body)(&due.delivery, due.ended.as_ref());
        let response = match self.request(&due, text) {
            Ok(request) => {
                let sent = self.client.send(due.webhook.tenant.0, request, SEND_LIMIT).await;
                sent.map_err(|error| error.reason())
            }
            Err(reason) => Err(reason),
        };
        let (result, retry_after_ms) = match response {
            Ok(response) => (
                SendResult::Answered(response.status.as_u16()),
                retry_after_ms(&response.headers, self.raft.now().0),
            ),
            Err(reason) => (SendResult::no_answer(&reason), None),
        };
        if let Some(ended) = due.ended.as_ref().filter(|_| has_task && result.is_success()) {
            self.raft.note_received(ended.task.id);
        }
        let outcome = match &result {
            SendResult::NoAnswer(_) => "unanswered",
            answered if answered.is_success() => "delivered",
            SendResult::Answered(_) => "refused",
        };
        table::WEBHOOK_ATTEMPTS.counter(&[outcome]).increment(1);
        let delivery = due.delivery.id;
        let attempt = due.delivery.attempts.saturating_add(1);
        SendReport { delivery, attempt, result, retry_after_ms }
    }

    fn request(&self, due: &Due, body: String) -> Result<Request<Bytes>, String> {
        let Due { webhook, delivery, .. } = due;
        let now = self.raft.now();
        let id = delivery.id.message.to_string();
        let timestamp = now.0 / 1000;
        let mut signatures = Vec::new();
        for secret in webhook.secrets.iter().filter(|secret| secret.is_valid(now)) {
            let opened = self.data_key.open(sealing_id(webhook.id), &secret.sealed);
            let secret = opened.map_err(|error| {
                tracing::error!(%error, "the secret of a webhook cannot be decrypted");
                "the service cannot decrypt the webhook's secret".to_owned()
            })?;
            signatures.extend(signature(&secret, &id, timestamp, body.as_bytes()));
        }
        let request = Request::post(&*webhook.url)
            .header(CONTENT_TYPE, "application/json")
            .header(USER_AGENT, concat!("zkpnet/", env!("CARGO_PKG_VERSION")))
            .header("webhook-id", id)
            .header("webhook-timestamp", timestamp)
            .header("webhook-signature", signatures.join(" "));
        request.body(Bytes::from(body)).map_err(|error| error.to_string())
    }
}

/// Signs a message. The result is never `None`, because HMAC takes secrets of every length.
fn signature(secret: &[u8], id: &str, timestamp: u64, body: &[u8]) -> Option<String> {
    let mac = Hmac::<Sha256>::new_from_slice(secret).ok()?;
    let mac = mac.chain_update(format!("{id}.{timestamp}.")).chain_update(body);
    Some(format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes())))
}

/// Whether an address belongs to the public internet.
fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => is_public_v4(ip),
        IpAddr::V6(ip) => is_public_v6(ip),
    }
}

/// All addresses except those that IANA has reserved for special purposes.
const fn is_public_v4(ip: Ipv4Addr) -> bool {
    let [a, b, c, _] = ip.octets();
    !matches!(
        (a, b, c),
        (0 | 10 | 127 | 224..=255, _, _)
            | (100, 64..=127, _)
            | (169, 254, _)
            | (172, 16..=31, _)
            | (192, 168, _)
            | (192, 0, 0 | 2)
            | (192, 88, 99)
            | (198, 18 | 19, _)
            | (198, 51, 100)
            | (203, 0, 113)
    )
}

/// Addresses in 2000::/3, except for protocols, documentation and 6to4. Addresses that contain one
/// of IPv4 are thus refused, too: they could lead to a private one.
const fn is_public_v6(ip: Ipv6Addr) -> bool {
    let [a, b, ..] = ip.segments();
    let is_special =
        matches!((a, b), (0x2001, 0..=0x1ff | 0xdb8) | (0x2002, _) | (0x3fff, 0..=0xfff));
    a & 0xe000 == 0x2000 && !is_special
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::{LogIndex, LogPosition, Quota, RulesVersion, TenantName};

    #[test]
    fn the_signature_is_that_of_the_standard() {
        let secret = STANDARD.decode("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let id = "msg_p5jXN8AQM9LWM0D4loKWxJek";
        let signature = signature(&secret, id, 1_614_265_330, br#"{"test": 2432232314}"#);
        assert_eq!(signature.unwrap(), "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
    }

    #[test]
    fn two_tenants_with_many_due_messages_leave_room_for_others() {
        let mut ledger = Ledger::default();
        let mut index = 0;
        let now = UnixMillis(1_000);
        let mut apply = |command| {
            index += 1;
            let at = LogPosition { term: Term(1), index: LogIndex(index) };
            ledger.apply(at, &command).reply.unwrap();
        };
        apply(Command::RaiseRules { to: RulesVersion::NEWEST });
        for (tenant, webhooks, messages) in [(1, 10, 64), (2, 10, 64), (3, 1, 1)] {
            let name = TenantName::new(&format!("tenant-{tenant}")).unwrap();
            apply(Command::AddTenant { name, quota: Quota::default(), at: now });
            let tenant = TenantId(tenant);
            for number in 0..webhooks {
                let id = WebhookId(tenant.0 * 100 + number);
                let webhook = Webhook {
                    id,
                    tenant,
                    url: "https://shop.example/hook".into(),
                    events: Vec::new(),
                    secrets: Vec::new(),
                    created_at: now,
                    is_disabled: false,
                    dropped: 0,
                };
                apply(Command::Webhook(Box::new(WebhookCommand::Add(webhook))));
                for message in 0..messages {
                    let subject = uuid::Uuid::from_u64_pair(id.0, message);
                    let test = WebhookCommand::Test { tenant, webhook: id, subject, at: now };
                    apply(Command::Webhook(Box::new(test)));
                }
            }
        }
        let windows = Windows::new(512);
        let chosen = choose(&ledger, now, &BTreeSet::new(), &windows, (TenantId(0), WebhookId(0)));
        let of = |tenant| chosen.iter().filter(|due| due.webhook.tenant == tenant).count();
        assert_eq!([1, 2, 3].map(|tenant| of(TenantId(tenant))), [256, 128, 1]);
        let busy = chosen.iter().map(|due| due.delivery.id).collect();
        assert!(choose(&ledger, now, &busy, &windows, (TenantId(0), WebhookId(0))).is_empty());
    }

    #[test]
    fn only_addresses_of_the_public_internet_are_called() {
        for ip in ["1.1.1.1", "100.63.0.1", "172.32.0.1", "192.0.1.1", "223.255.255.255"] {
            assert!(is_public(ip.parse().unwrap()), "{ip}");
        }
        for ip in ["2606:4700::1111", "2001:200::1", "2a00::1", "3ffe::1"] {
            assert!(is_public(ip.parse().unwrap()), "{ip}");
        }
        for ip in [
            "0.0.0.0",
            "10.1.2.3",
            "100.64.0.1",
            "127.0.0.1",
            "169.254.169.254",
            "172.16.0.1",
            "192.0.2.1",
            "192.168.1.1",
            "198.18.0.1",
            "198.51.100.1",
            "203.0.113.1",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::7f00:1",
            "::ffff:10.0.0.1",
            "64:ff9b::a00:1",
            "64:ff9b:1::1",
            "100::1",
            "2001::1",
            "2001:db8::1",
            "2002:a00:1::1",
            "3fff::1",
            "fc00::1",
            "fd12::1",
            "fe80::1",
            "fec0::1",
            "ff02::1",
        ] {
            assert!(!is_public(ip.parse().unwrap()), "{ip}");
        }
    }

    #[test]
    fn a_url_must_be_public_https_unless_private_addresses_are_allowed() {
        let data_key = DataKey::from_bytes(&[7; 32]);
        let handle = |allows_private| WebhooksHandle { data_key: data_key.clone(), allows_private };
        for url in
            ["https://shop.example", "https://shop.example:8443/hook?a=b", "https://1.1.1.1/"]
        {
            assert_eq!(handle(false).check_url(url), Ok(()), "{url}");
        }
        for url in ["http://shop.example/", "https://127.0.0.1/", "https://[::1]:80/hook"] {
            assert!(handle(false).check_url(url).is_err(), "{url}");
            assert_eq!(handle(true).check_url(url), Ok(()), "{url}");
        }
        let long = format!("https://shop.example/{}", "a".repeat(Webhook::URL_BYTES_MAX));
        for url in ["", "/hook", "shop.example", "ftp://shop.example/", "https://a:b@c/", &long] {
            assert!(handle(true).check_url(url).is_err(), "{url}");
        }
    }
}
