//! The rules of authentication, and the exchange over a pipe: each cause of refusal, and that both
//! sides learn of it.

use super::*;
use tokio::io::AsyncWrite;

const TOKEN: &str = "correct-horse-battery";

fn cluster() -> ClusterId {
    ClusterId::random().unwrap()
}

fn store() -> StoreId {
    StoreId::random().unwrap()
}

fn validator(cluster: Option<ClusterId>) -> PeerValidator<'static> {
    PeerValidator { node: Some(NodeId(1)), cluster, data_key_print: "key" }
}

fn claim(store: StoreId) -> PeerClaim<'static> {
    PeerClaim {
        identity: Some((NodeId(2), store)),
        expected: Some((NodeId(1), NodeId(1))),
        name: "two",
        cluster: None,
        data_key_print: "key",
        recorded: None,
    }
}

#[test]
fn a_member_of_the_same_cluster_or_of_none_yet_is_let_in() {
    let cluster = cluster();
    let store = store();
    for ours in [None, Some(cluster)] {
        for theirs in [None, Some(cluster)] {
            for recorded in [None, Some(store)] {
                let claim = PeerClaim { cluster: theirs, recorded, ..claim(store) };
                assert_eq!(validator(ours).validate(&claim), Ok(()), "{claim:?}");
            }
        }
    }
}

#[test]
fn each_way_of_not_belonging_here_has_its_refusal() {
    let ours = cluster();
    let theirs = cluster();
    let recorded = store();
    let found = store();
    let good = claim(found);
    let refused = |claim: PeerClaim<'_>| validator(Some(ours)).validate(&claim).unwrap_err();
    assert_eq!(
        refused(PeerClaim { cluster: Some(theirs), ..good }),
        Refusal::Cluster { ours, theirs }
    );
    assert_eq!(refused(PeerClaim { data_key_print: "other", ..good }), Refusal::DataKey);
    assert_eq!(
        refused(PeerClaim { expected: Some((NodeId(3), NodeId(1))), ..good }),
        Refusal::WrongNode { expected: NodeId(3), found: NodeId(1) }
    );
    assert_eq!(
        refused(PeerClaim { identity: Some((NodeId(1), found)), ..good }),
        Refusal::SameNode { node: NodeId(1) }
    );
    let wiped = refused(PeerClaim { recorded: Some(recorded), ..good });
    assert_eq!(wiped, Refusal::Store { node: NodeId(2), name: "two".into(), recorded, found });
    assert!(wiped.to_string().contains("zkpnet cluster remove 2"), "{wiped}");
    assert!(
        wiped.to_string().contains("cluster remove 2`, then start it with an empty"),
        "{wiped}"
    );
    // If there are several causes, the refusal names the one that explains the others.
    let stranger = PeerClaim {
        cluster: Some(theirs),
        data_key_print: "other",
        expected: Some((NodeId(3), NodeId(1))),
        recorded: Some(recorded),
        ..good
    };
    assert_eq!(refused(stranger), Refusal::Cluster { ours, theirs });
}

#[test]
fn members_speak_while_a_data_key_is_replaced_as_long_as_each_opens_what_the_other_seals() {
    let good = claim(store());
    let judged = |ours: &str, theirs: &str| {
        let validator = PeerValidator { data_key_print: ours, ..validator(None) };
        validator.validate(&PeerClaim { data_key_print: theirs, ..good }).is_ok()
    };
    for (ours, theirs) in [("old", "old,new"), ("old,new", "new,old"), ("new,old", "new")] {
        assert!(judged(ours, theirs) && judged(theirs, ours), "{ours} and {theirs}");
    }
    for (ours, theirs) in [("old", "new,old"), ("old,new", "new"), ("old", "new")] {
        assert!(!judged(ours, theirs) && !judged(theirs, ours), "{ours} and {theirs}");
    }
}

#[test]
fn the_purpose_of_a_connection_keeps_its_name_on_the_wire() {
    assert_eq!(serde_json::to_string(&Purpose::NonMember).unwrap(), "\"Applicant\"");
}

