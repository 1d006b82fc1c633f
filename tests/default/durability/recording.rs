//! The recording of `zkpnet demo` in the README, `docs/demo.svg`. `REGENERATE=1` makes it anew.

use crate::durability::support::zkpnet;
use std::fmt::Write as _;
use std::fs;
use zkpnet_test_support::Bounded as _;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/demo.svg");

/// Characters in a line, and the size of a character.
const COLUMNS: usize = 104;
const CHARACTER: [usize; 2] = [8, 19];
/// Seconds until the next line appears, and until the recording begins again.
const PACE: f64 = 0.4;
const REST: f64 = 8.0;

/// Breaks long lines between words. What follows begins below the first letter.
fn wrapped(text: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for line in text.trim_end().lines() {
        let indent = line.find(char::is_alphabetic).unwrap_or(0);
        let mut rest = line.to_owned();
        while rest.len() > COLUMNS {
            let end = rest[..rest.floor_char_boundary(COLUMNS)].rfind(' ').unwrap_or(0);
            if end <= indent {
                break;
            }
            lines.push(rest[..end].to_owned());
            rest = " ".repeat(indent) + &rest[end + 1..];
        }
        lines.push(rest);
    }
    lines
}

/// The recording without the figures, which differ from run to run.
fn without_figures(text: &str) -> String {
    let text = text.replace(|character: char| character.is_ascii_hexdigit(), "");
    text.split_whitespace().collect()
}

fn escaped(line: &str) -> String {
    line.replace('&', "&amp;").replace('<', "&lt;")
}

fn svg(lines: &[String]) -> String {
    let [width, height] = CHARACTER;
    let (wide, high) = ((COLUMNS + 4) * width, (lines.len() + 3) * height);
    let all = PACE * lines.len() as f64 + REST;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {wide} {high}\" width=\"{wide}\" \
         height=\"{high}\" role=\"img\" aria-label=\"zkpnet demo\">\n<style>\n\
         rect {{ fill: #16181d }}\n\
         text {{ font: 13px ui-monospace, Menlo, Consolas, monospace; fill: #e6e6e6; white-space: pre }}\n\
         .typed {{ fill: #7fd1a0 }}\n\
         @media (prefers-reduced-motion: no-preference) {{\n"
    );
    for place in 0..lines.len() {
        let from = 100.0 * PACE * (place + 1) as f64 / all;
        let _ = writeln!(
            svg,
            "@keyframes l{place} {{ 0%, {from:.2}% {{ opacity: 0 }} {:.2}%, 100% {{ opacity: 1 }} }} \
             .l{place} {{ animation: l{place} {all:.1}s linear infinite }}",
            from + 0.01
        );
    }
    let _ = writeln!(svg, "}}\n</style>\n<rect width=\"{wide}\" height=\"{high}\" rx=\"8\"/>");
    let mut put = |class: &str, line: usize, text: &str| {
        let (x, y) = (2 * width, (line + 2) * height);
        let _ = writeln!(
            svg,
            "<text class=\"{class}\" x=\"{x}\" y=\"{y}\" xml:space=\"preserve\">{}</text>",
            escaped(text)
        );
    };
    put("typed", 0, "$ zkpnet demo");
    for (place, line) in lines.iter().enumerate().filter(|(_, line)| !line.is_empty()) {
        put(&format!("l{place}"), place + 1, line);
    }
    svg + "</svg>\n"
}

/// The text of a recording.
fn text_of(svg: &str) -> String {
    let texts = svg.split("xml:space=\"preserve\">").skip(2);
    let texts = texts.filter_map(|text| text.split("</text>").next());
    texts.collect::<Vec<_>>().join(" ").replace("&lt;", "<").replace("&amp;", "&")
}

#[test]
#[ignore = "is slow"]
fn the_recording_in_the_readme_shows_what_the_demo_says() {
    let output = zkpnet().arg("demo").bounded_output().unwrap();
    let told = String::from_utf8(output.stdout).unwrap();
    if std::env::var_os("REGENERATE").is_some() {
        fs::write(FILE, svg(&wrapped(&told))).unwrap();
    }
    let recorded = fs::read_to_string(FILE).unwrap();
    assert_eq!(
        without_figures(&text_of(&recorded)),
        without_figures(&told),
        "run with REGENERATE=1"
    );
}
