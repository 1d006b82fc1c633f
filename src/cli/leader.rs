//! Requests that only the cluster's leader can fulfil. Any coordinator may be named: the commands
//! follow it to the leader.

use super::client::{CallError, Client, EXCHANGE_TIMEOUT, decode, percent_encode, url_of};
use super::context::{Access, COORDINATOR, Endpoint};
use super::examination::{cluster_id, require_response};
use super::output::cell;
use super::{ExitStatus, Failure, Format, Printer, print_note, print_warning, printable};
use serde::Serialize;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use zkpnet_api::{
    ChangeRequest, ChangeResponse, ClusterResponse, GatewayHealth, MemberDocument, NodeHealth,
};
use zkpnet_base::common::is_usable_address;
use zkpnet_offline::waiting::Waiting;

/// Path of the page that describes the cluster.
pub(super) const CLUSTER_PATH: &str = "/api/v1/cluster";
/// Time limit of a request. It is longer than a coordinator waits for the other members.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of requests for one change. The first coordinator names the leader. A leader that
/// is to be removed transfers its leadership and names the next leader. An election may come in
/// between.
const ATTEMPTS_MAX: usize = 12;
/// The pause before a coordinator is asked again. An election takes a few of these pauses.
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// For so many pauses, a server is asked again although it names a leader that does not answer. In
/// that time, a load balancer finds a new leader, and followers replace a lost one.
const UNREACHED_PAUSES_MAX: u32 = 24;

/// Like `ServiceArgs`, for commands that usually ask a coordinator and not a gateway.
#[derive(Debug, clap::Args)]
pub(super) struct CoordinatorArgs {
    #[command(flatten)]
    access: Access,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

impl CoordinatorArgs {
    pub(super) fn client(&self) -> Result<Client, Failure> {
        self.access.client(COORDINATOR)
    }

    pub(super) fn endpoint(&self) -> Result<Endpoint, Failure> {
        self.access.endpoint(COORDINATOR)
    }

    /// Sends a change. If the coordinator does not lead, follows it to the leader.
    pub(super) fn change(
        &self,
        send: impl Fn(&Client) -> Result<Value, CallError>,
    ) -> Result<Value, Failure> {
        let _waiting = Waiting::new("waiting for the leader");
        self.at_leader(|client| send(&client))
    }

    /// As [`Self::change`], for a command that shows itself what it waits for.
    pub(super) fn at_leader<T>(
        &self,
        send: impl Fn(Client) -> Result<T, CallError>,
    ) -> Result<T, Failure> {
        let endpoint = self.access.endpoint(COORDINATOR)?;
        follow_leader(
            &endpoint.server,
            |server| Ok(send(endpoint.client(server)?)),
            |server| {
                let cluster: ClusterResponse =
                    endpoint.client(server)?.read(CLUSTER_PATH, EXCHANGE_TIMEOUT)?;
                checked_leader(&endpoint, server, cluster.leader_address())
            },
            RETRY_DELAY,
        )
    }

    /// Changes the members of the cluster, or one of its keys.
    pub(super) fn change_cluster(
        &self,
        action: &str,
        body: &impl Serialize,
    ) -> Result<Value, Failure> {
        let path = format!("/api/v1/cluster/{}", percent_encode(action));
        self.change(|client| {
            require_response(client)?;
            client.post(&path, &[], body).map_err(|error| with_coordinator_hint(error, client))
        })
    }

