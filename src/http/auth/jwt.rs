//! Tokens of an identity provider (JSON Web Tokens), which clients can send instead of an API key.
//!
//! The provider's public keys are in a file. The key decides the algorithm of its signatures, and
//! not the token: a token that names another one is refused.
//!
//! jsonwebtoken checks the signature. Its `decode` is not used, because that reads this machine's
//! clock instead of the cluster's, and refuses the `alg` `Ed25519`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use parking_lot::Mutex;
use rustls::pki_types::SubjectPublicKeyInfoDer;
use rustls::pki_types::pem::PemObject as _;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use x509_cert::der::Decode as _;
use x509_cert::der::asn1::UintRef;
use x509_cert::spki::SubjectPublicKeyInfoRef;
use zkpnet_base::reload::{Reloaded, Watch};
use zkpnet_circom::parse_json;
use zkpnet_ledger::{KeyRole, UnixMillis};

/// The longest token, in bytes.
const TOKEN_BYTES_MAX: usize = 8 << 10;
/// The largest file of keys, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// How many seconds the provider's clock may differ from the cluster's.
const LEEWAY: f64 = 60.0;
/// How many characters of a token's subject are kept.
const SUBJECT_LENGTH_MAX: usize = 255;
/// The shortest time between two warnings about unknown keys. Anyone can send such a token.
const WARN_EVERY_MS: u64 = 60_000;
/// How many characters of an unknown `kid` the warning shows.
const SHOWN_ID_LENGTH_MAX: usize = 64;

/// What tokens must look like.
#[derive(Clone, Debug)]
pub struct TokenRules {
    /// The provider's public keys: a JWKS, or one key as PEM.
    pub key_file: PathBuf,
    pub issuer: String,
    pub audience: String,
    /// The claim with the tenant's name. Dots lead into nested claims.
    pub tenant_claim: String,
    /// The claim with the role. Dots lead into nested claims.
    pub role_claim: String,
    /// They count whatever their tokens claim.
    pub subjects: Subjects,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the identity provider's keys in {} cannot be used: {reason}", path.display())]
pub struct ProviderKeysError {
    path: PathBuf,
    reason: String,
}

/// Checks the tokens of an identity provider. Clones share its keys.
#[derive(Clone)]
pub struct IdentityProvider {
    rules: Arc<TokenRules>,
    keys: Reloaded<Vec<Key>>,
    /// When the log last had a warning about an unknown key.
    warned_at: Arc<Mutex<Option<UnixMillis>>>,
}

/// The tenant and the role of some subjects (`sub`), for providers that cannot add claims.
type Subjects = BTreeMap<String, (String, KeyRole)>;

/// What a valid token says about its sender. The tenant may not exist.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) tenant: String,
    pub(crate) role: KeyRole,
    /// The provider's name for the sender.
    pub(crate) subject: Option<Box<str>>,
    /// The claim `iat`, in seconds since 1970.
    issued_at: Option<u64>,
}

impl Identity {
    /// Whether the token says that it was issued in the second of this time, or later.
    pub(crate) fn is_issued_since(&self, time: UnixMillis) -> bool {
        self.issued_at >= Some(time.0 / 1000)
    }
}

/// Why a token is refused. This is for the log, and clients do not learn it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("it is not a signed JSON Web Token, or is too long")]
    Malformed,
    #[error("auth.jwt_key_file has no key with its `kid`")]
    UnknownKey,
    #[error("its `alg` is not that of the key")]
    WrongAlgorithm,
    #[error("its signature is wrong")]
    WrongSignature,
    #[error("its `exp` is over or missing")]
    Expired,
    #[error("its `nbf` is in the future")]
    TooEarly,
    #[error("its `iss` is not auth.jwt_issuer")]
    WrongIssuer,
    #[error("its `aud` does not contain auth.jwt_audience")]
    WrongAudience,
    #[error("it has no claim auth.jwt_tenant_claim, and its `sub` is not in auth.jwt_subjects")]
    NoTenant,
    #[error("its claim auth.jwt_role_claim is not read, prove or admin")]
    NoRole,
}

#[derive(Clone, Debug)]
struct Key {
    /// `kid` of the tokens that it signs.
    id: Option<String>,
    public: PublicKey,
}

