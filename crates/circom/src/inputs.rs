//! The inputs of a circuit, as clients write them in JSON.
//!
//! What snarkjs accepts is accepted here, unless snarkjs would change the value. It reduces numbers
//! from the field's modulus on silently, so a proof would be about another value than the client
//! gave.

use std::fmt;

use zeroize::Zeroizing;

use crate::{Curve, InputTable, Schema, Signal};

/// How many names an error lists.
const LISTED: usize = 20;
/// How much of an unknown name an error quotes.
const QUOTED: usize = 64;
/// How much of any other name it quotes.
const NAME_MAX: usize = 512;

/// Why inputs cannot be used. The message names the signal, and never contains a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InputError {
    /// The text is no JSON.
    #[error("the inputs are no valid JSON: line {line}, column {column}")]
    NotJson {
        /// The line, from 1 on.
        line: usize,
        /// The column, from 1 on.
        column: usize,
    },
    /// The text is another JSON value than an object.
    #[error("the inputs must be a JSON object with the names of the inputs, such as {{\"a\": 1}}")]
    NotAnObject,
    /// An input is missing.
    #[error("the input `{name}` is missing; expected are: {expected}")]
    Missing {
        /// The input.
        name: String,
        /// All inputs with their dimensions.
        expected: String,
    },
    /// The circuit has no such input.
    #[error("the circuit has no input `{name}`{}", hint(.closest.as_ref()))]
    Unknown {
        /// The beginning of the name.
        name: String,
        /// The most similar name, if there is one.
        closest: Option<String>,
    },
    /// A part of a bus is unknown, and so are the names of the circuit's inputs.
    #[error(
        "the circuit has no input `{0}`; if `{0}` is a bus, write it with the names of its fields, \
         or write the whole input as one flat list"
    )]
    UnknownInBus(String),
    /// An array of buses begins with a list, and goes on with an object.
    #[error("`{0}` has both lists and objects: write all buses of an array in the same form")]
    MixedForms(String),
    /// The circuit computes this signal.
    #[error("`{0}` is an output, which the circuit computes; leave it out")]
    Output(String),
    /// An input is there more than once.
    #[error("the input `{0}` is given twice")]
    Twice(String),
    /// An array has another length.
    #[error("`{name}` has {}, {expected} {} expected", values(*.given), are(*.expected))]
    WrongLength {
        /// The input, or the part of it that is meant.
        name: String,
        /// How many values it has.
        given: usize,
        /// How many it should have.
        expected: usize,
    },
    /// A value is not an integer.
    #[error("`{0}` is not an integer: write 12, \"12\" or \"0xc\"")]
    NotAnInteger(String),
    /// A value is too large for the field.
    #[error(
        "`{name}` is too large: on {curve}, numbers must be below the field's modulus; snarkjs \
         would silently reduce it, so pass the remainder if you mean that"
    )]
    TooLarge {
        /// The value's name.
        name: String,
        /// The curve.
        curve: Curve,
    },
    /// A value has a fraction or an exponent, and more digits than a floating-point number keeps.
    #[error("`{0}` is a floating-point number that may be rounded: write all digits, in quotes")]
    Rounded(String),
    /// Values are missing or too many, and their names are unknown.
    #[error("the inputs have {} in all, and the circuit needs {expected}", values(*.given))]
    Count {
        /// How many values were given.
        given: usize,
        /// How many the circuit has.
        expected: usize,
    },
    /// Public inputs are missing, and their names are unknown.
    #[error("the public inputs have {}, and the circuit needs {expected}", values(*.given))]
    PublicCount {
        /// How many values were given.
        given: usize,
        /// How many the circuit has.
        expected: usize,
    },
    /// The names of the inputs take too much memory.
    #[error("the inputs have too many or too long names: write each bus as a flat list")]
    TooManyNames,
}

impl InputError {
    /// The input that is wrong, if the circuit has it.
    #[must_use]
    pub fn input(&self) -> Option<&str> {
        match self {
            Self::Missing { name, .. }
            | Self::WrongLength { name, .. }
            | Self::TooLarge { name, .. }
            | Self::Output(name)
            | Self::MixedForms(name)
            | Self::Twice(name)
            | Self::Rounded(name)
            | Self::NotAnInteger(name) => Some(name),
            Self::NotJson { .. }
            | Self::NotAnObject
            | Self::Unknown { .. }
            | Self::UnknownInBus(_)
            | Self::Count { .. }
            | Self::TooManyNames
            | Self::PublicCount { .. } => None,
        }
    }