    pub(super) fn printer(&self) -> Printer {
        Printer::new(self.output)
    }
}

/// Requests a change of the cluster, and prints what the leader says about it.
pub(super) fn change(
    service: &CoordinatorArgs,
    action: &str,
    body: &ChangeRequest,
) -> Result<ExitStatus, Failure> {
    let response = service.change_cluster(action, body)?;
    let changed = cell(&body.member);
    service
        .printer()
        .show(&response, |reply: ChangeResponse| with_name(&reply.message, &changed))?;
    Ok(ExitStatus::Done)
}

pub(super) fn change_of(member: &str) -> ChangeRequest {
    ChangeRequest { member: Some(member.to_owned()), ..ChangeRequest::default() }
}

/// Transfers leadership, and says which member leads now.
pub(super) fn transfer(service: &CoordinatorArgs, to: Option<&str>) -> Result<ExitStatus, Failure> {
    let body = ChangeRequest { to: to.map(str::to_owned), ..ChangeRequest::default() };
    let mut response = service.change_cluster("transfer-leader", &body)?;
    let ChangeResponse { member: id, mut message, .. } = decode(&response)?;
    let client = service.client()?;
    let began = Instant::now();
    let mut has_leader = false;
    while began.elapsed() < REQUEST_TIMEOUT {
        let cluster: ClusterResponse =
            client.read(CLUSTER_PATH, REQUEST_TIMEOUT).unwrap_or_default();
        has_leader = cluster.leader.is_some();
        if let Some(MemberDocument { name, term, .. }) = leading(&cluster, id) {
            response["leader"] = json!(name);
            response["term"] = json!(term);
            (message, has_leader) = (format!("{name} leads (term {})", cell(term)), true);
            break;
        }
        // The service that was named has not heard of the election yet.
        std::thread::sleep(RETRY_DELAY);
    }
    if !has_leader {
        return Err(client.lost(&"the leadership was transferred, but no leader answers").into());
    }
    service.printer().print(&response, |_| printable(&message))?;
    Ok(ExitStatus::Done)
}

/// The member with this number, if it leads.
fn leading(cluster: &ClusterResponse, id: Option<u64>) -> Option<&MemberDocument> {
    cluster.members.iter().find(|one| Some(one.id) == id && one.state.as_deref() == Some("Leader"))
}

/// Replaces `the member` in a message by the name or number that the user gave.
pub(super) fn with_name(message: &str, changed: &str) -> String {
    let is_number = changed.parse::<u64>().is_ok();
    let name = if is_number { format!("member {changed}") } else { changed.to_owned() };
    printable(&message.replacen("the member", &name, 1))
}

/// Gateways do not change the cluster. Adds to their refusal which coordinator can be asked.
pub(super) fn with_coordinator_hint(mut error: CallError, client: &Client) -> CallError {
    if let CallError::Problem { detail, code, .. } = &mut error
        && code == "unknown_path"
        && let Some(address) =
            client.read("/health", REQUEST_TIMEOUT).ok().and_then(coordinator_behind)
    {
        *detail += &format!(": --server {}", url_of(&address));
    }
    error
}

/// The address of the leader, or else of another coordinator, if `health` is that of a gateway.
fn coordinator_behind(health: GatewayHealth) -> Option<String> {
    let first = health.coordinators.into_iter().next()?;
    health.leader.or(Some(first.address))
}

/// Sends a change that gateways forward. A coordinator is followed to the leader. A gateway is not,
/// because its clients may not reach the coordinators.
pub(super) fn at_leader_or_gateway<T>(
    endpoint: &Endpoint,
    mut send: impl FnMut(&Client) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let ask = |server: &str| {
        let client = endpoint.client(server)?;
        match send(&client) {
            Err(Failure::Call(error))
                if error.has_code("no_leader") && coordinator_health(&client).is_some() =>
            {
                Ok(Err(error))
            }
            result => result.map(Ok),
        }
    };
    let leader_by = |server: &str| {
        checked_leader(endpoint, server, leader_of_follower(&endpoint.client(server)?))
    };
    follow_leader(&endpoint.server, ask, leader_by, RETRY_DELAY)
}

/// Behind a tunnel or a proxy, the address that `server` names may belong to another service. So it
/// gets no credentials and no inputs before it has responded as a member of the same cluster.
/// Returns its URL.
fn checked_leader(
    endpoint: &Endpoint,
    server: &str,
    leader: Option<String>,
) -> Result<Option<String>, Failure> {
    let Some(leader) = leader.map(|address| endpoint.url_of_member(&address)) else {
        return Ok(None);
    };
    let named = endpoint.client_without_credentials(&leader)?;
    let cluster_of = |node: &Client| match cluster_id(&require_response(node)?) {
        // A proxy may not pass `/health` on, and two missing ids must not count as equal.
        None => {
            node.read::<ClusterResponse>(CLUSTER_PATH, REQUEST_TIMEOUT).map(|page| page.cluster_id)
        }
        id => Ok(id),
    };
    if cluster_of(&named)? != cluster_of(&endpoint.client(server)?)? {
        let reason = format!("{server} names it as the leader, but it is not of that cluster");
        return Err(named.unexpected(reason).into());
    }
    Ok(Some(leader))
}

/// Asks for a backup. Where members have lost their log, only the one that has applied the most can
/// give it, so a refusal is followed to that member.
pub(super) fn at_newest_member<T>(
    endpoint: &Endpoint,
    ask: impl Fn(&Client) -> Result<T, CallError>,
) -> Result<(T, Client), Failure> {
    let client = endpoint.client(&endpoint.server)?;
    let response = ask(&client);
    let should_check_lost_log =
        response.as_ref().err().is_none_or(|error| error.has_code("no_leader"));
    let members = should_check_lost_log.then(|| members_after_lost_log(&client)).flatten();
    let (running, silent): (Vec<_>, Vec<_>) =
        members.iter().flatten().partition(|one| one.reachable);
    for name in silent.into_iter().map(|one| printable(&one.name)) {
        print_warning(&format!("{name} does not answer, and may have tasks that the backup lacks"));
    }
    let error = match response {
        Ok(response) => return Ok((response, client)),
        Err(error) => with_coordinator_hint(error, &client),
    };
    let newest = running.into_iter().max_by_key(|one| one.applied_index);
    let newest = newest
        .and_then(|one| one.http_address.clone())
        .filter(|address| is_usable_address(address));
    let newest = checked_leader(endpoint, &endpoint.server, newest)?.ok_or(error)?;
    print_note(&format!("the backup comes from {newest}, which has newer entries"));
    let client = endpoint.client(&newest)?;
    Ok((ask(&client)?, client))
}

/// All members, if the coordinator has no leader and knows of a lost log.
fn members_after_lost_log(client: &Client) -> Option<Vec<MemberDocument>> {
    let health = coordinator_health(client)?;
    health.raft.filter(|raft| raft.leader_address.is_none())?;
    health.findings.iter().find(|finding| finding.code == "log_lost")?;
    Some(client.read::<ClusterResponse>(CLUSTER_PATH, REQUEST_TIMEOUT).ok()?.members)
}

/// `None` for a gateway, for the leader itself, and during an election.
pub(super) fn leader_of_follower(client: &Client) -> Option<String> {
    coordinator_health(client)
        .filter(|health| health.raft.as_ref().is_none_or(|raft| !raft.is_leader))?;
    client.read::<ClusterResponse>(CLUSTER_PATH, REQUEST_TIMEOUT).ok()?.leader_address()
}

/// `None` for a gateway.
fn coordinator_health(client: &Client) -> Option<NodeHealth> {
    let health = client.get_within("/health", REQUEST_TIMEOUT).ok()?;
    let is_gateway = decode(&health).ok().and_then(coordinator_behind).is_some();
    decode(&health).ok().filter(|_| !is_gateway)
}

/// Asks `server`, then the leader that it names, until one of them gives another answer than
/// `no_leader`.
fn follow_leader<T>(
    server: &str,
    mut ask: impl FnMut(&str) -> Result<Result<T, CallError>, Failure>,
    leader_by: impl Fn(&str) -> Result<Option<String>, Failure>,
    pause: Duration,
) -> Result<T, Failure> {
    let mut server = server.to_owned();
    let mut asked = 1;
    let mut first_refusal = None;
    loop {
        match ask(&server)? {
            Err(CallError::Problem { code, .. }) if code == "no_leader" && asked < ATTEMPTS_MAX => {
            }
            other => return Ok(other?),
        }
        let refused_at = *first_refusal.get_or_insert_with(Instant::now);
        match leader_by(&server) {
            Ok(Some(leader)) if leader != server => server = leader,
            // An election is in progress.
            Ok(_) => std::thread::sleep(pause),
            Err(Failure::Call(CallError::NoResponse { .. }))
                if refused_at.elapsed() < pause * UNREACHED_PAUSES_MAX =>
            {
                std::thread::sleep(pause);
                continue;
            }
            Err(failure) => return Err(failure),
        }
        asked += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;
    use zkpnet_base::client::Cause;

    fn no_leader() -> CallError {
        let text = String::new();
        CallError::Problem {
            status: 503,
            detail: text.clone(),
            code: "no_leader".to_owned(),
            request_id: text.clone(),
            task_id: text,
        }
    }

    #[test]
    fn a_change_follows_a_leader_that_hands_over_before_it_goes() {
        // The follower names the leader. That leader is to be removed, so it transfers its
        // leadership to the third member.
        let asked = RefCell::new(Vec::new());
        let response = follow_leader(
            "http://a",
            |server| {
                asked.borrow_mut().push(server.to_owned());
                Ok(if server == "http://c" { Ok("done") } else { Err(no_leader()) })
            },
            |server| {
                Ok(Some(if server == "http://a" { "http://b" } else { "http://c" }.to_owned()))
            },
            Duration::ZERO,
        );
        assert!(matches!(response, Ok("done")));
        assert_eq!(*asked.borrow(), ["http://a", "http://b", "http://c"]);
    }

    fn unreached_leader(_: &str) -> Result<Option<String>, Failure> {
        let base = "http://leader".to_owned();
        let reason = "no such host".to_owned();
        Err(CallError::NoResponse { base, reason, cause: Cause::Other }.into())
    }

    #[test]
    fn a_load_balancer_is_asked_again_if_the_new_leader_is_out_of_reach() {
        let mut responses = vec![Ok("done"), Err(no_leader())];
        let ask = |server: &str| {
            assert_eq!(server, "http://balancer");
            Ok(responses.pop().unwrap())
        };
        let response = follow_leader("http://balancer", ask, unreached_leader, RETRY_DELAY);
        assert!(matches!(response, Ok("done")));
    }

    #[test]
    fn a_leader_that_stays_out_of_reach_is_named_in_the_error() {
        let refuse = |_: &str| Ok(Err::<(), _>(no_leader()));
        let response =
            follow_leader("http://a", refuse, unreached_leader, Duration::from_millis(1));
        let Err(Failure::Call(error)) = response else { panic!("the change has not failed") };
        assert_eq!(error.to_string(), "no answer from http://leader: no such host");
    }

    #[test]
    fn a_change_is_not_taken_around_for_ever() {
        let asked = RefCell::new(0);
        let response = follow_leader::<()>(
            "http://a",
            |_| {
                *asked.borrow_mut() += 1;
                Ok(Err(no_leader()))
            },
            |server| {
                Ok(Some(if server == "http://a" { "http://b" } else { "http://a" }.to_owned()))
            },
            Duration::ZERO,
        );
        assert!(response.is_err());
        assert_eq!(*asked.borrow(), ATTEMPTS_MAX);
    }

    #[test]
    fn the_new_leader_is_known_when_it_says_that_it_leads() {
        let one = |id: u64, state: &str| json!({"id": id, "state": state});
        let cluster =
            |states: [&str; 2]| json!({"members": [one(1, states[0]), one(2, states[1])]});
        let leader =
            |page: Value| leading(&decode(&page).unwrap(), Some(2)).map(|member| member.id);
        assert_eq!(leader(cluster(["Leader", "Follower"])), None);
        assert_eq!(leader(cluster(["Follower", "Leader"])), Some(2));
        assert_eq!(leader(json!({})), None);
    }

    #[test]
    fn a_message_names_the_member_that_was_changed() {
        let message = "the member was removed; its number is not reused";
        let rest = "was removed; its number is not reused";
        assert_eq!(with_name(message, "coordinator-2"), format!("coordinator-2 {rest}"));
        assert_eq!(with_name(message, "2"), format!("member 2 {rest}"));
        assert_eq!(with_name("the circuit has a new key", ""), "the circuit has a new key");
    }

    #[test]
    fn behind_a_gateway_the_leader_is_named_or_else_another_coordinator() {
        let coordinators = json!([{"address": "a:8090"}, {"address": "b:8090"}]);
        let behind = |leader: Value| {
            coordinator_behind(
                decode(&json!({"leader": leader, "coordinators": coordinators})).unwrap(),
            )
        };
        assert_eq!(behind(json!("b:8090")).as_deref(), Some("b:8090"));
        assert_eq!(behind(Value::Null).as_deref(), Some("a:8090"));
        let of_coordinator = json!({"status": "healthy", "leader": "a"});
        assert_eq!(coordinator_behind(decode(&of_coordinator).unwrap()), None);
    }
}
