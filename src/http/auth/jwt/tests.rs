//! Tokens with each algorithm, and every claim that can be wrong.

use super::*;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use serde_json::json;

/// 2026-01-01.
const NOW: UnixMillis = UnixMillis(1_767_225_600_000);
const SECONDS: u64 = 1_767_225_600;

/// A token of `https://id.example` for `zkpnet` that expires in 2100. OpenSSL signed it with the
/// private half of the following key.
const RSA_TOKEN: &str = "\
    eyJhbGciOiJSUzI1NiIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL2lkLmV4YW1wbGUiLCJhdWQiOiJ6a3BuZXQ\
    iLCJleHAiOjQxMDI0NDQ4MDAsInprcG5ldF90ZW5hbnQiOiJzaG9wIiwiemtwbmV0X3JvbGUiOiJwcm92ZSJ9.d5rbzN\
    ateukpsOwKLG_v0ZqhuGbabhCvSEytlmM3aCQCuxXZA4tGYGH5oqgZhNdNnyf6WPjjH8xlG8PizZJavcbZ_yCdfipL82\
    mNcGpdXjUQcql_BQo6VZPJFMz47mu2Y7az5ecA3LHI9B-93sDCDj3edY09dWkD0UWnFm8NOMigip-joJHJYwPSdALq6F\
    gZFVY6L1eiYpSj04zWWLdDZ7HTo3BkUyIVJliG1x50-y93Z6178CjbBDxrjy-asSy_QofuPwOte1hidBqD5q7hxs2t1S\
    Zxt7hxYsVRD7d9YRaGCklbauYkephvZK-OMSP-rRak963dpwSGu8UnPxZFLw";
/// The modulus, as a JWKS has it.
const RSA_MODULUS: &str = "\
    739FP3LJeF_sb89ssLugMdw8-1fUpmjkR3CdH-sO5ojPXR3cw3gA77T4Oofy1sq3UjUYDMTXmwbDu2LKoYOG6MLvwx0_\
    exnrjU9uLdosyX2KLi7LsN59ywVKxcbS-Ey40XeLqsrsKpd8z-vc1I1mD2JjEArfrdcEC_AMzqZQIvM9yyZg1mviTnkf\
    wKAfwSa8KNbCVotUhysOxmBFL2Sallhw-880WG9oOW0NJoHOWUCOH4WlugJg7YemshoBhgoy3Gh07a0rTVxu7bzz4gMM\
    3WquKkycOIMaiYTdCXm7Qz0uvWVykWg7VqRdNZz8p9gZCDZ3lOgJXpra51GRJmQYmQ";
/// The same key in a file of its own.
const RSA_PEM: &str = "\
-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA739FP3LJeF/sb89ssLug
Mdw8+1fUpmjkR3CdH+sO5ojPXR3cw3gA77T4Oofy1sq3UjUYDMTXmwbDu2LKoYOG
6MLvwx0/exnrjU9uLdosyX2KLi7LsN59ywVKxcbS+Ey40XeLqsrsKpd8z+vc1I1m
D2JjEArfrdcEC/AMzqZQIvM9yyZg1mviTnkfwKAfwSa8KNbCVotUhysOxmBFL2Sa
llhw+880WG9oOW0NJoHOWUCOH4WlugJg7YemshoBhgoy3Gh07a0rTVxu7bzz4gMM
3WquKkycOIMaiYTdCXm7Qz0uvWVykWg7VqRdNZz8p9gZCDZ3lOgJXpra51GRJmQY
mQIDAQAB
-----END PUBLIC KEY-----
";

fn provider(keys: &[u8]) -> IdentityProvider {
    let rules = TokenRules {
        subjects: Subjects::new(),
        key_file: PathBuf::new(),
        issuer: "https://id.example".to_owned(),
        audience: "zkpnet".to_owned(),
        tenant_claim: "zkpnet_tenant".to_owned(),
        role_claim: "zkpnet_role".to_owned(),
    };
    IdentityProvider::new(rules, parse_keys(keys).unwrap().into())
}

fn part(json: &Value) -> String {
    URL_SAFE_NO_PAD.encode(json.to_string())
}