    pub(crate) fn missing(signal: &Signal, schema: &Schema) -> Self {
        Self::Missing { name: signal.input_name().into(), expected: list(&schema.inputs) }
    }

    /// Explains a name that no input has.
    pub(crate) fn unknown(name: &str, schema: Option<&Schema>) -> Self {
        let none = Schema::default();
        let schema = schema.unwrap_or(&none);
        if schema.outputs.iter().any(|output| output.name == name || output.bus() == Some(name)) {
            return Self::Output(name.into());
        }
        let closest = (name.len() <= QUOTED).then(|| {
            let similar = |input: &&str| strsim::damerau_levenshtein(name, input);
            let inputs = schema.inputs.iter().filter(|input| !input.is_rest());
            let names = inputs.flat_map(|input| [Some(input.input_name()), input.bus()]).flatten();
            let names = names.filter(|input| input.len() <= QUOTED && *input != name);
            names.min_by_key(similar).filter(|input| similar(input) <= 1 + name.len() / 4)
        });
        let closest = closest.flatten().map(str::to_owned);
        Self::Unknown { name: quoted(name), closest }
    }
}

/// The beginning of a name that the circuit does not have.
pub(crate) fn quoted(name: &str) -> String {
    printable(name).chars().take(QUOTED).collect()
}

/// A name from a client, for a message.
pub(crate) fn printable(name: &str) -> String {
    name.chars().filter(|letter| !letter.is_control()).take(NAME_MAX).collect()
}

fn hint(closest: Option<&String>) -> String {
    closest.map_or_else(String::new, |name| format!("; did you mean `{name}`?"))
}

fn values(count: usize) -> String {
    format!("{count} value{}", if count == 1 { "" } else { "s" })
}

const fn are(count: usize) -> &'static str {
    if count == 1 { "is" } else { "are" }
}

/// The values of one input, little-endian.
pub(crate) type Values = Zeroizing<Vec<[u8; 32]>>;

/// The inputs of a circuit, each below the field's modulus. They are secret: they are wiped on
/// drop, and `Debug` does not show them.
#[derive(Clone, PartialEq, Eq)]
pub struct Inputs {
    curve: Curve,
    signals: Vec<(String, Values)>,
}

impl Inputs {
    pub(crate) const fn new(curve: Curve, signals: Vec<(String, Values)>) -> Self {
        Self { curve, signals }
    }

    /// Reads a JSON object with a value for each input of the circuit.
    ///
    /// - A value is an integer of any size, such as `12` or `12.0`, or text, such as `"12"`,
    ///   `"0xc"`, `"0o14"` or `"0b1100"`.
    /// - A negative number `-n` means the modulus minus `n`, and `true` and `false` mean 1 and 0.
    /// - Arrays can have any nesting. Only the number of their values matters.
    /// - Buses are objects or flat lists: `{"point": {"x": 1, "y": 2}}` or `{"point": [1, 2]}`.
    ///   That also holds for a bus within a bus.
    ///
    /// The text belongs to the caller, who must wipe it.
    ///
    /// # Errors
    /// Fails if the inputs are not exactly those of the schema.
    pub fn parse(json: &str, schema: &Schema, curve: Curve) -> Result<Inputs, InputError> {
        let given = InputTable::from_schema(schema).given(json, Some(schema), curve)?;
        let mut rest = given.values().flat_map(|(_, values)| values.iter());
        let signals = schema.inputs.iter().map(|signal| {
            // Each value is written to its place, because values that move leave copies behind.
            let mut values = Zeroizing::new(vec![[0; 32]; signal.size()]);
            values.iter_mut().zip(&mut rest).for_each(|(to, from)| to.copy_from_slice(from));
            (signal.input_name().to_owned(), values)
        });
        Ok(Inputs { curve, signals: signals.collect() })
    }

    /// The curve in whose scalar field the values are.
    #[must_use]
    pub const fn curve(&self) -> Curve {
        self.curve
    }

    /// The name of each input with its values, little-endian, in the order of the schema.
    pub fn signals(&self) -> impl Iterator<Item = (&str, &[[u8; 32]])> {
        self.signals.iter().map(|(name, values)| (name.as_str(), values.as_slice()))
    }
}

impl fmt::Debug for Inputs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Inputs({} signals, redacted)", self.signals.len())
    }
}

