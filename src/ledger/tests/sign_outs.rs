//! Logins that were ended by signing out.

use super::*;

const KEY: KeyId = KeyId(1);

fn with_key() -> World {
    let mut world = World::new();
    world.done(Command::AddKey(Box::new(api_key(KEY.0, TenantId::DEFAULT))));
    world
}

fn sign_out(key: KeyId, ends_at: u64) -> Command {
    Command::SignOut { key, ends_at: UnixMillis(ends_at) }
}

#[test]
fn signing_out_ends_one_login_of_one_key() {
    let mut world = with_key();
    world.done(sign_out(KEY, 20));
    assert_eq!(world.done(sign_out(KEY, 20)).touched, BTreeSet::from([RecordKey::Meta]));
    assert_eq!(world.apply(sign_out(KeyId(2), 20)).reply, Err(Rejection::UnknownKey));
    let ledger = world.restored().unwrap();
    let asked = [(KEY, 19), (KEY, 20), (KEY, 21), (KeyId(2), 20)];
    let ended = asked.map(|(key, ends_at)| ledger.is_signed_out(key, UnixMillis(ends_at)));
    assert_eq!(ended, [false, true, false, false]);
}

#[test]
fn the_record_is_bounded_and_no_login_comes_back() {
    let mut world = with_key();
    let count = 3 * SignOuts::LOGINS_MAX as u64;
    // Logins do not end in the order in which they began.
    let all: Vec<u64> = (0..count).map(|n| 2 * (n * 37 % count)).collect();
    for (done, ends_at) in all.iter().enumerate() {
        world.done(sign_out(KEY, *ends_at));
        assert!(all[..=done].iter().all(|end| world.ledger.is_signed_out(KEY, UnixMillis(*end))));
    }
    let Some(Record::SignOuts(stored)) = world.ledger.record(&RecordKey::SignOuts(KEY)) else {
        panic!("no sign-out is stored")
    };
    assert_eq!(stored.logins.len(), SignOuts::LOGINS_MAX);
    assert!(!world.ledger.is_signed_out(KEY, UnixMillis(2 * count - 3)), "a recent login stays");
}

#[test]
fn the_record_goes_with_its_key() {
    let mut world = with_key();
    world.done(sign_out(KEY, 20));
    world.done(Command::EndKey { tenant: TenantId::DEFAULT, key: KEY, at: None });
    for number in 0..Policy::KEYS_PER_TENANT_MAX as u64 {
        world.done(Command::AddKey(Box::new(api_key(100 + number, TenantId::DEFAULT))));
    }
    assert_eq!(world.ledger.record(&RecordKey::SignOuts(KEY)), None);
}