#[test]
fn each_algorithm_is_checked_with_keys_of_its_own_kind() {
    let jwks = |key: Value| json!({"keys": [key]}).to_string();
    let rsa = jwks(json!({"kty": "RSA", "use": "sig", "n": RSA_MODULUS, "e": "AQAB"}));
    for keys in [rsa.as_str(), RSA_PEM] {
        let identity = provider(keys.as_bytes()).identify(RSA_TOKEN, NOW).unwrap();
        assert_eq!((identity.tenant.as_str(), identity.role), ("shop", KeyRole::Prove));
        let (rest, signature) = RSA_TOKEN.rsplit_once('.').unwrap();
        let changed = format!("{rest}.e{}", &signature[1..]);
        let refused = provider(keys.as_bytes()).identify(&changed, NOW);
        assert_eq!(refused, Err(Refusal::WrongSignature));
    }

    let document = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
    let pair = Ed25519KeyPair::from_pkcs8(document.as_ref()).unwrap();
    let point = URL_SAFE_NO_PAD.encode(pair.public_key());
    let keys = jwks(json!({"kty": "OKP", "crv": "Ed25519", "kid": "a", "x": point}));
    let claims = RSA_TOKEN.split('.').nth(1).unwrap();
    let signed = |header: Value| {
        let signed = format!("{}.{claims}", part(&header));
        let signature = URL_SAFE_NO_PAD.encode(pair.sign(signed.as_bytes()));
        provider(keys.as_bytes()).identify(&format!("{signed}.{signature}"), NOW).err()
    };
    assert_eq!(signed(json!({"alg": "EdDSA", "kid": "a"})), None);
    assert_eq!(signed(json!({"alg": "Ed25519", "kid": "a"})), None);
    assert_eq!(signed(json!({"alg": "EdDSA"})), None, "there is one key only");
    assert_eq!(signed(json!({"alg": "EdDSA", "kid": "b"})), Some(Refusal::UnknownKey));
    assert_eq!(signed(json!({"alg": "RS256"})), Some(Refusal::WrongAlgorithm));
    assert_eq!(signed(json!({"alg": "none"})), Some(Refusal::WrongAlgorithm));
    let extended = json!({"alg": "EdDSA", "crit": ["b64"], "b64": false});
    assert_eq!(signed(extended), Some(Refusal::WrongAlgorithm));
}

#[test]
fn keys_for_other_purposes_are_not_used() {
    let key = |field: &str, value: &str| {
        let mut key = json!({"kty": "RSA", "n": RSA_MODULUS, "e": "AQAB"});
        key[field] = value.into();
        json!({"keys": [key]}).to_string()
    };
    assert!(parse_keys(key("alg", "RS256").as_bytes()).is_ok());
    for wrong in [
        key("use", "enc"),
        key("alg", "PS512"),
        key("kty", "oct"),
        // Too short.
        key("n", &RSA_MODULUS[..168]),
        json!({"keys": []}).to_string(),
        "a secret".to_owned(),
    ] {
        assert!(parse_keys(wrong.as_bytes()).is_err(), "{wrong}");
    }
}

#[test]
fn a_token_must_be_valid_now_and_for_this_service() {
    let provider = provider(RSA_PEM.as_bytes());
    let good = json!({
        "iss": "https://id.example", "aud": ["account", "zkpnet"], "exp": SECONDS,
        "zkpnet_tenant": "shop", "zkpnet_role": ["offline_access", "read", "admin"], "sub": "u-1",
    });
    let check = |change: Value| {
        let mut claims = good.as_object().unwrap().clone();
        claims.extend(change.as_object().unwrap().clone());
        claims.retain(|_, value| !value.is_null());
        provider.rules.check(&claims, NOW)
    };
    let identity = Identity {
        tenant: "shop".to_owned(),
        role: KeyRole::Admin,
        subject: Some("u-1".into()),
        issued_at: None,
    };
    for fine in [
        json!({}),
        json!({"exp": SECONDS - 60}),
        json!({"nbf": SECONDS + 60}),
        json!({"aud": "zkpnet", "exp": 4e9}),
    ] {
        assert_eq!(check(fine.clone()).as_ref(), Ok(&identity), "{fine}");
    }
    for (wrong, refusal) in [
        (json!({"exp": SECONDS - 61}), Refusal::Expired),
        (json!({"exp": null}), Refusal::Expired),
        (json!({"exp": "4000000000"}), Refusal::Malformed),
        (json!({"nbf": SECONDS + 61}), Refusal::TooEarly),
        (json!({"iss": "https://id.example/"}), Refusal::WrongIssuer),
        (json!({"aud": "zkpnet2"}), Refusal::WrongAudience),
        (json!({"aud": null}), Refusal::WrongAudience),
        (json!({"zkpnet_tenant": null}), Refusal::NoTenant),
        (json!({"zkpnet_role": "owner"}), Refusal::NoRole),
        (json!({"zkpnet_role": null}), Refusal::NoRole),
    ] {
        assert_eq!(check(wrong.clone()), Err(refusal), "{wrong}");
    }
}