#[derive(Clone, Debug)]
struct PublicKey {
    algorithm: Algorithm,
    key: DecodingKey,
}

/// The parts of a JWKS that matter here.
#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Jwk>,
}

#[derive(Deserialize)]
struct Jwk {
    kty: String,
    kid: Option<String>,
    alg: Option<String>,
    #[serde(rename = "use")]
    purpose: Option<String>,
    crv: Option<String>,
    n: Option<String>,
    e: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Extensions that a receiver must understand. This one knows none.
    crit: Option<IgnoredAny>,
}

/// Whether a credential has the form of a token. It begins with `{"`, or with a brace and white
/// space.
pub(crate) fn is_token(text: &str) -> bool {
    let is_spaced = ["eyA", "ewo", "ew0"].iter().any(|start| text.starts_with(start));
    text.starts_with("eyJ") || is_spaced && text.matches('.').count() == 2
}

impl IdentityProvider {
    /// Reads the keys, now and when their file changes.
    ///
    /// # Errors
    /// Says why the file has no keys that can be used.
    pub fn open(rules: TokenRules) -> Result<Self, ProviderKeysError> {
        let file = rules.key_file.clone();
        let watch = Watch::new("keys of the identity provider", vec![file.clone()]);
        Ok(Self::new(rules, Reloaded::open(watch, move || read_keys(&file))?))
    }

    fn new(rules: TokenRules, keys: Reloaded<Vec<Key>>) -> Self {
        let rules = Arc::new(rules);
        Self { rules, keys, warned_at: Arc::default() }
    }

    pub(crate) fn identify(&self, token: &str, now: UnixMillis) -> Result<Identity, Refusal> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(Refusal::Malformed);
        }
        let (signed, signature) = token.rsplit_once('.').ok_or(Refusal::Malformed)?;
        let (header, claims) = signed.split_once('.').ok_or(Refusal::Malformed)?;
        let Header { alg, kid, crit } = decode(header, |json| serde_json::from_slice(json))?;
        let key = key_of(&self.keys.get(), kid.as_deref()).cloned();
        let Some(key) = key else {
            self.warn_of_unknown_key(kid.as_deref().unwrap_or_default(), now);
            return Err(Refusal::UnknownKey);
        };
        if crit.is_some() || !key.is_for(&alg) {
            return Err(Refusal::WrongAlgorithm);
        }
        let is_signed =
            jsonwebtoken::crypto::verify(signature, signed.as_bytes(), &key.key, key.algorithm);
        if !is_signed.map_err(|_| Refusal::Malformed)? {
            return Err(Refusal::WrongSignature);
        }
        let claims = decode(claims, parse_json)?;
        self.rules.check(claims.as_object().ok_or(Refusal::Malformed)?, now)
    }

    /// After a rotation at the provider, all new tokens are refused until the file follows.
    fn warn_of_unknown_key(&self, id: &str, now: UnixMillis) {
        if self.may_warn(now) {
            let kid: String = id.chars().take(SHOWN_ID_LENGTH_MAX).collect();
            tracing::warn!(
                ?kid,
                "a token is refused, because auth.jwt_key_file has no usable key with its `kid`; \
                 if the identity provider has a new key, fetch the file again"
            );
        }
    }

    fn may_warn(&self, now: UnixMillis) -> bool {
        let mut warned_at = self.warned_at.lock();
        let is_due = warned_at.is_none_or(|at| at.0.abs_diff(now.0) >= WARN_EVERY_MS);
        if is_due {
            *warned_at = Some(now);
        }
        is_due
    }
}

fn decode<T>(part: &str, parse: fn(&[u8]) -> serde_json::Result<T>) -> Result<T, Refusal> {
    let bytes = URL_SAFE_NO_PAD.decode(part).map_err(|_| Refusal::Malformed)?;
    parse(&bytes).map_err(|_| Refusal::Malformed)
}

