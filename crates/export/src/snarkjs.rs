//! The JSON files of snarkjs: `verification_key.json`, `proof.json` and `public.json`.
//!
//! What this module reads may come from a stranger. A public signal has one spelling, so that an
//! application can compare nullifiers as texts. No number is taken at or above the modulus, and an
//! error says which field is wrong. Only the verifier checks that points are on the curve.

use num_bigint::BigUint;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;
use zkpnet_circom::{Coordinate, Curve, G1Point, G2Point, KeyPoints, ProofPoints, parse_json};

use crate::evm;
use crate::number::{from_jacobian, is_on_curve, is_zero, padded, width};
use crate::pairing::{Target, alpha_beta};

/// The largest key or list of signals. It fits a key with 250,000 public signals on either curve.
pub const MAX_BYTES: usize = 64 << 20;
/// The largest proof. Proofs do not grow with their circuit.
const PROOF_BYTES_MAX: usize = 4 << 20;
/// The most signals, far more than any key has. A signal of 2 bytes takes 48 bytes of memory.
const SIGNALS_MAX: usize = 1 << 21;

/// Why a file was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[expect(clippy::exhaustive_enums)]
pub enum ReadError {
    /// It is larger than [`MAX_BYTES`], or a proof of more than 4 MiB.
    #[error("the file is too large: a key or its signals can have 64 MiB, and a proof 4 MiB")]
    TooLarge,
    /// It is no JSON.
    #[error("the file is no JSON: {0}")]
    Json(String),
    /// A field is missing or wrong.
    #[error("{field} {problem}")]
    Field {
        /// The field, as in `pi_b[0][1]`.
        field: String,
        /// What is wrong with it.
        problem: &'static str,
    },
}

const BEYOND_MODULUS: &str = "is not below the modulus of the curve's field";

impl ReadError {
    /// Whether a number is well-formed, but too large for its field.
    #[doc(hidden)]
    #[must_use]
    pub fn is_beyond_modulus(&self) -> bool {
        matches!(self, Self::Field { problem: BEYOND_MODULUS, .. })
    }
}

fn wrong(field: &str, problem: &'static str) -> ReadError {
    ReadError::Field { field: field.to_owned(), problem }
}

type G1Json = [String; 3];
type G2Json = [[String; 2]; 3];

/// `proof.json`.
#[must_use]
pub fn proof_json(proof: &ProofPoints) -> String {
    #[derive(Serialize)]
    struct ProofJson {
        pi_a: G1Json,
        pi_b: G2Json,
        pi_c: G1Json,
        protocol: &'static str,
        curve: &'static str,
    }
    write(&ProofJson {
        pi_a: g1(&proof.a),
        pi_b: g2(&proof.b),
        pi_c: g1(&proof.c),
        protocol: "groth16",
        curve: curve_name(proof.curve),
    })
}

/// `public.json`: the public signals.
#[must_use]
pub fn public_json(signals: &[[u8; 32]]) -> String {
    let signals: Vec<String> =
        signals.iter().map(|signal| BigUint::from_bytes_le(signal).to_string()).collect();
    write(&signals)
}

