//! Checks the names of the compose files' volumes, and at which addresses they publish their ports.

use std::path::Path;
use std::process::Command;
use zkpnet_test_support::succeeded;

/// The ports that a file publishes at the address in this variable, and the ports that it publishes
/// at other addresses.
fn published(file: &str, variable: &str) -> (Vec<u16>, Vec<u16>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docker").join(file);
    let text = std::fs::read_to_string(path).unwrap();
    let at = format!("\"${{{variable}:-127.0.0.1}}:");
    let mut here = Vec::new();
    let mut elsewhere = Vec::new();
    for mapping in text.match_indices("\"${ZKP_").map(|(start, _)| &text[start..]) {
        let ports = mapping.split_once("}:").unwrap().1;
        // The database's port is itself a variable.
        let port = ports
            .strip_prefix("${POSTGRES_PORT:-")
            .unwrap_or(ports)
            .split([':', '}'])
            .next()
            .unwrap();
        let list = if mapping.starts_with(&at) { &mut here } else { &mut elsewhere };
        list.push(port.parse().unwrap());
    }
    (here, elsewhere)
}

/// The volumes of existing users begin with `zkpnet_`, unless they have chosen another name.
#[test]
#[ignore = "needs Docker and root"]
fn a_clone_keeps_the_names_of_its_volumes() {
    let tree = tempfile::tempdir().unwrap();
    let folder = tree.path().join("docker");
    std::fs::create_dir(&folder).unwrap();
    for (file, volume) in [("compose.yml", "single-data"), ("compose.cluster.yml", "secrets")] {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("docker").join(file);
        std::fs::copy(source, folder.join(file)).unwrap();
        for (variables, project) in [("", "zkpnet"), ("COMPOSE_PROJECT_NAME=own", "own")] {
            std::fs::write(folder.join(".env"), variables).unwrap();
            let mut command = Command::new("docker-compose");
            command.env_remove("COMPOSE_PROJECT_NAME").arg("-f").arg(folder.join(file));
            let config = succeeded(command.arg("config"));
            assert!(config.contains(&format!("name: {project}_{volume}\n")), "{config}");
        }
    }
}

#[test]
#[ignore = "needs Docker and root"]
fn the_variable_that_offers_the_api_publishes_nothing_for_operators() {
    let (api, operators) = published("compose.cluster.yml", "ZKP_BIND");
    assert_eq!(
        (api, operators),
        (vec![8080, 8000], vec![8090, 8091, 8092, 9091, 3000, 8001, 8404])
    );
    // Here a single node serves everything, and its administration requires the token.
    assert_eq!(published("compose.yml", "ZKP_BIND"), (vec![8080, 8090], vec![5432]));
}