/// The inputs with their dimensions, such as `birth[3], salt`.
fn list(inputs: &[Signal]) -> String {
    let text = |signal: &Signal| {
        let dimensions = signal.dimensions.iter().map(|length| format!("[{length}]"));
        signal.name.clone() + &dimensions.collect::<String>()
    };
    let names: Vec<String> = inputs.iter().take(LISTED).map(text).collect();
    match inputs.len().saturating_sub(LISTED) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schema() -> Schema {
        let signal = |name: &str, dimensions: &[u32]| Signal {
            name: name.into(),
            dimensions: dimensions.into(),
            public: false,
        };
        let inputs = vec![signal("birth", &[3]), signal("salt", &[]), signal("m", &[2, 2])];
        Schema { outputs: vec![signal("commitment", &[])], inputs }
    }

    fn parse(json: &str) -> Result<Vec<Vec<[u8; 32]>>, InputError> {
        let inputs = Inputs::parse(json, &schema(), Curve::Bn254)?;
        Ok(inputs.signals().map(|(_, values)| values.to_vec()).collect())
    }

    /// All inputs, with this text as `salt`.
    fn salt(value: &str) -> Result<[u8; 32], InputError> {
        let json = format!(r#"{{"m": [1, 2, 3, 4], "birth": [1, 2, 3], "salt": {value}}}"#);
        parse(&json).map(|signals| signals[1][0])
    }

    fn small(value: u8) -> [u8; 32] {
        let mut bytes = [0; 32];
        bytes[0] = value;
        bytes
    }

    fn error(json: &str) -> String {
        parse(json).unwrap_err().to_string()
    }

    /// The modulus of BN254's scalar field minus 1.
    const LARGEST: &str =
        "21888242871839275222246405745257275088548364400416034343698204186575808495616";

    #[test]
    fn numbers_are_read_in_every_form_that_snarkjs_takes() {
        for twelve in ["12", "\"12\"", "\"0xc\"", "\"0x0C\"", "0000000012", "\"0012\""] {
            let read = salt(twelve);
            // JSON has no leading zeros.
            let is_json = !twelve.starts_with('0');
            assert_eq!(read.ok(), is_json.then_some(small(12)), "{twelve}");
        }
        assert_eq!((salt("true"), salt("false")), (Ok(small(1)), Ok(small(0))));
        let mut largest = *Curve::Bn254.scalar_modulus();
        largest[0] -= 1;
        for minus_one in [LARGEST, "-1", "\"-1\""] {
            assert_eq!(salt(minus_one), Ok(largest), "{minus_one}");
        }
        assert_eq!((salt("-0"), salt(&format!("-{LARGEST}"))), (Ok(small(0)), Ok(small(1))));
    }

    #[test]
    fn what_is_no_integer_below_the_modulus_is_refused_without_its_value() {
        let bare = ["1.5", "1e-3", "15e-1", "1e-99999999999999999999", "null", r#"{"hex": 7}"#];
        let texts =
            ["", " ", "7n", "-0x7", "+0x7", "0x", "true", "٧", "-", "7.0", "1e3", "0b2", "1 2"];
        let values =
            bare.map(str::to_owned).into_iter().chain(texts.map(|text| format!("\"{text}\"")));
        for value in &values.collect::<Vec<_>>() {
            assert_eq!(salt(value), Err(InputError::NotAnInteger("salt".into())), "{value}");
        }
        for name in ["RawValue", "Number"] {
            let object = format!(r#"{{"$serde_json::private::{name}": "7"}}"#);
            assert_eq!(salt(&object), Err(InputError::NotAnInteger("salt".into())));
        }
        let in_array = parse(r#"{"birth": [1, {"type": "BigNumber", "hex": "0x2"}, 3]}"#);
        assert_eq!(in_array, Err(InputError::NotAnInteger("birth[1]".into())));
        let modulus = LARGEST.replace("616", "617");
        let endless = "9".repeat(1000);
        for value in [&modulus, &format!("-{modulus}"), &endless, &format!("\"0x{endless}\"")] {
            let error = salt(value).unwrap_err().to_string();
            let expected = "`salt` is too large: on bn254, numbers must be below the field's \
                modulus; snarkjs would silently reduce it, so pass the remainder if you mean that";
            assert_eq!(error, expected);
        }
        let secret = error(r#"{"birth": [1, 2, "geheim"], "salt": 1, "m": [1, 2, 3, 4]}"#);
        assert!(secret.starts_with("`birth[2]` is not an integer") && !secret.contains("geheim"));
    }

    #[test]
    fn arrays_can_be_nested_or_flat() {
        let with = |m: &str| parse(&format!(r#"{{"birth": [1, 2, 3], "salt": [1], "m": {m}}}"#));
        let expected = [1, 2, 3, 4].map(small);
        for m in
            ["[1, 2, 3, 4]", "[[1, 2], [3, 4]]", "[[1, 2], [[3], [4]]]", "[[1], [], 2, [3, 4]]"]
        {
            assert_eq!(with(m).unwrap()[2], expected, "{m}");
        }
        for (m, error) in [
            ("[[1, 2], [3]]", "`m` has 3 values, 4 are expected"),
            ("[[1, 2]]", "`m` has 2 values, 4 are expected"),
            ("[]", "`m` has 0 values, 4 are expected"),
            ("[1, 2, 3]", "`m` has 3 values, 4 are expected"),
            ("7", "`m` has 1 value, 4 are expected"),
        ] {
            assert_eq!(with(m).unwrap_err().to_string(), error, "{m}");
        }
    }

    #[test]
    fn errors_name_the_input_and_what_is_wrong() {
        for (json, expected) in [
            (r#"{"birth": [1990, 4, 2]}"#, "the input `salt` is missing; expected are: "),
            (r#"{"birth": [1990, 4]}"#, "`birth` has 2 values, 3 are expected"),
            (r#"{"brith": [1990]}"#, "the circuit has no input `brith`; did you mean `birth`?"),
            (r#"{"passport": 1}"#, "the circuit has no input `passport`"),
            (r#"{"commitment": 1}"#, "`commitment` is an output, which the circuit computes"),
            (r#"{"salt": 1, "salt": 2}"#, "the input `salt` is given twice"),
            ("[1, 2]", "the inputs must be a JSON object"),
            ("\"secret\"", "the inputs must be a JSON object"),
            ("{\n\"salt\": secret}", "the inputs are no valid JSON: line 2, column 9"),
        ] {
            assert!(error(json).starts_with(expected), "{json}: {}", error(json));
        }
        assert!(error(r#"{"birth": [1, 2, 3]}"#).ends_with("birth[3], salt, m[2][2]"));
    }

    #[test]
    fn unknown_inputs_are_taken_by_any_names_within_a_bound() {
        let read = |json: &str| {
            let inputs = Inputs::parse_any(json, Curve::Bn254)?;
            let signals = inputs.signals().map(|(name, values)| (name.to_owned(), values.to_vec()));
            Ok(signals.collect::<Vec<_>>())
        };
        let expected = [("m".to_owned(), vec![small(1), small(2)]), ("p.x".into(), vec![small(3)])];
        assert_eq!(read(r#"{"p": {"x": "3"}, "m": [[1], [2]], "none": []}"#), Ok(expected.into()));
        assert_eq!(read(r#"{"a": 1, "a": 2}"#), Err(InputError::Twice("a".into())));
        assert_eq!(read(r#"{"a": "x"}"#), Err(InputError::NotAnInteger("a".into())));
        let long = format!(r#"{{"{}": [{}]}}"#, "b".repeat(1 << 20), [r#"{"x":1}"#; 17].join(","));
        assert_eq!(read(&long), Err(InputError::TooManyNames));
    }

    #[test]
    fn buses_are_objects() {
        let signal = |name: &str| Signal { name: name.into(), dimensions: vec![], public: false };
        let names = ["p[0].x", "p[0].y", "p[1].x", "p[1].y", "q.inner.z"];
        let schema = Schema { outputs: vec![], inputs: names.map(signal).into() };
        let parse = |json: &str| Inputs::parse(json, &schema, Curve::Bls12_381);
        let nested = r#"{"q": {"inner": {"z": 5}}, "p": [{"x": 1, "y": 2}, {"y": 4, "x": 3}]}"#;
        let inputs = parse(nested).unwrap();
        let values: Vec<_> = inputs.signals().map(|(_, values)| values[0]).collect();
        assert_eq!(values, [1, 2, 3, 4, 5].map(small));
        let named = r#"{"p[0].x": 1, "p[0].y": 2, "p[1]": {"z": 3}, "q": 1}"#;
        assert!(matches!(parse(named), Err(InputError::Unknown { name, .. }) if name == "p[1].z"));
        assert_eq!(format!("{inputs:?}"), "Inputs(5 signals, redacted)");
    }
}