/// The arguments of `verifyProof`, as `snarkjs zkey export soliditycalldata` prints them.
///
/// The contracts of snarkjs and of [`evm::solidity`] take them.
#[must_use]
pub fn solidity_calldata(proof: &ProofPoints, signals: &[[u8; 32]]) -> String {
    let [a, b, c, signals] = evm::snarkjs_arguments(proof, signals);
    let points = format!("{a},{b},{c}");
    match proof.curve {
        Curve::Bls12_381 => format!("{points},{signals}"),
        // Only here, snarkjs puts a space between the two words of a pair.
        Curve::Bn254 => format!("{},{signals}", points.replace(r#"",""#, r#"", ""#)),
    }
}

/// `verification_key.json`. It has no `vk_alphabeta_12` if alpha or beta is not in its group.
#[must_use]
pub fn verification_key_json(key: &KeyPoints) -> String {
    #[derive(Serialize)]
    struct Key {
        protocol: &'static str,
        curve: &'static str,
        #[serde(rename = "nPublic")]
        public: usize,
        vk_alpha_1: G1Json,
        vk_beta_2: G2Json,
        vk_gamma_2: G2Json,
        vk_delta_2: G2Json,
        #[serde(skip_serializing_if = "Option::is_none")]
        vk_alphabeta_12: Option<Target>,
        #[serde(rename = "IC")]
        ic: Vec<G1Json>,
    }
    write(&Key {
        protocol: "groth16",
        curve: curve_name(key.curve),
        public: key.ic.len().saturating_sub(1),
        vk_alpha_1: g1(&key.alpha),
        vk_beta_2: g2(&key.beta),
        vk_gamma_2: g2(&key.gamma),
        vk_delta_2: g2(&key.delta),
        vk_alphabeta_12: alpha_beta(key),
        ic: key.ic.iter().map(g1).collect(),
    })
}

/// Reads `proof.json`. Without `curve`, as rapidsnark writes it, the points tell the curve.
///
/// # Errors
/// If the file is too large, no JSON, or a field is missing or wrong.
pub fn read_proof(json: &[u8]) -> Result<ProofPoints, ReadError> {
    read_proof_on(json, Curve::Bn254)
}

/// Reads `proof.json` for a key on `curve`. If its `curve`, or else its points, show another one,
/// it is read on that, and the verifier then reports that the curves differ.
///
/// # Errors
/// As [`read_proof`].
pub fn read_proof_on(json: &[u8], curve: Curve) -> Result<ProofPoints, ReadError> {
    let file = File(parse(json, PROOF_BYTES_MAX, parse_json)?);
    file.expect("pi_a", "the proof")?;
    let curve = file.curve().ok().or_else(|| file.curve_of_proof()).unwrap_or(curve);
    Ok(ProofPoints {
        curve,
        a: file.field("pi_a")?.affine(curve)?.g1(curve)?,
        b: file.field("pi_b")?.affine(curve)?.g2(curve)?,
        c: file.field("pi_c")?.affine(curve)?.g1(curve)?,
    })
}

/// Reads `public.json`. The file does not say which curve the signals are for.
///
/// A signal is a string of decimal digits without leading zeros. rapidsnark writes `null` if there
/// is no signal.
///
/// # Errors
/// If the file is too large, no JSON, or a signal is not below the order of the curve's group.
pub fn read_public(json: &[u8], curve: Curve) -> Result<Vec<[u8; 32]>, ReadError> {
    read_list(json, |name, signal| read_signal(name, signal, curve))
}

/// As [`read_public`], but a signal can also be a number, or hexadecimal. This is for calldata
/// and for searches, and not for verifiers.
///
/// # Errors
/// As [`read_public`].
#[doc(hidden)]
pub fn read_public_in_any_base(json: &[u8], curve: Curve) -> Result<Vec<[u8; 32]>, ReadError> {
    read_list(json, |name, signal| {
        // As a `Value`, a large integer would be rounded.
        let text = integer_digits(signal).or_else(|| serde_json::from_str(signal).ok());
        let text = text.ok_or_else(|| wrong(&name, "is neither a string nor a natural number"))?;
        Field { name, value: &text.into() }.scalar(curve)
    })
}

fn read_list(
    json: &[u8],
    read: impl Fn(String, &str) -> Result<[u8; 32], ReadError>,
) -> Result<Vec<[u8; 32]>, ReadError> {
    let file: &RawValue = parse(json, MAX_BYTES, serde_json::from_slice)?;
    if file.get().split(',').nth(SIGNALS_MAX).is_some() {
        return Err(wrong("signals", "has more values than any key takes"));
    }
    let signals: Option<Vec<&RawValue>> = serde_json::from_str(file.get()).map_err(|_| {
        let found = parse_json(json).ok().and_then(|found| swapped(&found));
        found.map_or(wrong("signals", "is no list"), |found| wrong("the list of signals", found))
    })?;
    let read =
        |(index, signal): (usize, &RawValue)| read(format!("signals[{index}]"), signal.get());
    signals.unwrap_or_default().into_iter().enumerate().map(read).collect()
}

/// Reads the JSON of one signal, as in [`read_public`]. Errors call it `name`.
///
/// # Errors
/// If it has another spelling, or is not below the order of the curve's group.
pub fn read_signal(name: String, json: &str, curve: Curve) -> Result<[u8; 32], ReadError> {
    let is_canonical = |text: &String| {
        matches!(text.as_bytes(), [b'0'] | [b'1'..=b'9', ..])
            && text.bytes().all(|digit| digit.is_ascii_digit())
    };
    let text = serde_json::from_str(json).ok().filter(is_canonical);
    let form = "must be a string of decimal digits without leading zeros, such as \"18\"";
    let text = text.ok_or_else(|| wrong(&name, form))?;
    Field { name, value: &text.into() }.scalar(curve)
}

/// The digits of a JSON number whose exact value is a natural number, such as `120`, `120.0`,
/// `1.2e2` or `1200e-1`. A number that ends with more than 255 zeros has none.
fn integer_digits(json: &str) -> Option<String> {
    let magnitude = json.trim_prefix('-');
    if !magnitude.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let (number, exponent) = magnitude.split_once(['e', 'E']).unwrap_or((magnitude, "0"));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits = [whole, fraction].concat();
    let significant = digits.trim_end_matches('0');
    if significant.is_empty() {
        return Some("0".to_owned());
    }
    let shift = whole.len().checked_signed_diff(significant.len())?;
    let zeros = u8::try_from(exponent.parse::<isize>().ok()?.checked_add(shift)?).ok()?;
    (magnitude == json).then(|| [significant, &"0".repeat(zeros.into())].concat())
}

/// Reads `verification_key.json`.
///
/// # Errors
/// If the file is too large, no JSON, or a field is missing or wrong.
pub fn read_verification_key(json: &[u8]) -> Result<KeyPoints, ReadError> {
    let file = File(parse(json, MAX_BYTES, parse_json)?);
    file.expect("IC", "the key")?;
    let curve = file.curve()?;
    // snarkjs needs affine points for the signals, too. This bounds the inversions for a file.
    let read = |(index, point): (usize, Field<'_>)| match index {
        0 => point.g1(curve),
        _ => point.affine_g1(curve),
    };
    let ic: Vec<_> =
        file.field("IC")?.elements()?.enumerate().map(read).collect::<Result<_, _>>()?;
    if ic.is_empty() {
        return Err(wrong("IC", "is empty: it must have a point for the constant 1"));
    }
    let public = &file.0["nPublic"];
    let public = public.as_u64().or_else(|| public.as_str()?.parse().ok());
    if public.is_some_and(|public| public != ic.len() as u64 - 1) {
        return Err(wrong("nPublic", "is not the number of points in IC minus 1"));
    }
    Ok(KeyPoints {
        curve,
        alpha: file.field("vk_alpha_1")?.g1(curve)?,
        beta: file.field("vk_beta_2")?.g2(curve)?,
        gamma: file.field("vk_gamma_2")?.g2(curve)?,
        delta: file.field("vk_delta_2")?.g2(curve)?,
        ic,
    })
}

const fn curve_name(curve: Curve) -> &'static str {
    match curve {
        Curve::Bls12_381 => "bls12381",
        Curve::Bn254 => "bn128",
    }
}

/// Indented with one space, as snarkjs does.
fn write(value: &impl Serialize) -> String {
    let mut json = Vec::new();
    let format = serde_json::ser::PrettyFormatter::with_indent(b" ");
    // Strings and numbers in memory can always be written.
    let _ = value.serialize(&mut serde_json::Serializer::with_formatter(&mut json, format));
    String::from_utf8_lossy_owned(json)
}

fn decimal(coordinate: &Coordinate) -> String {
    BigUint::from_bytes_be(coordinate).to_string()
}

/// Projective coordinates. `z` is 1, and 0 for the point at infinity, whose `y` is then 1.
fn g1(point: &G1Point) -> G1Json {
    if is_zero(&point.x) && is_zero(&point.y) {
        return ["0", "1", "0"].map(str::to_owned);
    }
    [decimal(&point.x), decimal(&point.y), "1".to_owned()]
}

fn g2(point: &G2Point) -> G2Json {
    let parts = [&point.x, &point.y];
    if parts.iter().all(|[c0, c1]| is_zero(c0) && is_zero(c1)) {
        return [["0", "0"], ["1", "0"], ["0", "0"]].map(|part| part.map(str::to_owned));
    }
    let [x, y] = parts.map(|part| [decimal(&part[0]), decimal(&part[1])]);
    [x, y, ["1", "0"].map(str::to_owned)]
}

fn parse<'a, T>(
    json: &'a [u8],
    bytes_max: usize,
    read: fn(&'a [u8]) -> serde_json::Result<T>,
) -> Result<T, ReadError> {
    if json.len() > bytes_max {
        return Err(ReadError::TooLarge);
    }
    read(json).map_err(|error| ReadError::Json(error.to_string()))
}

/// Names a verifier's file that stands in the place of another.
fn swapped(found: &Value) -> Option<&'static str> {
    match found {
        Value::Array(_) => Some("is a list of public signals: the arguments are swapped"),
        _ if found.get("pi_a").is_some() => Some("is a proof: the arguments are swapped"),
        _ => found.get("IC").map(|_| "is a verification key: the arguments are swapped"),
    }
}

