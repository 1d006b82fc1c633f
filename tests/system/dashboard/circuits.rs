//! Adding, trying, replacing and removing circuits in the browser, and the page of their tasks.

use crate::dashboard::browser::Browser;
use crate::dashboard::{get, url};
use serde_json::{Value, json};
use std::path::Path;
use zkpnet_test_support::{Client, DevNode, succeeded, zkpnet};

pub(crate) fn fixture(name: &str) -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(name).display().to_string()
}

fn age_check(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| fixture(&format!("circom/bn128/age_check/{name}"))).collect()
}

fn text(file: &str) -> String {
    std::fs::read_to_string(fixture(file)).unwrap()
}

/// Fills in the form that adds a circuit, with one choice for each list of files.
fn choose(browser: &mut Browser, client: &Client, name: &str, choices: &[Vec<String>]) {
    browser.open(&url(client, "/circuits"));
    browser.fill(&[("input[name=name]", name)]);
    choices.iter().for_each(|files| browser.choose(files));
}

/// Sends "Try it", and returns the public signals in decimal. The page follows the task by itself.
fn prove(browser: &mut Browser) -> Vec<String> {
    browser.click("#try button");
    browser.until_says("h1", "Completed in");
    browser.texts("#signals .value:first-child code")
}

fn expected_signals() -> Vec<String> {
    serde_json::from_str(&text("circom/bn128/age_check/public.json")).unwrap()
}

#[test]
#[ignore = "needs Chromium"]
fn files_of_several_choices_make_a_circuit_that_takes_the_documented_inputs() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let mut browser = Browser::start();
    let first = age_check(&["circuit.r1cs", "circuit.sym", "circuit.zkey", "circuit.wtns"]);
    choose(&mut browser, client, "age-check", &[first]);
    browser.until_says("#add .said", "circuit.wtns is not needed.");
    browser.choose(&[fixture("circom/bad/endless_loop.wasm"), fixture("cases/README.md")]);
    browser.choose(&age_check(&["own.wasm"]));
    let listed = browser.texts(".upload li > :first-child");
    assert_eq!(listed, ["circuit.r1cs", "circuit.sym", "circuit.zkey", "own.wasm"]);
    browser.click("#add button.main");
    browser.until_says("h1", "age-check:latest");
    assert_eq!(get(client, "/api/v1/circuits/age-check")["key_origin"], "imported");

    browser.fill(&[
        ("[data-input=birth]", "[2004, 2, 29]"),
        ("[data-input=salt]", "\"314159265358979323846264338327950288419\""),
        ("[data-input=today]", "20261217"),
        ("[data-input=years]", " 18 "),
    ]);
    assert_eq!(prove(&mut browser), expected_signals());
    assert_eq!(browser.texts("#signals dt"), ["commitment", "today", "years"]);
    browser.resize(360, 740);
    let is_whole = "[document.documentElement, ...document.querySelectorAll('#signals code')]\
                    .every((it) => it.scrollWidth <= it.clientWidth)";
    assert_eq!(browser.value(is_whole), true, "a phone shows every digit");
    let times = browser.texts("#course time");
    assert!(times.len() == 1 && times[0].ends_with(" UTC"), "{times:?}");

    // The list names this task by the end of its id.
    let page = browser.value("location.pathname");
    browser.open(&url(client, "/tasks"));
    let short = browser.texts("tbody a.name").remove(0).to_uppercase();
    browser.open(&url(client, &format!("/tasks?status=failed&find={short}")));
    assert_eq!(browser.value("location.pathname"), page);
    browser.open(&url(client, "/tasks?find=000000000000"));
    assert_eq!(browser.texts("#tasks"), ["No such task."]);

    // Without quotes, JavaScript would round the salt.
    let pasted = text("circom/bn128/age_check/input.json").replace("\"314", "314");
    let pasted = format!("\u{feff}{}", pasted.replace("419\"", "419"));
    browser.open(&url(client, "/circuits/age-check"));
    browser.fill(&[("[data-pasted]", "{\"years\": 18")]);
    browser.click("#try button");
    browser.until_says("#try .said", "The pasted text is not JSON");
    browser.fill(&[("[data-pasted]", &pasted)]);
    assert_eq!(prove(&mut browser), expected_signals());
    assert_eq!(browser.console(), [] as [&Value; 0]);
}