#[test]
fn keys_may_have_leading_zeros_and_padding() {
    let modulus = URL_SAFE_NO_PAD.decode(RSA_MODULUS).unwrap();
    let signed = [&[0], modulus.as_slice()].concat();
    for (n, e) in [
        (URL_SAFE_NO_PAD.encode(&signed), "AQAB"),
        (URL_SAFE.encode(&modulus), "AQAB"),
        (STANDARD.encode(&signed), "AAEAAQ=="),
    ] {
        let keys = json!({"keys": [{"kty": "RSA", "n": n, "e": e}]}).to_string();
        assert_eq!(provider(keys.as_bytes()).identify(RSA_TOKEN, NOW).err(), None, "{keys}");
    }

    let point = |x: &[u8], y: &[u8]| {
        let x = URL_SAFE.encode(x);
        let y = URL_SAFE.encode(y);
        let keys = json!({"keys": [{"kty": "EC", "crv": "P-256", "x": x, "y": y}]});
        let keys = parse_keys(keys.to_string().as_bytes()).ok()?;
        Some(keys[0].public.key.try_get_as_bytes().unwrap().to_vec())
    };
    let with_zero = |length: usize| [vec![0], vec![200; length]].concat();
    let regular = point(&with_zero(31), &[200; 32]).unwrap();
    assert_eq!(point(&[200; 31], &with_zero(32)), Some(regular));
    assert_eq!(point(&[200; 33], &[200; 31]), None);
}

/// The tenant and the role of a valid token with these further claims.
fn granted(
    [tenant_claim, role_claim]: [&str; 2],
    subjects: &Subjects,
    further: &Value,
) -> Result<String, Refusal> {
    let rules = TokenRules {
        subjects: subjects.clone(),
        tenant_claim: tenant_claim.to_owned(),
        role_claim: role_claim.to_owned(),
        ..TokenRules::clone(&provider(RSA_PEM.as_bytes()).rules)
    };
    let valid = json!({"iss": "https://id.example", "aud": ["zkpnet"], "exp": SECONDS});
    let mut claims = valid.as_object().unwrap().clone();
    claims.extend(further.as_object().unwrap().clone());
    let identity = rules.check(&claims, NOW)?;
    Ok(format!("{}/{}", identity.tenant, identity.role.as_str()))
}

#[test]
fn claims_can_be_nested_and_roles_can_be_words() {
    let claims = json!({
        "azp": "shop",
        "scope": "openid read prove administrator",
        "groups": ["former admin", "read"],
        "title": "former admin",
        "realm_access": {"roles": ["offline_access", "prove"]},
        "resource_access": {"prover.example": {"roles": ["admin"]}},
        "https://id.example/role": "read",
        "kubernetes.io": {"namespace": "games"},
        "a.b": "read",
        "a": {"b": "admin"},
    });
    for (names, expected) in [
        (["azp", "scope"], Ok("shop/prove")),
        (["azp", "groups"], Ok("shop/read")),
        (["azp", "realm_access.roles"], Ok("shop/prove")),
        (["azp", "resource_access.prover.example.roles"], Ok("shop/admin")),
        (["kubernetes.io.namespace", "https://id.example/role"], Ok("games/read")),
        (["azp", "a.b"], Ok("shop/read")),
        (["azp", "title"], Err(Refusal::NoRole)),
        (["azp", "realm_access"], Err(Refusal::NoRole)),
        (["azp", "scope.prove"], Err(Refusal::NoRole)),
        (["kubernetes.io.", "scope"], Err(Refusal::NoTenant)),
    ] {
        let found = granted(names, &Subjects::new(), &claims);
        assert_eq!(found, expected.map(str::to_owned), "{names:?}");
    }
}

#[test]
fn a_listed_subject_needs_no_claims_and_cannot_claim_more() {
    let account = "system:serviceaccount:shop:web";
    let long = "7".repeat(SUBJECT_LENGTH_MAX);
    let listed = |subject: &str| (subject.to_owned(), ("shop".to_owned(), KeyRole::Prove));
    let subjects = Subjects::from([listed(account), listed(&long)]);
    for (claims, expected) in [
        (json!({"sub": account}), Ok("shop/prove")),
        (json!({"sub": account, "tenant": "default", "role": "admin"}), Ok("shop/prove")),
        (json!({"sub": "other", "tenant": "games", "role": "read"}), Ok("games/read")),
        (json!({"sub": format!("{account}2")}), Err(Refusal::NoTenant)),
        (json!({"sub": format!("{long}7")}), Err(Refusal::NoTenant)),
        (json!({"sub": account, "aud": "other"}), Err(Refusal::WrongAudience)),
        (json!({"sub": account, "exp": 1}), Err(Refusal::Expired)),
    ] {
        let found = granted(["tenant", "role"], &subjects, &claims);
        assert_eq!(found, expected.map(str::to_owned), "{claims}");
    }
}

#[test]
fn unknown_keys_cause_one_warning_in_a_minute() {
    let provider = provider(RSA_PEM.as_bytes());
    let warns = [0, 1, 59_999, 60_000, 60_001].map(|ms| provider.clone().may_warn(NOW.plus(ms)));
    assert_eq!(warns, [true, false, false, true, false]);
}

#[test]
fn a_tokens_header_may_begin_with_white_space() {
    for start in ["{", "{ ", "{\n  ", "{\r\n"] {
        let header = URL_SAFE_NO_PAD.encode(format!("{start}\"alg\": \"RS256\"}}"));
        assert!(is_token(&format!("{header}.e30.AA")), "{start:?}");
    }
    assert!(!is_token("eyAnd-so-begins-a-clusters-token"));
}