/// An object with the fields of a proof or key.
struct File(Value);

impl File {
    /// Fails if the file lacks the field by which `what` is known, and is one of the other two.
    fn expect(&self, field: &str, what: &str) -> Result<(), ReadError> {
        let other = swapped(&self.0).filter(|_| self.0.get(field).is_none());
        other.map_or(Ok(()), |found| Err(wrong(what, found)))
    }

    /// As in snarkjs, the fields decide what a file is. `protocol` only explains a missing one.
    fn field(&self, name: &str) -> Result<Field<'_>, ReadError> {
        match (self.0.get(name), self.0["protocol"].as_str()) {
            (Some(value), _) => Ok(Field { name: name.to_owned(), value }),
            (None, None | Some("groth16" | "groth")) => Err(wrong(name, "is missing")),
            (None, Some(_)) => Err(wrong("protocol", "is not groth16")),
        }
    }

    /// snarkjs knows each curve by several names.
    fn curve(&self) -> Result<Curve, ReadError> {
        let mut name = self.field("curve")?.value.as_str().unwrap_or_default().to_lowercase();
        name.retain(|character| character.is_ascii_alphanumeric());
        match name.as_str() {
            "bn128" | "bn254" | "altbn128" => Ok(Curve::Bn254),
            "bls12381" => Ok(Curve::Bls12_381),
            _ => Err(wrong("curve", "is neither bn128 nor bls12381")),
        }
    }

    /// The curve on which A or C lies. One is enough, so that an error can name the damaged other.
    fn curve_of_proof(&self) -> Option<Curve> {
        Curve::ALL.into_iter().find(|&curve| {
            let read = |name| self.field(name).and_then(|point| point.g1(curve));
            ["pi_a", "pi_c"].into_iter().flat_map(read).any(|point| is_on_curve(curve, &point))
        })
    }
}

