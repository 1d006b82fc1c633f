//! What a leader passes to its successor, and where it does not.

use crate::raft::network::{commit, three, unchanged};
use crate::raft::network_support::{certificate, plain, with_tls, with_token};
use crate::raft::support::{WAIT_LIMIT, poll_until, register};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use zkpnet_base::tls::{CertRole, DevelopmentCertificates};
use zkpnet_ledger::Term;
use zkpnet_raft::{
    AdminError, Member, NodeId, PeerReply, PeerRequest, PeerTransport as _, Secret, SecretHolder,
    TcpTransport, TransportError,
};

#[derive(Default)]
struct Holder {
    taken: Mutex<Vec<Vec<u8>>>,
    refuses: AtomicBool,
}

impl SecretHolder for Holder {
    fn parts(&self) -> Vec<Secret> {
        vec![Secret(vec![1]), Secret(vec![2])]
    }

    fn take(&self, part: &Secret) -> bool {
        let takes = !self.refuses.load(Ordering::SeqCst);
        self.taken.lock().unwrap().extend(takes.then(|| part.0.clone()));
        takes
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_successor_gets_them_and_a_leader_stays_until_it_has() {
    let folder = tempfile::tempdir().unwrap();
    let authority = DevelopmentCertificates::new().unwrap();
    let files = certificate(folder.path(), &authority, CertRole::Coordinator);
    let nodes = three(|listen| with_tls(listen, &files), unchanged).await;
    let holders: [Arc<Holder>; 3] = Default::default();
    for (node, holder) in nodes.iter().zip(&holders) {
        node.raft.pass_on_with_leadership(holder.clone());
    }
    commit(&nodes, register()).await;
    let leader = poll_until("a leader under the newest rules", || {
        nodes.iter().position(|node| node.raft.status().is_leading())
    })
    .await;
    let next = (leader + 1) % 3;
    let raft = &nodes[leader].raft;
    let successor = &nodes[next];

    let follower = &nodes[(leader + 2) % 3];
    let request = PeerRequest::Secret { term: raft.status().term, part: Secret(vec![3]) };
    let reply =
        follower.transport.call(successor.id, &successor.member(), request, WAIT_LIMIT).await;
    assert!(matches!(reply, Ok(PeerReply::TakeOver(Err(_)))), "{reply:?}");

    holders[next].refuses.store(true, Ordering::SeqCst);
    let refused = raft.transfer_leadership(Some(successor.id)).await;
    assert!(matches!(refused, Err(AdminError::Unavailable(_))), "{refused:?}");
    assert!(raft.status().is_leading());

    holders[next].refuses.store(false, Ordering::SeqCst);
    assert_eq!(raft.transfer_leadership(Some(successor.id)).await.unwrap(), successor.id);
    for (position, holder) in holders.iter().enumerate() {
        let expected = if position == next { vec![vec![1], vec![2]] } else { Vec::new() };
        assert_eq!(*holder.taken.lock().unwrap(), expected);
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test]
async fn they_leave_the_machine_only_under_tls() {
    let folder = tempfile::tempdir().unwrap();
    let authority = DevelopmentCertificates::new().unwrap();
    let files = certificate(folder.path(), &authority, CertRole::Coordinator);
    let token = "0123456789abcdef0123456789abcdef";
    for (options, address, is_private) in [
        (plain("127.0.0.1:0"), "127.0.0.2:7000", true),
        (plain("127.0.0.1:0"), "[::1]:7000", true),
        (plain("127.0.0.1:0"), "coordinator-2.invalid:7000", false),
        (with_token("127.0.0.1:0", token), "192.0.2.1:7000", false),
        (with_tls("127.0.0.1:0", &files), "192.0.2.1:7000", true),
    ] {
        // A transport that does not serve yet connects to nothing.
        let transport = TcpTransport::bind(options).unwrap();
        let request = PeerRequest::Secret { term: Term(1), part: Secret(vec![171]) };
        assert!(!format!("{request:?}").contains("171"));
        let sent = transport.call(NodeId(2), &Member::new("", address), request, WAIT_LIMIT).await;
        assert_eq!(
            matches!(sent, Err(TransportError::NotPrivate { .. })),
            !is_private,
            "{address}"
        );
    }
}