#[test]
#[ignore = "needs Chromium"]
fn a_key_alone_is_a_circuit_that_can_be_replaced_and_removed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let mut browser = Browser::start();
    choose(&mut browser, client, "age", &[age_check(&["own.wasm"])]);
    browser.click("#add button.main");
    browser.until_says("#add .said", "Choose a .zkey or an .r1cs.");
    browser.choose(&age_check(&["circuit.zkey"]));
    browser.click("[data-do=forget][data-kind=wasm]");
    browser.click("#add button.main");
    browser.until_says("section .empty", "no witness generator");
    assert_eq!(browser.texts("#try"), [""; 0]);

    choose(&mut browser, client, "age", &[age_check(&["own.wasm", "circuit.zkey"])]);
    browser.click("#add button.main");
    browser.until_says("#add .said.bad", "age");
    browser.click("[name=replace]");
    browser.click("#add button.main");
    browser.until_says("h1", "age:latest");
    browser.fill(&[("[data-pasted]", &text("circom/bn128/age_check/input.json"))]);
    assert_eq!(prove(&mut browser), expected_signals());

    // The names of the inputs are known here, but nothing can compute a witness from them.
    let test_key = vec![fixture("circom/bad/no_contribution_bn128.zkey")];
    choose(&mut browser, client, "test", &[age_check(&["circuit.r1cs", "circuit.sym"]), test_key]);
    browser.click("#add button.main");
    browser.until_says("#add .said.bad", "contribut");
    browser.click("[name=allow_test_key]");
    browser.click("#add button.main");
    browser.until_says("section .empty", "no witness generator");
    assert_eq!(get(client, "/api/v1/circuits/test")["key_origin"], "dev");

    browser.click("[data-do=remove]");
    browser.until_says("#question", "Remove test:latest?");
    browser.click("dialog [value=yes]");
    browser.until_says("h1", "Circuits");
    assert_eq!(client.get("/api/v1/circuits/test").unwrap().status, 404);
    for built_in in ["range", "merkle-poseidon-4"] {
        browser.open(&url(client, &format!("/circuits/{built_in}")));
        assert_eq!(browser.texts("#title button, #try button"), ["Prove"]);
    }
}

#[test]
#[ignore = "needs Chromium"]
fn membership_takes_all_members_or_the_path_of_one() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    let client = &node.client;
    let mut browser = Browser::start();
    let merkle = |arguments: &[&str]| -> Value {
        let mut command = zkpnet();
        command.current_dir(folder.path()).arg("merkle").args(arguments);
        serde_json::from_str(&succeeded(command.args(["--output", "json"]))).unwrap()
    };
    let member = merkle(&["member"]);
    let [secret, leaf] = ["secret", "leaf"].map(|name| member[name].as_str().unwrap());
    let members = format!("0x1234\n{leaf}\n0x5678\n");
    std::fs::write(folder.path().join("members.txt"), &members).unwrap();
    let position = merkle(&["root", "members.txt", "--index", "1"]);
    let path = position["path"].to_string();

    let all = [("[data-input=members]", members.as_str())];
    let root = ("[data-input=root]", position["root"].as_str().unwrap());
    let one = [("[data-input=path]", path.as_str()), ("[data-input=index]", "1"), root];
    for fields in [&all[..], &one[..]] {
        browser.open(&url(client, "/circuits/membership"));
        browser.fill(&[("[data-input=scope]", "7"), ("[data-input=message]", "2")]);
        browser.fill(&[("[data-input=secret]", secret)]);
        browser.fill(fields);
        browser.click("#try button");
        // The signals are known before the proof is.
        browser.until_says("#signals dt", "root");
        assert_eq!(json!(browser.texts("#signals code")[1]), position["root"]);
    }
}