#[test]
fn a_process_that_is_no_member_needs_the_data_key_and_no_other_cluster_and_nothing_else() {
    let ours = cluster();
    let theirs = cluster();
    let outsider = PeerClaim { identity: None, expected: None, ..claim(store()) };
    assert_eq!(validator(Some(ours)).validate(&outsider), Ok(()));
    let other_key = PeerClaim { data_key_print: "other", ..outsider };
    assert_eq!(validator(Some(ours)).validate(&other_key), Err(Refusal::DataKey));
    let other_cluster = PeerClaim { cluster: Some(theirs), ..outsider };
    assert_eq!(
        validator(Some(ours)).validate(&other_cluster),
        Err(Refusal::Cluster { ours, theirs })
    );
}

#[test]
fn only_a_coordinators_certificate_may_speak() {
    for role in CertRole::ALL {
        let judged = Refusal::check_role(&Ok(role));
        assert_eq!(judged.is_ok(), role == CertRole::Coordinator, "{role}");
    }
    assert!(Refusal::check_role(&Err(RoleError::NoCertificate)).is_err());
}

fn hello() -> Hello {
    let purpose = Purpose::Member { node: NodeId(2), store: store(), expects: NodeId(1) };
    Hello {
        purpose,
        name: "two".into(),
        cluster: None,
        data_key_print: "key".into(),
        shown: StorageClaim::default(),
    }
}

fn welcome() -> Welcome {
    Welcome {
        node: NodeId(1),
        store: store(),
        name: "one".into(),
        cluster: None,
        data_key_print: "key".into(),
        shown: StorageClaim::default(),
    }
}

fn token(text: &str) -> Credentials {
    Credentials::from_token(Some(&ClusterToken::from_text(text).unwrap()))
}

type Dialled = Result<Welcome, HandshakeError>;
type Accepted = Result<Hello, (Option<Hello>, HandshakeError)>;

async fn shake(
    (dialler, judge_welcome): (Credentials, Result<(), Refusal>),
    (acceptor, judge_hello): (Credentials, Result<(), Refusal>),
) -> (Dialled, Accepted) {
    let (left, right) = tokio::io::duplex(1 << 16);
    let dialling = async {
        let mut left: Stream = Box::new(left);
        dial(&mut left, &dialler, &hello(), async |_| judge_welcome).await
    };
    let accepting = async {
        let mut right: Stream = Box::new(right);
        accept(&mut right, &acceptor, welcome(), async |_| judge_hello).await
    };
    tokio::join!(dialling, accepting)
}

#[tokio::test]
async fn two_that_share_a_token_or_use_none_come_together() {
    for credentials in [
        || Credentials::Open,
        || token(TOKEN),
        || Credentials::Certificate(Ok(CertRole::Coordinator)),
    ] {
        let (dialled, accepted) = shake((credentials(), Ok(())), (credentials(), Ok(()))).await;
        assert_eq!(dialled.unwrap().name, "one");
        assert_eq!(accepted.unwrap().name, "two");
    }
}

#[tokio::test]
async fn neighbouring_steps_of_a_rotation_come_together() {
    let keys = |of: &[u8]| Credentials::Token(of.iter().map(|byte| [*byte; 32].into()).collect());
    let steps: [&[u8]; 4] = [&[1], &[1, 2], &[2, 1], &[2]];
    for pair in steps.windows(2) {
        for (dialler, acceptor) in [(pair[0], pair[1]), (pair[1], pair[0])] {
            let (dialled, accepted) =
                shake((keys(dialler), Ok(())), (keys(acceptor), Ok(()))).await;
            assert!(dialled.is_ok() && accepted.is_ok(), "{dialler:?} to {acceptor:?}");
        }
    }
}

