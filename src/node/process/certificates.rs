//! Reports an expiring certificate in the log and in `/metrics` while there is time to replace it.

use std::time::{Duration, SystemTime};
use zkpnet_actors::runtime::Loops;
use zkpnet_base::telemetry::table;
use zkpnet_base::tls::TlsMaterial;

/// The interval between checks.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// The interval between log messages.
const TELL_EVERY: Duration = Duration::from_secs(24 * 3600);
/// A warning is logged when less than this is left, as for the alert `ZkpnetCertificateEnds`.
const SOON_SECONDS: i64 = 30 * 24 * 3600;

/// Checks each certificate until the loops stop.
pub(in crate::node) fn watch_certificates(
    loops: &Loops,
    all: impl IntoIterator<Item = TlsMaterial>,
) {
    for tls in all {
        loops.spawn("certificate check", move || watch(tls));
    }
}

async fn watch(tls: TlsMaterial) {
    let seconds = table::CERTIFICATE_LEFT.gauge(&[&tls.files().cert.display().to_string()]);
    let mut told: Option<tokio::time::Instant> = None;
    loop {
        let left = seconds_left(&tls);
        seconds.set(left as f64);
        let is_due = told.is_none_or(|told| told.elapsed() >= TELL_EVERY);
        if left < SOON_SECONDS && is_due {
            let file = tls.files().cert.display();
            if left > 0 {
                tracing::warn!(
                    %file,
                    days = left / 86_400,
                    "the certificate ends soon: replace it, and its key"
                );
            } else {
                tracing::error!(
                    %file,
                    "the certificate has ended: no new connection can be made with it"
                );
            }
            told = Some(tokio::time::Instant::now());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Negative if the certificate has expired.
fn seconds_left(tls: &TlsMaterial) -> i64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    tls.ends_at().saturating_sub(i64::try_from(now.as_secs()).unwrap_or(i64::MAX))
}