impl TokenRules {
    fn check(&self, claims: &Map<String, Value>, now: UnixMillis) -> Result<Identity, Refusal> {
        let now = now.0 as f64 / 1000.0;
        let time = |name: &str| match claims.get(name) {
            Some(time) => time.as_f64().map(Some).ok_or(Refusal::Malformed),
            None => Ok(None),
        };
        let text = |name: &str| claims.get(name).and_then(Value::as_str);
        if time("exp")?.is_none_or(|expires| expires + LEEWAY < now) {
            return Err(Refusal::Expired);
        }
        if time("nbf")?.is_some_and(|begins| now + LEEWAY < begins) {
            return Err(Refusal::TooEarly);
        }
        if text("iss") != Some(self.issuer.as_str()) {
            return Err(Refusal::WrongIssuer);
        }
        if !texts(claims.get("aud")).any(|audience| audience == self.audience) {
            return Err(Refusal::WrongAudience);
        }
        let (tenant, role) = match text("sub").and_then(|subject| self.subjects.get(subject)) {
            Some(listed) => listed.clone(),
            None => {
                let tenant = claim_at(claims, &self.tenant_claim).and_then(Value::as_str);
                let is_scope = matches!(&*self.role_claim, "scope" | "scp");
                let role = claim_at(claims, &self.role_claim)
                    .and_then(|claim| highest_role(claim, is_scope));
                (tenant.ok_or(Refusal::NoTenant)?.to_owned(), role.ok_or(Refusal::NoRole)?)
            }
        };
        let subject = text("sub").map(|subject| subject.chars().take(SUBJECT_LENGTH_MAX).collect());
        let issued_at = claims.get("iat").and_then(Value::as_f64).map(|seconds| seconds as u64);
        Ok(Identity { tenant, role, subject, issued_at })
    }
}

/// The claim with this name, or else the nested one that its dots lead to. Names can have dots of
/// their own, as in `kubernetes.io.namespace`, so the longest name counts at each level.
fn claim_at<'c>(claims: &'c Map<String, Value>, path: &str) -> Option<&'c Value> {
    claims.get(path).or_else(|| {
        path.rmatch_indices('.')
            .find_map(|(dot, _)| claim_at(claims.get(&path[..dot])?.as_object()?, &path[dot + 1..]))
    })
}

/// The highest role in a list, or among the words of OAuth's scope. Other texts are not
/// split: a group called `former admin` must not be `admin`.
fn highest_role(claim: &Value, is_scope: bool) -> Option<KeyRole> {
    let known = |name: &str| KeyRole::ALL.into_iter().find(|role| role.as_str() == name);
    match claim {
        Value::String(words) if is_scope => words.split(' ').filter_map(known).max(),
        list => texts(Some(list)).filter_map(known).max(),
    }
}

/// The texts of a claim that is one text or a list.
fn texts(claim: Option<&Value>) -> impl Iterator<Item = &str> {
    let items = match claim {
        Some(Value::Array(items)) => items.as_slice(),
        Some(one) => std::slice::from_ref(one),
        None => &[],
    };
    items.iter().filter_map(Value::as_str)
}

/// The key with this id. If there is one key only, neither it nor the token needs an id.
fn key_of<'k>(keys: &'k [Key], id: Option<&str>) -> Option<&'k PublicKey> {
    let found = match keys {
        [only] if only.id.is_none() || id.is_none() => Some(only),
        _ => keys.iter().find(|key| key.id.is_some() && key.id.as_deref() == id),
    };
    found.map(|key| &key.public)
}

fn read_keys(path: &Path) -> Result<Vec<Key>, ProviderKeysError> {
    let mut content = Vec::new();
    let read = File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut content))
        .map_err(|error| error.to_string());
    let keys = read.and_then(|_| match content.len() as u64 {
        0..=FILE_BYTES_MAX => zkpnet_text::decode(&content)
            .map_err(|error| format!("the file {error}"))
            .and_then(|text| parse_keys(text.as_bytes())),
        _ => Err(format!("the file has more than {FILE_BYTES_MAX} bytes")),
    });
    keys.map_err(|reason| ProviderKeysError { path: path.to_owned(), reason })
}

