//! The benchmark of all features runs, and accepts no wrong result. No time is checked here.

use serde_json::json;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::programs::write_script;
use zkpnet_test_support::{repository, said_with, zkpnet};

fn benchmark(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new("python3");
    command.arg("-B").arg(repository().join("benches/features/run.py"));
    command.arg("--zkpnet").arg(zkpnet().get_program());
    command.args(["--tiny", "--seconds", "0", "--peers", "."]).args(arguments);
    command.current_dir(folder).bounded_output().unwrap()
}

/// Its circuit is called `age`.
fn folder_with_a_circuit() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let from = repository().join("tests/fixtures/circom/bn128/age_check");
    let to = folder.path().join("age");
    fs::create_dir(&to).unwrap();
    fs::copy(from.join("own.wasm"), to.join("circuit.wasm")).unwrap();
    for name in ["circuit.zkey", "circuit.r1cs", "input.json"] {
        fs::copy(from.join(name), to.join(name)).unwrap();
    }
    folder
}

#[test]
#[ignore = "needs Python"]
fn the_benchmark_measures_what_is_installed_and_verifies_the_proofs_of_peers() {
    let folder = folder_with_a_circuit();
    let program = zkpnet().get_program().to_str().unwrap().to_owned();
    let rows = "Proofs: (warm task|groth16 prove):|Verification: (groth16|HTTP, with).*age";
    let with_peer = |then: &str, arguments: &[&str]| {
        let peer = format!(r#"'{program}' groth16 prove "$@"; {then}"#);
        write_script(&folder.path().join("prover"), &peer);
        benchmark(folder.path(), arguments)
    };
    let tables = said_with(0, &with_peer("true", &["age", "--rows", rows, "--baseline", &program]));
    for part in [
        "| circuit, constraints | rapidsnark | snarkrs | warm snarkrs | warm task |",
        "| not measured | not measured |",
        "### Proofs on BN254: CPU time over rapidsnark",
        "### Proofs on BN254: CPU time over the baseline",
        "| rapidsnark | not measured |",
        "| rapidsnark's library | not measured |",
    ] {
        assert!(tables.contains(part), "{part} is not in:\n{tables}");
    }
    assert!(!tables.contains("the faster peer"), "{tables}");
    let forgery = "sed -i s/20261217/20261218/ public.json";
    let refusal = said_with(1, &with_peer(forgery, &["age", "--rows", "Proofs: groth16 prove:"]));
    assert!(refusal.contains("Invalid proof") && refusal.contains("| failed |"), "{refusal}");
}

#[test]
#[ignore = "needs Python"]
fn snarkrs_is_timed_by_its_second_warm_proof_and_its_proofs_are_verified() {
    let folder = folder_with_a_circuit();
    let program = zkpnet().get_program().to_str().unwrap().to_owned();
    write_script(&folder.path().join("prover"), &format!(r#"'{program}' groth16 prove "$@""#));
    let with_snarkrs = |then: &str| {
        let times = "printf 'cpu-usage: rep=%s end_ms=0 prove_ms=1 cpu_ms=%s\\n' 1 9000 2 7000 >&2";
        let script = format!(r#"[ "$1" = bench ] && {times} && exit; '{program}' "$@"; {then}"#);
        write_script(&folder.path().join("snarkrs"), &script);
        benchmark(folder.path(), &["age", "--rows", "Proofs: (warm task|groth16 prove):"])
    };
    let tables = said_with(0, &with_snarkrs("true"));
    assert!(tables.contains("| 7.0 s |") && tables.contains("over the faster peer"), "{tables}");
    let refusal = said_with(1, &with_snarkrs("sed -i s/20261217/20261218/ public.json"));
    assert!(refusal.contains("Invalid proof") && refusal.contains("| failed |"), "{refusal}");
}

#[test]
#[ignore = "needs Python and circom"]
fn the_benchmark_generates_its_other_inputs_with_circom() {
    let folder = folder_with_a_circuit();
    let rows = "HTTP: .*JSON|restore: .*tasks|zkey (convert|verify)|phase2|graph";
    let tables = said_with(0, &benchmark(folder.path(), &["age", "--rows", rows]));
    let measured = tables.lines().filter(|line| line.starts_with('|') && line.ends_with("| 1 |"));
    assert_eq!(measured.count(), 6, "{tables}");
}

#[test]
#[ignore = "needs Python"]
fn stored_results_are_summarised_by_their_median_and_worst_case() {
    let folder = tempfile::tempdir().unwrap();
    let cost = |seconds: u32| json!([{"seconds": seconds, "wall_seconds": 1}]);
    // The second result for `a` replaces the first.
    let mut results = Vec::new();
    for (circuit, seconds, other) in [("a", 20, 2), ("b", 9, 20), ("c", 2, 4), ("a", 3, 8)] {
        let features = [
            ("warm task", seconds, "warm snarkrs", other / 2),
            ("`groth16 prove`", seconds + 1, "snarkrs", other),
        ];
        for (feature, seconds, snarkrs, other) in features {
            let mut rounds = json!({"zkpnet": cost(seconds), "baseline": cost(5)});
            rounds["peer"] = cost(10);
            rounds[snarkrs] = cost(other);
            let result = json!({
                "table": "Proofs", "feature": feature, "input": circuit, "peer": "a <peer>",
                "rounds": rounds, "gaps": {}, "curve": "BLS12-381", "processor": "Z80",
            });
            results.push(result.to_string());
        }
    }
    let show = |results: String, more: &[&str]| {
        fs::write(folder.path().join("results"), results).unwrap();
        let arguments = ["--show", "--results", "results", "--picture", "chart.svg"];
        benchmark(folder.path(), &[&arguments[..], more].concat())
    };
    let picture = || fs::read_to_string(folder.path().join("chart.svg")).unwrap();
    let results = results.join("\n");
    let tables = said_with(0, &show(results.clone(), &[]));
    // Over the peer, the faster peer and the baseline. For `b`, snarkrs is not the faster one.
    for rows in [
        "| 0.80 | 0.40 | 0.30 | 0.40 |\n| **worst case** | 2.0 | 1.00 | 0.90 | 1.00 |",
        "| **median** | 0.90 | 0.75 |\n| **worst case** | 1.00 | 1.00 |",
        "| **median** | 0.60 | 0.80 |\n| **worst case** | 1.80 | 2.0 |",
    ] {
        assert!(tables.contains(rows), "{tables}");
    }
    assert_eq!(picture().matches("<rect").count(), 5, "{}", picture());
    for part in ["on BLS12-381", "3 circuits. Z80", ">a &lt;peer&gt;<", ">1<", ">0.8<", ">0.3<"] {
        assert!(picture().contains(part), "{part} is not in:\n{}", picture());
    }
    said_with(0, &show(results.replace("snarkrs", "unknown"), &[]));
    assert_eq!(picture().matches(">not measured<").count(), 2, "{}", picture());
    let incomplete = show(results.clone(), &["--skip", "warm task: b"]);
    assert!(said_with(1, &incomplete).contains("of every circuit"));
    let mixed = show(results.replacen("BLS12-381", "BN254", 1), &[]);
    assert!(said_with(1, &mixed).contains("one curve"));
}
