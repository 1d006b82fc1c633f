//! Other users and core dumps get nothing of a node.

use crate::durability::roles::{ROLES, RoleFixture};
use std::path::Path;
use zkpnet_test_support::system::{mode, set_mode};
use zkpnet_test_support::{Bounded as _, Process, poll_until, said_with};

fn assert_all_private(path: &Path) {
    // A file may be gone by now.
    if let Ok(file) = std::fs::File::open(path) {
        assert!(zkpnet_system::access(&file).unwrap().is_private, "{}", path.display());
    }
    let entries = std::fs::read_dir(path).into_iter().flatten();
    entries.for_each(|entry| assert_all_private(&entry.unwrap().path()));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn no_role_can_dump_core_and_each_closes_its_folders() {
    for role in ROLES {
        let fixture = RoleFixture::new();
        let data = fixture.folder.path().join("data");
        std::fs::create_dir(&data).unwrap();
        set_mode(&data, 0o755);
        let node = Process::start(&mut fixture.command(role), &fixture.folder.path().join("log"));
        poll_until("the node to serve", || fixture.is_alive().then_some(()));
        let read = |name| std::fs::read_to_string(format!("/proc/{}/{name}", node.id())).unwrap();
        let limits = read("limits");
        let limit =
            limits.lines().find_map(|line| line.strip_prefix("Max core file size")).unwrap();
        assert!(
            limit.split_whitespace().take(2).all(|value| ["0", "1"].contains(&value)),
            "{limit}"
        );
        assert_eq!(read("coredump_filter").trim(), "00000000", "{role}");
        match role {
            "gateway" => assert_eq!(mode(&data) & 0o777, 0o755, "it has no data"),
            _ => assert_all_private(&data),
        }
    }
}

#[test]
fn a_configured_data_key_is_never_created() {
    for role in ["dev", "coordinator"] {
        let fixture = RoleFixture::new();
        let mut command = fixture.command(role);
        let output = command.env("ZKPNET_STORAGE__KEY_FILE", "date.key").bounded_output().unwrap();
        assert!(said_with(2, &output).contains("date.key"));
        assert!(!fixture.folder.path().join("date.key").exists());
    }
}