/// Reads a JWKS or a PEM file. Keys for other purposes and algorithms are left out.
fn parse_keys(content: &[u8]) -> Result<Vec<Key>, String> {
    let keys: Vec<Key> = if content.trim_ascii_start().starts_with(b"{") {
        let set: KeySet = serde_json::from_slice(content).map_err(|error| error.to_string())?;
        let key = |jwk: Jwk| Some(Key { public: jwk.public_key()?, id: jwk.kid });
        set.keys.into_iter().filter_map(key).collect()
    } else {
        let der = SubjectPublicKeyInfoDer::from_pem_slice(content);
        let der = der.map_err(|_| "it is neither a JWKS nor a public key as PEM".to_owned())?;
        public_key(&der).map(|public| Key { id: None, public }).into_iter().collect()
    };
    if keys.is_empty() {
        return Err("it has no key for RS256 with 2048 bits or more, ES256 or EdDSA".to_owned());
    }
    Ok(keys)
}

impl Jwk {
    fn public_key(&self) -> Option<PublicKey> {
        let bytes = |text: &Option<String>| key_bytes(text.as_ref()?);
        // Libraries write numbers with a zero byte for the sign, or without their leading zeros.
        let number = |text: &Option<String>| -> Option<Vec<u8>> {
            Some(bytes(text)?.into_iter().skip_while(|byte| *byte == 0).collect())
        };
        let coordinate = |text: &Option<String>| {
            let digits = number(text)?;
            Some([vec![0; 32_usize.checked_sub(digits.len())?], digits].concat())
        };
        let key = match (self.kty.as_str(), self.crv.as_deref()) {
            ("RSA", _) => PublicKey::rsa(&number(&self.n)?, &number(&self.e)?),
            ("EC", Some("P-256")) => {
                PublicKey::p256(&[vec![4], coordinate(&self.x)?, coordinate(&self.y)?].concat())
            }
            ("OKP", Some("Ed25519")) => PublicKey::ed25519(&bytes(&self.x)?),
            _ => None,
        }?;
        let is_for_this = self.purpose.as_deref().is_none_or(|purpose| purpose == "sig")
            && self.alg.as_deref().is_none_or(|alg| key.is_for(alg));
        is_for_this.then_some(key)
    }
}

/// Decodes a field of a key. Some providers publish ordinary base64, with padding.
fn key_bytes(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=').replace('+', "-").replace('/', "_")).ok()
}

/// Reads a key in the form that certificates have, too.
fn public_key(der: &[u8]) -> Option<PublicKey> {
    let info = SubjectPublicKeyInfoRef::from_der(der).ok()?;
    let bytes = info.subject_public_key.as_bytes()?;
    let (algorithm, curve) = info.algorithm.oids().ok()?;
    let curve = curve.map(|curve| curve.to_string());
    match (algorithm.to_string().as_str(), curve.as_deref()) {
        ("1.2.840.113549.1.1.1", None) => {
            let [n, e] = Vec::<UintRef<'_>>::from_der(bytes).ok()?[..] else { return None };
            PublicKey::rsa(n.as_bytes(), e.as_bytes())
        }
        ("1.2.840.10045.2.1", Some("1.2.840.10045.3.1.7")) => PublicKey::p256(bytes),
        ("1.3.101.112", None) => PublicKey::ed25519(bytes),
        _ => None,
    }
}

/// jsonwebtoken takes keys of any length, and would then refuse every token without a reason.
impl PublicKey {
    fn rsa(modulus: &[u8], exponent: &[u8]) -> Option<Self> {
        let key = DecodingKey::from_rsa_raw_components(modulus, exponent);
        (modulus.len() >= 256).then_some(Self { algorithm: Algorithm::RS256, key })
    }

    fn p256(uncompressed_point: &[u8]) -> Option<Self> {
        let key = DecodingKey::from_ec_der(uncompressed_point);
        (uncompressed_point.len() == 65).then_some(Self { algorithm: Algorithm::ES256, key })
    }

    fn ed25519(point: &[u8]) -> Option<Self> {
        let key = DecodingKey::from_ed_der(point);
        (point.len() == 32).then_some(Self { algorithm: Algorithm::EdDSA, key })
    }

    /// Whether `alg` names this key's algorithm. EdDSA has two names.
    fn is_for(&self, alg: &str) -> bool {
        let name = if alg == "Ed25519" { "EdDSA" } else { alg };
        name.parse::<Algorithm>().is_ok_and(|named| named == self.algorithm)
    }
}

#[cfg(test)]
mod tests;
