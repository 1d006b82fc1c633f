//! Reads JSON into a tree in which every object stays an object.
//!
//! `serde_json::Value` reads `{"$serde_json::private::RawValue": "9"}` as the number 9. It does the
//! same for `…::Number` if any crate of a build turns on `arbitrary_precision`.

use serde::de::{Error as _, IgnoredAny};
use serde_json::{Error, Map, Value};

use crate::json::{Tokens, unquote};

/// The deepest nesting, as in `serde_json`.
const LEVELS_MAX: usize = 127;

/// Replaces `serde_json::from_slice::<Value>` for all JSON that this process did not write.
///
/// # Errors
/// Fails if the bytes are not JSON. The error quotes none of them.
pub fn parse_json(json: &[u8]) -> Result<Value, Error> {
    let text = str::from_utf8(json).map_err(Error::custom)?;
    let is_private = |token: &str| {
        matches!(token.as_bytes(), [b'"', b'$' | b'\\', ..])
            && unquote(token).starts_with("$serde_json::")
    };
    // `serde_json` has the more precise syntax errors.
    if !Tokens(text).any(is_private) {
        return serde_json::from_str(text);
    }
    // A `RawValue` would refuse these keys.
    serde_json::from_str::<IgnoredAny>(text)?;
    let mut tokens = Tokens(text);
    value(tokens.next().unwrap_or_default(), &mut tokens, 0)
}

/// Reads the value that begins with the token `first`.
fn value(first: &str, rest: &mut Tokens<'_>, level: usize) -> Result<Value, Error> {
    match first {
        "[" | "{" if level == LEVELS_MAX => Err(Error::custom("recursion limit exceeded")),
        "[" => {
            let mut items = Vec::new();
            while let Some(token) = rest.next().filter(|token| *token != "]") {
                items.push(value(token, rest, level + 1)?);
            }
            Ok(Value::Array(items))
        }
        "{" => {
            let mut fields = Map::new();
            while let Some(key) = rest.next().filter(|token| *token != "}") {
                let field = value(rest.next().unwrap_or_default(), rest, level + 1)?;
                fields.insert(serde_json::from_str(key)?, field);
            }
            Ok(Value::Object(fields))
        }
        _ => serde_json::from_str(first),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn objects_with_the_private_keys_of_serde_json_stay_objects() {
        for key in ["$serde_json::private::RawValue", "$serde_json::private::Number"] {
            let tree = json!([{key: "9"}, {"a\"]": [1, -2.5, null, true, {}, [], {key: "["}]}]);
            let text = format!("{tree:#}");
            for text in [&text, &text.replace('$', "\\u0024"), &text.replace('_', "\\u005F")] {
                assert_eq!(parse_json(text.as_bytes()).unwrap(), tree, "{text}");
                assert!((0..text.len()).all(|end| parse_json(&text.as_bytes()[..end]).is_err()));
            }
            let deep = ["[".repeat(100_000), text, "]".repeat(100_000)].concat();
            let error = parse_json(deep.as_bytes()).unwrap_err();
            assert_eq!(error.to_string(), "recursion limit exceeded");
        }
    }
}
