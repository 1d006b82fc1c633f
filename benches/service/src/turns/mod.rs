//! `zkpnet-bench turns`: one tenant overloads each shared resource in turn, while another one
//! submits small and large inputs.
//!
//! Idle and loaded phases alternate. Each loaded phase is compared with the idle phases before and
//! after it, so other load on the machine affects both alike.

mod loads;
mod tenant;

use crate::statistics::{Faults, quartiles};
use crate::target::Kind;
use crate::{Outcome, TurnsArgs};
use anyhow::Context as _;
use bytes::Bytes;
pub(crate) use loads::Load;
use loads::{Busy, Fixtures};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenant::Tenant;
use zkpnet_cli::{API_KEY_VARIABLE, Printer, print_note};

/// How many times as long as on an idle service the median submission may take.
const RATIO_MAX: f64 = 3.0;
/// A large input has this many more bytes, so it is stored as a file.
const LARGE_BYTES: usize = 96 << 10;
/// The pause between two submissions of the quiet tenant.
const PAUSE: Duration = Duration::from_millis(20);

/// What the quiet tenant saw in one phase.
#[derive(Default)]
struct Phase {
    /// The milliseconds of the accepted submissions, with small and with large inputs.
    times: [Vec<f64>; 2],
    server_errors: u64,
    /// All failed requests, with the server's errors.
    faults: Faults,
}

struct Quiet {
    tenant: Tenant,
    /// With a small and with a large input.
    bodies: [Bytes; 2],
}

impl Quiet {
    async fn measure(&self, length: Duration) -> Phase {
        let mut phase = Phase::default();
        let ends = Instant::now() + length;
        loop {
            for (size, body) in self.bodies.iter().enumerate() {
                let began = Instant::now();
                let mut result = self.tenant.submit(loads::CIRCUIT, body.clone()).await;
                if let Ok(task) = &result {
                    phase.times[size].push(began.elapsed().as_secs_f64() * 1e3);
                    // Proofs and a growing queue would change what later phases measure.
                    result = self.tenant.cancel(task).await.map(|()| String::new());
                }
                if let Err(failure) = result {
                    phase.server_errors += u64::from(failure.status >= 500);
                    phase.faults.record(&Kind(failure.code));
                }
                tokio::time::sleep(PAUSE).await;
            }
            if Instant::now() >= ends {
                return phase;
            }
        }
    }
}

pub(crate) async fn run(args: &TurnsArgs) -> anyhow::Result<Outcome> {
    let token = match &args.token_file {
        Some(file) => String::from_utf8(loads::read(file)?.into())?,
        None => std::env::var(API_KEY_VARIABLE)
            .with_context(|| format!("name --token-file, or set {API_KEY_VARIABLE}"))?,
    };
    let operator = Tenant::new(&args.server, token.split_whitespace().next().unwrap_or_default())?;
    let fixtures = Fixtures::read(&args.fixtures)?;
    let bodies = [0, LARGE_BYTES].map(|padding| fixtures.submission(padding));
    let quiet = Quiet { tenant: operator.create("quiet").await?, bodies };
    fixtures.add_circuit(&quiet.tenant).await?;
    let busy = Arc::new(Busy::new(operator.create("busy").await?, fixtures, args).await?);
    // The first submission loads the circuit.
    quiet.measure(Duration::ZERO).await;
    let mut before = quiet.measure(args.phase).await;
    let mut rows = Vec::new();
    let all = <Load as clap::ValueEnum>::value_variants().iter();
    for &load in all.filter(|load| args.only.is_empty() || args.only.contains(load)) {
        let running = match busy.start(load).await {
            Ok(running) => running,
            Err(reason) => {
                print_note(&format!("{} is left out: {reason:#}", load.name()));
                continue;
            }
        };
        let loaded = quiet.measure(args.phase).await;
        let responses = running.finish().await?;
        let after = quiet.measure(args.phase).await;
        print_note(&format!("{}: the busy tenant got {}", load.name(), responses.text()));
        rows.push(row(load, [&before, &after], &loaded, &responses));
        before = after;
    }
    let is_met = !rows.is_empty() && rows.iter().all(|row| row["met"] == true);
    let report = json!({"ratio_max": RATIO_MAX, "met": is_met, "loads": rows});
    Printer::new(args.output).print(&report, |_| table(&rows))?;
    Ok(if is_met { Outcome::Measured } else { Outcome::Missed })
}

fn row(load: Load, idle: [&Phase; 2], loaded: &Phase, responses: &Faults) -> Value {
    let [small, large] = [0, 1].map(|size| {
        let [_, idle, _] = quartiles(&idle.map(|phase| phase.times[size].as_slice()).concat());
        let [_, median, _] = quartiles(&loaded.times[size]);
        let count = loaded.times[size].len();
        json!({"idle_ms": idle, "loaded_ms": median, "ratio": median / idle, "count": count})
    });
    // The work of a load can last into the phase after it.
    let [_, after] = idle;
    let mut faults = loaded.faults.clone();
    faults.merge(&after.faults);
    let is_quick = |times: &Value| times["ratio"].as_f64().is_some_and(|ratio| ratio <= RATIO_MAX);
    json!({
        "load": load.name(), "met": faults.is_empty() && is_quick(&small) && is_quick(&large),
        "server_errors": loaded.server_errors + after.server_errors, "errors": faults.json(),
        "small": small, "large": large, "busy_tenant": responses.json(),
    })
}

fn table(rows: &[Value]) -> String {
    let times = |times: &Value| {
        let [idle, loaded, ratio] =
            ["idle_ms", "loaded_ms", "ratio"].map(|name| times[name].as_f64().unwrap_or(f64::NAN));
        format!("{idle:>10.1} {loaded:>9.1} {ratio:>7.2}")
    };
    let mut text = format!(
        "The quiet tenant's median submission, in ms\n{:<18}{:>29}{:>29}\n{:<13}{:>5} {both} {both}\n",
        "",
        "small input",
        "large input",
        "load",
        "5xx",
        both = format_args!("{:>10} {:>9} {:>7}", "idle", "loaded", "ratio"),
    );
    for row in rows {
        let verdict = match row["met"] == true {
            true => String::new(),
            false => format!("  missed; errors: {}", row["errors"]),
        };
        text += &format!(
            "{:<13}{:>5} {} {}{verdict}\n",
            row["load"].as_str().unwrap_or_default(),
            row["server_errors"].as_u64().unwrap_or_default(),
            times(&row["small"]),
            times(&row["large"]),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_load_misses_the_target_by_its_ratio_by_an_error_or_without_submissions() {
        let phase =
            |times: &[f64]| Phase { times: [vec![1.0], times.to_vec()], ..Phase::default() };
        let idle = [phase(&[1.0, 2.0]), phase(&[3.0])];
        let of = |loaded| row(Load::Inputs, idle.each_ref(), &loaded, &Faults::default());
        let within = of(phase(&[5.0, 6.0, 90.0]));
        assert_eq!((&within["met"], &within["large"]["ratio"]), (&json!(true), &json!(3.0)));
        let mut refused = phase(&[2.0]);
        refused.faults.record(&Kind("overloaded".to_owned()));
        for missed in [phase(&[6.1]), phase(&[]), refused].map(of) {
            assert!(table(&[missed]).contains("missed"));
        }
    }
}