#[tokio::test]
async fn a_stranger_gets_no_hash_from_which_to_guess_the_token() {
    let (left, right) = tokio::io::duplex(1 << 16);
    let mut left: Stream = Box::new(left);
    let mut right: Stream = Box::new(right);
    let stranger = async {
        write_preamble(&mut left).await.unwrap();
        let mut exchange = Exchange::new(&mut left, &Credentials::Open);
        exchange.send(1, &(hello(), [0u8; 32])).await.unwrap();
        exchange.send(3, &ChallengeResponse {}).await.unwrap();
        read_preamble(&mut left).await.unwrap();
        for step in [2, 4] {
            let envelope: Envelope = read(&mut left, MESSAGE_BYTES_MAX).await.unwrap();
            assert_eq!(envelope.proof, None, "message {step}");
        }
    };
    let key = token(TOKEN);
    let accepting = accept(&mut right, &key, welcome(), async |_| Ok(()));
    assert!(tokio::join!(stranger, accepting).1.is_err());
}

#[tokio::test]
async fn another_token_or_none_is_refused_on_both_sides_and_nothing_is_believed() {
    let pairs = [
        (token(TOKEN), token("another-good-token")),
        (Credentials::Open, token(TOKEN)),
        (token(TOKEN), Credentials::Open),
    ];
    for (dialler, acceptor) in pairs {
        let what = format!("{dialler:?} {acceptor:?}").replace(TOKEN, "");
        let (dialled, accepted) = shake((dialler, Ok(())), (acceptor, Ok(()))).await;
        let dialled = dialled.unwrap_err();
        assert!(
            matches!(
                dialled,
                HandshakeError::Refused(Refusal::Token)
                    | HandshakeError::RefusedByPeer(Refusal::Token)
            ),
            "{what}: {dialled:?}"
        );
        assert!(accepted.is_err(), "{what}");
    }
}

#[tokio::test]
async fn a_refusal_by_either_side_is_learned_by_the_other() {
    for credentials in [|| Credentials::Open, || token(TOKEN)] {
        let (dialled, accepted) =
            shake((credentials(), Ok(())), (credentials(), Err(Refusal::DataKey))).await;
        assert!(
            matches!(dialled, Err(HandshakeError::RefusedByPeer(Refusal::DataKey))),
            "{dialled:?}"
        );
        assert!(
            matches!(accepted, Err((Some(_), HandshakeError::Refused(Refusal::DataKey)))),
            "{accepted:?}"
        );
        let (dialled, accepted) =
            shake((credentials(), Err(Refusal::DataKey)), (credentials(), Ok(()))).await;
        assert!(matches!(dialled, Err(HandshakeError::Refused(Refusal::DataKey))), "{dialled:?}");
        assert!(
            matches!(accepted, Err((Some(_), HandshakeError::RefusedByPeer(Refusal::DataKey)))),
            "{accepted:?}"
        );
    }
}

#[tokio::test]
async fn a_refusal_by_one_who_does_not_hold_the_token_is_not_believed() {
    let lie = Refusal::SameNode { node: NodeId(2) };
    let (dialled, _) = shake((token(TOKEN), Ok(())), (Credentials::Open, Err(lie))).await;
    assert!(matches!(dialled, Err(HandshakeError::Refused(Refusal::Token))), "{dialled:?}");
}

#[tokio::test]
async fn a_workers_certificate_is_refused_whichever_side_shows_it() {
    let worker = || Credentials::Certificate(Ok(CertRole::Worker));
    let coordinator = || Credentials::Certificate(Ok(CertRole::Coordinator));
    // Credentials contain what the other side has shown.
    let (dialled, accepted) = shake((coordinator(), Ok(())), (worker(), Ok(()))).await;
    assert!(matches!(accepted, Err((None, HandshakeError::Refused(Refusal::Certificate { .. })))));
    assert!(matches!(dialled, Err(HandshakeError::RefusedByPeer(Refusal::Certificate { .. }))));
    let (dialled, accepted) = shake((worker(), Ok(())), (coordinator(), Ok(()))).await;
    assert!(matches!(dialled, Err(HandshakeError::Refused(Refusal::Certificate { .. }))));
    assert!(accepted.is_err());
}

