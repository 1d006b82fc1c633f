//! The optional services of the cluster, which are compose profiles: Prometheus and the load
//! balancer. Debian has no package of Grafana, so it is not part of these tests. Its files are
//! tested elsewhere.

use crate::acceptance::{Service, main_job};
use crate::compose::maintenance::{PORTS, proved, submit};
use crate::compose::project::{Project, healthy, service};
use crate::compose::shell::{json, line, poll_until};

const FILE: &str = "compose.cluster.yml";

#[test]
#[ignore = "needs Docker and root"]
fn by_its_profiles_the_cluster_is_watched_and_has_a_load_balancer() {
    let project = Project::new(&[&PORTS[..], &[8000, 8001, 8404, 9091]].concat());
    project.compose(FILE, &["--profile", "prometheus", "--profile", "haproxy", "up", "-d"]);
    healthy("prometheus");
    let task = submit(&project, 1);
    proved(&project, &task);

    for port in [8000, 8001] {
        let look = format!("curl -s http://localhost:{port}/api/v1/tasks/{task}");
        poll_until(&format!("the task through port {port}"), || {
            json(&project, &look).filter(|task| task["status"] == "completed")
        });
    }
    let leader =
        "curl -s 'http://localhost:8404/stats;csv' | grep '^leader,BACKEND,' | grep -c ',UP,'";
    poll_until("the load balancer to know the leader", || {
        (line(&project, leader) == "1").then_some(())
    });
    // Without a route to the leader, two of three submissions would reach a follower, which accepts
    // no writes. A busy machine can cause an election, which fails some too.
    let is_accepted = |number: u32| {
        let submit = format!(
            r#"curl -s -o /dev/null -w '%{{http_code}}' \
            -X POST http://localhost:8001/api/v1/tasks/merkle \
            -H 'Content-Type: application/json' \
            -d '{{"leaves":["0x{number}","0x2"],"leaf_index":0}}'"#
        );
        line(&project, &submit) == "202"
    };
    poll_until("twelve accepted submissions in a row", || (20..32).all(is_accepted).then_some(()));
    let gateway = service("coordinator-1", 8080);
    main_job(&gateway);
    main_job(&Service { url: "http://127.0.0.1:8001".to_owned(), ..gateway });
    for path in ["metrics", "api/v1/cluster/backup"] {
        for port in [8000, 8001] {
            let look =
                format!("curl -s -o /dev/null -w '%{{http_code}}' http://localhost:{port}/{path}");
            assert_eq!(line(&project, &look), "404", "port {port}, {path}");
        }
    }
    let up = r#"curl -s http://localhost:9091/api/v1/targets | \
        jq '[.data.activeTargets[] | select(.health == "up")] | length'"#;
    poll_until("all six processes to be scraped", || (line(&project, up) == "6").then_some(()));
    let rules = "curl -s http://localhost:9091/api/v1/rules | jq '.data.groups | length'";
    assert_ne!(line(&project, rules), "0", "no alert is loaded");
}
