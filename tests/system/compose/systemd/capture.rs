//! Records the packets that the test's hosts send and receive, and searches them.

use super::hosts::{Deployment, Machine};
use crate::compose::shell::poll_until;
use crate::compose::support::said;

/// A unit, so that it records again after a reboot, before zkpnet starts. tcpdump makes its file
/// when it is ready. The buffer holds the largest upload while tcpdump waits for a processor. ssh
/// is left out, because it carries the package.
const START: &str = r#"
cat > /etc/systemd/system/capture.service << 'END'
[Unit]
Before=network-online.target
[Service]
ExecStart=/usr/bin/tcpdump -p -U -i eth0 -B 262144 -Z root -w /work/${INVOCATION_ID}.pcap not port 22
ExecStartPost=/bin/sh -c 'until [ -e /work/${INVOCATION_ID}.pcap ]; do sleep 0.1; done'
[Install]
WantedBy=multi-user.target
END
systemctl enable --now capture
"#;

/// For tcpdump: the data of a TCP packet begins with an encrypted record of TLS.
const ENCRYPTED: &str = "tcp[(tcp[12] >> 4) * 4 : 4] >> 8 = 0x170303";

pub(super) fn start(deployment: &Deployment) {
    for host in &deployment.hosts {
        host.run(START);
    }
}

/// Panics if a packet contains one of the secrets, or if the recording could have missed it. Each
/// secret comes with its name.
pub(super) fn assert_hidden(deployment: &Deployment, secrets: &[(&str, &str)]) {
    let all: Vec<&str> = secrets.iter().map(|(_, secret)| *secret).collect();
    // tcpdump writes late, but in order.
    send_and_find(deployment, &["the end of the job"]);
    for host in &deployment.hosts {
        for (name, secret) in secrets {
            assert!(secret.len() >= 16, "{name} is so short that random bytes could match it");
            assert!(!contains(host, secret), "{name} is in a packet of {}", host.address);
        }
    }
    send_and_find(deployment, &all);

    for host in &deployment.hosts {
        let log =
            host.run("systemctl stop capture; journalctl --sync; journalctl -o cat -u capture");
        let mut losses = log.lines().filter(|line| line.ends_with("dropped by kernel")).peekable();
        assert!(losses.peek().is_some() && losses.all(|line| line.starts_with("0 ")), "{log}");
    }
    let [first, second, _, last] = &deployment.hosts;
    let links = [
        ("Raft", first, format!("host {} and port 7000", second.address)),
        ("gRPC", last, "dst port 9090".to_owned()),
        ("HTTP from the gateway", last, "dst port 8090".to_owned()),
        ("HTTP to the gateway", last, "dst port 8080".to_owned()),
    ];
    for (name, host, link) in links {
        let first_packets = host.run(&format!(
            "for file in *.pcap; do tcpdump -n -c 1 -r $file 'tcp and {link} and {ENCRYPTED}'; done"
        ));
        assert!(!first_packets.is_empty(), "no encrypted {name} was recorded");
    }
}

/// Sends texts without encryption to each host's HTTP port, and waits until the search finds them.
fn send_and_find(deployment: &Deployment, texts: &[&str]) {
    for (host, port) in deployment.hosts.iter().zip([8090, 8090, 8090, 8080]) {
        deployment.operator.run(&format!(
            "echo '{}' > /dev/tcp/{}/{port}",
            texts.join(" "),
            host.address
        ));
    }
    for host in &deployment.hosts {
        poll_until(&format!("plain text in the packets of {}", host.address), || {
            texts.iter().all(|text| contains(host, text)).then_some(())
        });
    }
}

fn contains(host: &Machine, text: &str) -> bool {
    let output = host.attempt(&format!("LC_ALL=C grep -aqF -e '{text}' *.pcap"));
    assert!(output.stderr.is_empty(), "{}", said(&output));
    assert!(matches!(output.status.code(), Some(0 | 1)), "grep: {}", output.status);
    output.status.success()
}
