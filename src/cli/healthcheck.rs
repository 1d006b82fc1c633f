//! `zkpnet healthcheck`: checks one node and exits with 0 or 1. Container images have no `curl`.

use super::client::{CallError, Client, on_this_machine, with_scheme};
use super::{ExitStatus, Failure, print_error, print_line};
use std::time::Duration;
use tokio::time::Instant;

/// Default ports of the roles: a gateway or `zkpnet dev`, a coordinator, a worker. A container runs
/// one of them, and the image knows neither which nor whether it serves HTTPS.
const USUAL_PORTS: [u16; 3] = [8080, 8090, 8070];
/// Time limit of the whole check. It is below the limits in docker/Dockerfile and the compose
/// files.
const LIMIT: Duration = Duration::from_secs(5);

/// Arguments of `zkpnet healthcheck`.
#[derive(Debug, clap::Args)]
pub struct HealthcheckArgs {
    /// The node's address; by default the first of http://127.0.0.1:8080, 8090 and 8070 that
    /// answers (gateway or dev, coordinator, worker), or else of the same with https. [::1] is
    /// tried, too. Any certificate is accepted
    #[arg(long, env = super::SERVER_VARIABLE, value_name = "URL")]
    server: Option<String>,
    /// Check whether the node accepts requests (/readyz), not only whether it is alive (/livez)
    #[arg(long)]
    ready: bool,
}

pub(super) fn check_health(args: &HealthcheckArgs) -> Result<ExitStatus, Failure> {
    let path = if args.ready { "/readyz" } else { "/livez" };
    let began = Instant::now();
    let has_ca_file = std::env::var_os(super::CA_VARIABLE).is_some_and(|file| !file.is_empty());
    let named = args.server.as_deref().map(|server| with_scheme(server, has_ca_file));
    let servers = named.map_or_else(usual_servers, |server| vec![server]);
    let clients = servers
        .iter()
        .map(|server| Client::local(server))
        .collect::<Result<Vec<_>, _>>()
        .map_err(Failure::Usage)?;
    match first_answer(&clients, |client| client.probe(path, LIMIT.saturating_sub(began.elapsed())))
    {
        Ok(()) => {
            print_line("ok")?;
            Ok(ExitStatus::Done)
        }
        Err(errors) => {
            errors.iter().for_each(|error| print_error(&error.to_string()));
            // Docker accepts only 1 as the code for "unhealthy".
            Ok(ExitStatus::No)
        }
    }
}

fn usual_servers() -> Vec<String> {
    let addresses = USUAL_PORTS.map(on_this_machine);
    let urls = |scheme: &str| addresses.map(|address| format!("{scheme}://{address}"));
    [urls("http"), urls("https")].concat()
}

/// Probes the servers one after the other until one answers, with success or not. If none does,
/// returns all errors.
fn first_answer<S>(
    servers: &[S],
    probe: impl Fn(&S) -> Result<(), CallError>,
) -> Result<(), Vec<CallError>> {
    let mut errors = Vec::new();
    for server in servers {
        match probe(server) {
            Ok(()) => return Ok(()),
            Err(error @ CallError::NoResponse { .. }) => errors.push(error),
            Err(response) => return Err(vec![response]),
        }
    }
    Err(errors)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Probes nodes that answer with 200, with another status, or not at all.
    fn ask(nodes: &[Option<u16>]) -> Result<(), Vec<CallError>> {
        first_answer(nodes, |node| match node {
            Some(200) => Ok(()),
            Some(status) => Err(CallError::Unexpected {
                base: "a".to_owned(),
                reason: format!("status {status}"),
            }),
            None => Err(CallError::NoResponse {
                base: "a".to_owned(),
                reason: "refused".to_owned(),
                cause: zkpnet_base::client::Cause::Other,
            }),
        })
    }

    #[test]
    fn the_first_node_that_answers_is_the_one_that_is_asked() {
        assert!(ask(&[Some(200), Some(503), None]).is_ok());
        assert!(ask(&[None, None, Some(200)]).is_ok());
        // The second node answers that it is not ready. The third one's answer does not replace
        // that.
        let refused = ask(&[None, Some(503), Some(200)]);
        assert!(
            refused
                .is_err_and(|errors| matches!(errors.as_slice(), [CallError::Unexpected { .. }]))
        );
        assert!(ask(&[None, None, None]).is_err_and(|errors| errors.len() == 3));
    }
}