#[tokio::test]
async fn a_proof_that_was_overheard_is_of_no_use_on_another_connection() {
    // A dialler's messages are recorded, and sent again to another acceptor.
    let (left, right) = tokio::io::duplex(1 << 16);
    let recorded = std::sync::Arc::new(parking_lot::Mutex::new(Vec::new()));
    let mut dialler: Stream = Box::new(Recording { inner: left, written: recorded.clone() });
    let mut acceptor: Stream = Box::new(right);
    let key = token(TOKEN);
    let hello = hello();
    let (dialled, accepted) = tokio::join!(
        dial(&mut dialler, &key, &hello, async |_| Ok(())),
        accept(&mut acceptor, &key, welcome(), async |_| Ok(()))
    );
    assert!(dialled.is_ok() && accepted.is_ok());

    let (mut replayer, right) = tokio::io::duplex(1 << 16);
    let said = recorded.lock().clone();
    replayer.write_all(&said).await.unwrap();
    let mut acceptor: Stream = Box::new(right);
    let replayed = accept(&mut acceptor, &key, welcome(), async |_| Ok(())).await;
    assert!(
        matches!(replayed, Err((None, HandshakeError::Refused(Refusal::Token)))),
        "{replayed:?}"
    );
    assert!(
        !said.windows(TOKEN.len()).any(|window| window == TOKEN.as_bytes()),
        "the token was sent"
    );
}

/// Records what is written.
struct Recording {
    inner: tokio::io::DuplexStream,
    written: std::sync::Arc<parking_lot::Mutex<Vec<u8>>>,
}

impl tokio::io::AsyncRead for Recording {
    fn poll_read(
        mut self: std::pin::Pin<&mut Self>,
        context: &mut std::task::Context<'_>,
        buffer: &mut tokio::io::ReadBuf<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::pin::Pin::new(&mut self.inner).poll_read(context, buffer)
    }
}

impl AsyncWrite for Recording {
    fn poll_write(
        mut self: std::pin::Pin<&mut Self>,
        context: &mut std::task::Context<'_>,
        bytes: &[u8],
    ) -> std::task::Poll<std::io::Result<usize>> {
        let written = std::pin::Pin::new(&mut self.inner).poll_write(context, bytes);
        if let std::task::Poll::Ready(Ok(count)) = &written {
            self.written.lock().extend_from_slice(&bytes[..*count]);
        }
        written
    }

    fn poll_flush(
        mut self: std::pin::Pin<&mut Self>,
        context: &mut std::task::Context<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::pin::Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(
        mut self: std::pin::Pin<&mut Self>,
        context: &mut std::task::Context<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::pin::Pin::new(&mut self.inner).poll_shutdown(context)
    }
}

#[tokio::test]
async fn another_version_is_named_to_both_and_another_protocol_is_refused() {
    let (mut other, right) = tokio::io::duplex(1 << 16);
    let mut acceptor: Stream = Box::new(right);
    other.write_all(b"zkpraft\n\x09\x00\x08\x00").await.unwrap();
    other.shutdown().await.unwrap();
    let accepted = accept(&mut acceptor, &Credentials::Open, welcome(), async |_| Ok(())).await;
    let expected = Refusal::Protocol { ours: VERSIONS.1, theirs: 9 };
    assert!(
        matches!(accepted, Err((None, HandshakeError::Refused(refusal))) if refusal == expected)
    );
    let mut told = [0; 12];
    other.read_exact(&mut told).await.unwrap();
    assert_eq!(&told, b"zkpraft\n\x02\x00\x02\x00");

    let (mut browser, right) = tokio::io::duplex(1 << 16);
    let mut acceptor: Stream = Box::new(right);
    browser.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    let accepted = accept(&mut acceptor, &Credentials::Open, welcome(), async |_| Ok(())).await;
    assert!(matches!(accepted, Err((None, HandshakeError::OtherProtocol))), "{accepted:?}");
}

#[test]
fn two_versions_speak_the_newest_that_both_know() {
    let (oldest, newest) = VERSIONS;
    assert_eq!(common_version(VERSIONS), Ok(newest));
    assert_eq!(
        common_version((newest, newest + 1)),
        Ok(newest),
        "a newer build speaks to this one"
    );
    assert_eq!(common_version((1, oldest)), Ok(oldest));
    assert!(common_version((newest + 1, newest + 2)).is_err());
    assert!(common_version((1, oldest - 1)).is_err());
}