/// A value, and where it stands in the file.
struct Field<'a> {
    name: String,
    value: &'a Value,
}

impl<'a> Field<'a> {
    fn elements(&self) -> Result<impl Iterator<Item = Field<'a>>, ReadError> {
        let list = self.value.as_array().ok_or_else(|| wrong(&self.name, "is no list"))?;
        Ok(list.iter().enumerate().map(|(index, value)| {
            let name = format!("{}[{index}]", self.name);
            Field { name, value }
        }))
    }

    /// A number below the modulus, as little-endian bytes.
    fn number(&self, modulus: &[u8]) -> Result<Vec<u8>, ReadError> {
        let small = self.value.as_u64().map(|number| number.to_string());
        let text = small.as_deref().or(self.value.as_str());
        let text = text.ok_or_else(|| wrong(&self.name, "is no string"))?;
        let (digits, base) = text.strip_prefix("0x").map_or((text, 10), |digits| (digits, 16));
        if digits.is_empty() || !digits.chars().all(|digit| digit.is_digit(base)) {
            return Err(wrong(&self.name, "is no decimal number"));
        }
        // The modulus has 255 or 381 bits. The limit keeps the conversion fast.
        let number = match digits.trim_start_matches('0') {
            "" => Some(BigUint::ZERO),
            digits if digits.len() > 120 => None,
            digits => BigUint::parse_bytes(digits.as_bytes(), base),
        };
        match number {
            Some(number) if number < BigUint::from_bytes_le(modulus) => {
                let mut bytes = number.to_bytes_le();
                bytes.resize(modulus.len(), 0);
                Ok(bytes)
            }
            _ => Err(wrong(&self.name, BEYOND_MODULUS)),
        }
    }

    fn scalar(&self, curve: Curve) -> Result<[u8; 32], ReadError> {
        let bytes = self.number(curve.scalar_modulus())?;
        bytes.try_into().map_err(|_| wrong(&self.name, "has more than 32 bytes"))
    }

    fn coordinate(&self, curve: Curve) -> Result<Coordinate, ReadError> {
        let mut bytes = self.number(curve.base_modulus())?;
        bytes.reverse();
        Ok(bytes)
    }

    fn pair(&self, curve: Curve) -> Result<[Coordinate; 2], ReadError> {
        match &self.elements()?.take(3).collect::<Vec<_>>()[..] {
            [c0, c1] => Ok([c0.coordinate(curve)?, c1.coordinate(curve)?]),
            _ => Err(wrong(&self.name, "has not 2 coefficients")),
        }
    }

    /// The affine form of `[x, y]`, or of the Jacobian `[x, y, z]`. `read` gives a number of Fp2.
    fn point(
        &self,
        curve: Curve,
        read: impl Fn(&Self) -> Result<[Coordinate; 2], ReadError>,
    ) -> Result<[[Coordinate; 2]; 2], ReadError> {
        match &self.elements()?.take(4).collect::<Vec<_>>()[..] {
            [x, y] => Ok([read(x)?, read(y)?]),
            [x, y, z] => Ok(match [read(x)?, read(y)?, read(z)?] {
                [x, y, [c0, c1]] if c0 == padded(&[1], c0.len()) && is_zero(&c1) => [x, y],
                point => from_jacobian(curve, point),
            }),
            _ => Err(wrong(&self.name, "has neither 2 nor 3 coordinates")),
        }
    }

    fn g1(&self, curve: Curve) -> Result<G1Point, ReadError> {
        let [[x, _], [y, _]] =
            self.point(curve, |reader| Ok([reader.coordinate(curve)?, Vec::new()]))?;
        Ok(G1Point { x, y })
    }

    /// Fails unless the point has `z` as 1, or as 0 for infinity. snarkjs and rapidsnark take no
    /// other form in a proof.
    fn affine(self, curve: Curve) -> Result<Self, ReadError> {
        let is_affine = match &self.elements()?.take(4).collect::<Vec<_>>()[..] {
            [_, _, z] if z.value.is_array() => {
                let [c0, c1] = z.pair(curve)?;
                c0 <= padded(&[1], width(curve)) && is_zero(&c1)
            }
            [_, _, z] => z.coordinate(curve)? <= padded(&[1], width(curve)),
            _ => false,
        };
        let form = r#"must have the form [x, y, "1"], or [x, y, ["1", "0"]] in G2"#;
        if is_affine { Ok(self) } else { Err(wrong(&self.name, form)) }
    }

    fn affine_g1(&self, curve: Curve) -> Result<G1Point, ReadError> {
        match self.elements()?.nth(2) {
            Some(z) if z.coordinate(curve)? > padded(&[1], width(curve)) => {
                Err(wrong(&z.name, "is not 1: the point is not in affine form"))
            }
            _ => self.g1(curve),
        }
    }

    fn g2(&self, curve: Curve) -> Result<G2Point, ReadError> {
        let [x, y] = self.point(curve, |reader| reader.pair(curve))?;
        Ok(G2Point { x, y })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{self, Example, file};

    #[test]
    fn the_files_of_snarkjs_are_read_and_written_without_a_change() {
        for curve in Curve::ALL {
            let Example { proof, key, signals } = fixtures::example(curve);
            assert_eq!(proof_json(&proof), file(curve, "proof.json").trim_end());
            assert_eq!(public_json(&signals), file(curve, "public.json").trim_end());
            let json = verification_key_json(&key);
            assert_eq!(json, file(curve, "verification_key.json").trim_end());
            assert_eq!(read_verification_key(json.as_bytes()).unwrap(), key);
        }
    }

    #[test]
    fn only_a_key_may_have_its_points_in_other_forms() {
        let forms = include_str!("../../../tests/fixtures/forms/age_check.json");
        let forms: Value = serde_json::from_str(forms).unwrap();
        for curve in Curve::ALL {
            let key = fixtures::example(curve).key;
            let other = |name: &str| forms[curve_name(curve)][name].to_string().into_bytes();
            let error = read_proof_on(&other("proof"), curve).unwrap_err().to_string();
            assert!(error.contains(r#"must have the form [x, y, "1"]"#), "{error}");
            assert_eq!(read_verification_key(&other("key")), Ok(key));
        }
    }

    #[test]
    fn the_point_at_infinity_survives() {
        for curve in Curve::ALL {
            let mut proof = fixtures::example(curve).proof;
            let zero = fixtures::infinity(curve).x;
            proof.a = fixtures::infinity(curve);
            proof.b = G2Point { x: [zero.clone(), zero.clone()], y: [zero.clone(), zero] };
            assert_eq!(read_proof(proof_json(&proof).as_bytes()).unwrap(), proof);
        }
    }

    #[test]
    fn a_proof_without_a_curve_is_on_that_of_its_points() {
        for curve in Curve::ALL {
            let proof = fixtures::example(curve).proof;
            let named = file(curve, "proof.json");
            for json in [named.replace("\"curve\"", "\"other\""), named] {
                assert_eq!(read_proof(json.as_bytes()).unwrap(), proof);
                for key in Curve::ALL {
                    assert_eq!(read_proof_on(json.as_bytes(), key).unwrap(), proof);
                }
            }
        }
    }

    #[test]
    fn a_damaged_proof_without_a_curve_is_not_taken_for_one_on_the_other() {
        for curve in Curve::ALL {
            let mut json: Value = serde_json::from_str(&file(curve, "proof.json")).unwrap();
            json.as_object_mut().unwrap().remove("curve");
            json["pi_a"][0] = BigUint::from_bytes_le(curve.base_modulus()).to_string().into();
            for key in Curve::ALL {
                let error = read_proof_on(json.to_string().as_bytes(), key).unwrap_err();
                assert!(error.to_string().starts_with("pi_a[0] is not below"), "{error}");
            }
            // Where no point tells, the key does.
            json["pi_a"][0] = "5".into();
            json["pi_c"][0] = "5".into();
            assert_eq!(read_proof_on(json.to_string().as_bytes(), curve).unwrap().curve, curve);
        }
    }

    #[test]
    fn a_signal_has_one_spelling() {
        let read = |json: &str| read_public(json.as_bytes(), Curve::Bn254);
        assert_eq!(
            read(r#"["0", "120"]"#).unwrap().iter().map(|signal| signal[0]).collect::<Vec<_>>(),
            [0, 120]
        );
        assert_eq!((read("null"), read(" [] ")), (Ok(Vec::new()), Ok(Vec::new())));
        for wrong in r#""0120" "00" "0x78" "+1" "1e2" "" 120 120.0 1.2e2 null true [1]"#.split(' ')
        {
            let error = read(&format!("[{wrong}]")).unwrap_err().to_string();
            assert!(error.starts_with("signals[0] must be a string of decimal digits"), "{wrong}");
        }
        let loosely = |json: &str| read_public_in_any_base(json.as_bytes(), Curve::Bn254);
        let others = loosely(r#"["0120", "0x78", 120, 120.0, 1.2e2]"#);
        assert_eq!(others.unwrap(), read(r#"["120"]"#).unwrap().repeat(5));
        let large = "9".repeat(75);
        assert_eq!(
            loosely(&format!("[{large}]")).unwrap(),
            read(&format!("[\"{large}\"]")).unwrap()
        );
        assert!(loosely("[1.5]").is_err() && loosely("[-1]").is_err());
        assert_eq!(read("{}").unwrap_err().to_string(), "signals is no list");
    }

    #[test]
    fn calldata_has_the_layout_of_snarkjs() {
        let point = |x: u8, y: u8| G1Point { x: vec![x], y: vec![y] };
        let b = G2Point { x: [vec![4], vec![3]], y: [vec![6], vec![5]] };
        let proof = ProofPoints { curve: Curve::Bn254, a: point(1, 2), b, c: point(7, 8) };
        let signals = read_public(br#"["9", "10"]"#, Curve::Bn254).unwrap();
        let short = |signals| solidity_calldata(&proof, signals).replace(&"0".repeat(63), "");
        let points = r#"["0x1", "0x2"],[["0x3", "0x4"],["0x5", "0x6"]],["0x7", "0x8"]"#;
        assert_eq!(short(&signals), format!(r#"{points},["0x9","0xa"]"#));
        assert_eq!(short(&[]), format!("{points},[]"));
    }

    #[test]
    fn on_bls12_381_calldata_has_two_words_for_each_coordinate() {
        let wide = |low: u8| [vec![0xf], vec![0; 31], vec![low]].concat();
        let point = |x: u8, y: u8| G1Point { x: wide(x), y: wide(y) };
        let b = G2Point { x: [wide(3), wide(4)], y: [wide(5), wide(6)] };
        let proof = ProofPoints { curve: Curve::Bls12_381, a: point(1, 2), b, c: point(7, 8) };
        let signals = read_public(br#"["9", "10"]"#, proof.curve).unwrap();
        let short = |signals| {
            let text = solidity_calldata(&proof, signals);
            text.replace(&format!("0x{}", "0".repeat(63)), "").replace('"', "")
        };
        let points = "[f,1,f,2],[f,3,f,4,f,5,f,6],[f,7,f,8]";
        assert_eq!(short(&signals), format!("{points},[9,a]"));
        assert_eq!(short(&[]), format!("{points},[0]"));
    }

    #[test]
    fn a_key_with_250_000_signals_fits_the_limit() {
        for curve in Curve::ALL {
            let mut key = fixtures::example(curve).key;
            let before = verification_key_json(&key).len();
            let longest = crate::number::negative(curve, &padded(&[1], width(curve)));
            key.ic.push(G1Point { x: longest.clone(), y: longest });
            let each = verification_key_json(&key).len() - before;
            assert!(before + 250_000 * each < MAX_BYTES, "{curve}: {each}");
        }
    }

    /// Replaces a value in a file that is right, and expects the error.
    fn refused(pointer: &str, value: &str, error: &str) {
        for curve in Curve::ALL {
            let value = match value {
                "q" => BigUint::from_bytes_le(curve.base_modulus()).to_string().into(),
                value => serde_json::from_str(value).unwrap(),
            };
            let name =
                if pointer.starts_with("/pi") { "proof.json" } else { "verification_key.json" };
            let mut json: Value = serde_json::from_str(&file(curve, name)).unwrap();
            *json.pointer_mut(pointer).unwrap() = value;
            let json = json.to_string();
            let result = match name {
                "proof.json" => read_proof(json.as_bytes()).map(drop),
                _ => read_verification_key(json.as_bytes()).map(drop),
            };
            assert_eq!(result.unwrap_err().to_string(), error);
        }
    }

    #[test]
    fn an_error_names_the_field_that_is_wrong() {
        let modulus = "is not below the modulus of the curve's field";
        refused("/pi_a/0", "q", &format!("pi_a[0] {modulus}"));
        refused("/pi_b/1/0", "q", &format!("pi_b[1][0] {modulus}"));
        refused("/pi_b/1/0", "7.5", "pi_b[1][0] is no string");
        refused("/pi_b/1", r#"["1"]"#, "pi_b[1] has not 2 coefficients");
        let four = r#"["1", "2", "1", "1"]"#;
        refused("/vk_alpha_1", four, "vk_alpha_1 has neither 2 nor 3 coordinates");
        refused("/pi_c/1", r#""-1""#, "pi_c[1] is no decimal number");
        refused("/pi_c/1", r#""""#, "pi_c[1] is no decimal number");
        refused("/pi_c/1", r#""0x""#, "pi_c[1] is no decimal number");
        refused("/IC/1/2", r#""2""#, "IC[1][2] is not 1: the point is not in affine form");
        refused("/curve", r#""secp256k1""#, "curve is neither bn128 nor bls12381");
        refused("", r#"{"protocol": "plonk", "curve": "bn128"}"#, "protocol is not groth16");
        refused("/nPublic", r#""4""#, "nPublic is not the number of points in IC minus 1");
        refused("/nPublic", "4", "nPublic is not the number of points in IC minus 1");
        refused("/IC", "[]", "IC is empty: it must have a point for the constant 1");
        refused("/IC/3/1", "null", "IC[3][1] is no string");
        refused("/vk_gamma_2", "{}", "vk_gamma_2 is no list");
        let missing = read_proof(br#"{"pi_a": ["1", "2", "1"]}"#).unwrap_err();
        assert_eq!(missing.to_string(), "pi_b is missing");
    }

    #[test]
    fn huge_files_and_numbers_are_refused_at_once() {
        let huge = vec![b' '; MAX_BYTES + 1];
        assert_eq!(read_verification_key(&huge), Err(ReadError::TooLarge));
        assert_eq!(read_public(&huge, Curve::Bn254), Err(ReadError::TooLarge));
        assert_eq!(read_proof(&huge[..=PROOF_BYTES_MAX]), Err(ReadError::TooLarge));
        let many = format!("[{}0]", "0,".repeat(SIGNALS_MAX));
        let error = read_public(many.as_bytes(), Curve::Bn254).unwrap_err().to_string();
        assert_eq!(error, "signals has more values than any key takes");
        let digits = format!("[\"{}\"]", "9".repeat(5 << 20));
        let error = read_public(digits.as_bytes(), Curve::Bn254).unwrap_err().to_string();
        assert_eq!(error, "signals[0] is not below the modulus of the curve's field");
        let nested = "[".repeat(PROOF_BYTES_MAX);
        assert!(matches!(read_proof(nested.as_bytes()), Err(ReadError::Json(_))));
    }
}
