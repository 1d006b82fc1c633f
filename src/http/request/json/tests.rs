//! Tests of `http::request::json`.

use super::*;

fn refusal(text: &str) -> String {
    parse(text.as_bytes()).unwrap_err().to_string()
}

#[test]
fn an_error_names_line_and_column() {
    let JsonError::Malformed { line, column, reason } = parse(b"{\n  \"a\": 1,\n}").unwrap_err()
    else {
        panic!("another error");
    };
    assert_eq!((line, column), (3, 1));
    assert_eq!(reason, "trailing comma");
}

#[test]
fn a_key_that_occurs_twice_is_refused_at_any_depth() {
    assert!(refusal(r#"{"leaves":[],"leaves":[]}"#).contains("key `leaves` occurs twice"));
    assert!(refusal(r#"[{"a":{"b":1,"b":1}}]"#).contains("occurs twice"));
    assert!(parse(br#"[{"a":1},{"a":1}]"#).is_ok());
}

#[test]
fn a_key_that_could_be_a_leaf_is_not_shown() {
    let leaf = "0x1234567890abcdef";
    assert!(!refusal(&format!(r#"{{"{leaf}":1,"{leaf}":2}}"#)).contains("1234"));
    assert_eq!(shown_key("leave_index"), Some("leave_index"));
    assert_eq!(shown_key("deadbeefdeadbeefdeadbeef"), None);
    assert_eq!(shown_key("line\nbreak"), None);
}

#[test]
fn deep_nesting_is_refused_and_does_not_exhaust_the_stack() {
    assert!(refusal(&"[".repeat(1_000_000)).contains("recursion limit"));
    assert!(parse(format!("{}{}", "[".repeat(100), "]".repeat(100)).as_bytes()).is_ok());
}

#[test]
fn too_many_values_are_refused_before_they_fill_the_memory() {
    let many = format!("[0{}]", ",0".repeat(VALUES_MAX as usize));
    assert!(refusal(&many).contains("more than 1000000 values"));
    // An empty object takes far more memory than a number.
    let objects = format!("[{{}}{}]", ",{}".repeat(50_000));
    assert!(refusal(&objects).contains("more than 1000000 values"));
}

#[test]
fn bytes_that_are_no_text_are_refused() {
    let wrong = parse(b"{\"a\":\"\xff\"}").unwrap_err();
    assert_eq!(wrong.to_string(), "the body is not UTF-8: byte 6 is wrong");
    assert_eq!(parse(b"{\0}\0").unwrap_err(), JsonError::NotText(TextError::Unmarked));
    assert!(refusal("\"a\0b\"").contains("control character"));
    assert!(refusal("").contains("EOF"));
    assert!(refusal("{} {}").contains("trailing characters"));
    assert!(parse(br#""\ud800""#).is_err(), "half of a surrogate pair");
}

#[test]
fn numbers_are_told_apart() {
    let kind = |text: &str| match parse(text.as_bytes()) {
        Ok(Json::OtherNumber(kind)) => Some(kind),
        _ => None,
    };
    assert!(matches!(parse(b"18446744073709551615"), Ok(Json::U64(u64::MAX))));
    assert_eq!(kind("18446744073709551616"), Some(OtherNumber::Inexact));
    assert_eq!(kind("-1"), Some(OtherNumber::Negative));
    assert_eq!(kind("0.5"), Some(OtherNumber::Fraction));
    assert_eq!(kind("1e2"), Some(OtherNumber::Inexact));
    assert!(refusal("1e999").contains("number out of range"));
}

#[test]
fn neither_debug_nor_an_error_shows_a_value() {
    let json = parse(br#""0xsecret""#).unwrap();
    assert_eq!(format!("{json:?}"), "a string");
    assert!(!refusal(r#"{"a":"0xsecret" x"#).contains("secret"));
}
