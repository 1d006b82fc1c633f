//! Compiles random programs with the installed circom, and compares both forms of their generators.
//!
//! The programs have the mistakes that circom lets pass: wrong indices, short results, short
//! assignments, and variables without a first value.

use std::process::Command;

use super::circom::{Pair, compare_functions};
use super::*;
use zkpnet_test_support::Bounded as _;

const BINARY: [&str; 24] = [
    "+", "+", "-", "-", "*", "*", "*", "/", "**", "\\", "%", "<<", ">>", ">>", "&", "|", "^", "==",
    "!=", "<", ">", "<=", "&&", "||",
];
/// One of each list is used, if this version of circom has it.
const OPTIONS: [&[&str]; 5] = [
    &["--O0", "--O1", "--O2"],
    &["", "--no_init"],
    &["--prime=bn128", "--prime=bn128", "--prime=bls12381", "--prime=bls12381"],
    &["", "--sanity_check=0", "--sanity_check=1", "--sanity_check=2", "--sanity_check=3"],
    &[
        "",
        "",
        "--simplification_substitution",
        "",
        "--use_old_simplification_heuristics",
        "",
        "--inspect",
    ],
];

impl Operands {
    /// Over the arrays `a` and `v`, and the numbers `i` and `far`. `far` is an input.
    fn expression(&mut self, depth: u32) -> String {
        match self.word() % if depth == 0 { 4 } else { 12 } {
            0 => self.pick(&["i", "1", "3", "31", "2147483647", "18446744073709551617"]).into(),
            1..4 => format!("{}[{}]", self.pick(&["a", "v"]), self.index(depth)),
            4 => {
                format!("({}({} + a[0]))", self.pick(&["-", "~", "!"]), self.expression(depth - 1))
            }
            _ => match (self.expression(depth - 1), self.pick(&BINARY), self.expression(depth - 1))
            {
                (left, operator @ ("\\" | "%" | "/"), right) => {
                    format!("({left} {operator} ({right} | 2))")
                }
                // circom computes constants itself, and refuses large distances.
                (left, operator @ ("<<" | ">>"), right) => {
                    format!("({left} {operator} ({right} + far))")
                }
                (left, operator, right) => format!("({left} {operator} {right})"),
            },
        }
    }

    fn index(&mut self, depth: u32) -> String {
        match self.word() % 8 {
            0 => "i + far".into(),
            1 if depth > 0 => format!("{} & 3", self.expression(depth - 1)),
            2..5 => "i".into(),
            _ => (self.word() % 4).to_string(),
        }
    }

    /// Calls only functions below `callable`.
    fn statement(&mut self, callable: u64) -> String {
        let value = self.expression(3);
        let index = self.word() % 4;
        match self.word() % 8 {
            0 | 1 if callable > 0 => format!("wide = f{}(v, far);", self.word() % callable),
            2 => format!("if ({value}) {{ v[{index}] = wide[{}]; }}", self.word() % 12),
            3 => format!("log({value});"),
            4 => "wide = v;".into(),
            _ => format!("v[{index}] = {value};"),
        }
    }

    fn body(&mut self, callable: u64) -> String {
        let [a, b, c, d] = [(); 4].map(|()| self.statement(callable));
        format!(
            "var i = 0; var wide[12]; var v[4]; v[0] = a[2];\n{a}\n\
             for (i = 0; i < 3; i++) {{\n{b}\n{c}\n}}\n{d}\n"
        )
    }

    fn program(&mut self) -> String {
        let [first, second, part] = [0, 1, 2].map(|callable| self.body(callable));
        // The store comes after all loops, so that it cannot make one endless.
        format!(
            "pragma circom 2.0.0;
            function f0(a, far) {{ {first} return v; }}
            function f1(a, far) {{ {second} return wide; }}
            function store(a, at) {{ var v[4] = a; v[at] = a[1] * 3; return v[0] + 3 * a[0] + 1; }}
            template Part(n) {{
                signal input a[4]; signal input far; signal output out[12]; signal output own[4];
                {part} out <-- f1(a, far); v[1] += n; own <-- v;
            }}
            template Main() {{
                signal input a[4]; signal input far; signal input at; signal output out[3][12];
                signal output last; component parts[3];
                for (var n = 0; n < 3; n++) {{
                    parts[n] = Part(n); parts[n].a <== a; parts[n].far <== far;
                    out[n] <== parts[n].out; out[n] === parts[n].out;
                }}
                last <-- store(a, at);
            }}
            component main = Main();"
        )
    }

    /// Mostly 0. Otherwise it leads to a neighbour, another region, or the middle of an element.
    fn distance(&mut self) -> i64 {
        let near = (self.word() % 24) as i64 - 12;
        self.pick(&[0, 0, 0, 0, 0, near / 6, near, 17 * near, near + 0x0ccc_cccd, 1 << 22])
    }
}

fn compiled(source: &str, options: &[&str]) -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    let circom =
        |words: &[&str]| Command::new("circom").args(words).current_dir(&folder).bounded_output();
    let help = String::from_utf8(circom(&["--help"]).unwrap().stdout).unwrap();
    let mut words = vec!["c.circom", "--wasm"];
    words.extend(
        options.iter().filter(|option| {
            !option.is_empty() && help.contains(option.split('=').next().unwrap())
        }),
    );
    std::fs::write(folder.path().join("c.circom"), source).unwrap();
    let output = circom(&words).unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    std::fs::read(folder.path().join("c_js/c.wasm")).unwrap()
}

#[test]
#[ignore = "needs circom"]
fn random_programs_leave_the_same_values_with_circom() {
    let (count, mut drawn) = drawn(12);
    let mut witnesses = [0; 2];
    for round in 0..count {
        let source = drawn.program();
        let options = OPTIONS.map(|choices| choices[round % choices.len()]);
        println!("{options:?}\n{source}");
        let pair = Pair::new(&compiled(&source, &options)).sharing().with_narrow();
        let field = Field::new(Curve::Bn254);
        for _ in 0..40 {
            let a = [(); 4].map(|()| match drawn.word() % 2 {
                0 => (drawn.word() % 9).to_string(),
                _ => drawn.number(&field).to_string(),
            });
            let far = drawn.distance();
            let at = drawn.distance();
            let run = pair.compare(&format!(r#"{{"a": {a:?}, "far": {far}, "at": {at}}}"#));
            assert!(run.is_rewritten || (far, at) != (0, 0), "right indices need no second run");
            witnesses[usize::from(run.is_rewritten)] += usize::from(run.wires.is_ok());
        }
    }
    println!("witnesses of second and first runs: {witnesses:?}");
    assert!(witnesses.iter().all(|found| *found > count));
}

#[test]
#[ignore = "needs circom"]
fn the_original_functions_of_bls12_381_compute_what_ours_do_with_circom() {
    compare_functions(&compiled(&drawn(1).1.program(), &["--prime=bls12381"]));
}

#[test]
#[ignore = "needs circom"]
fn large_arguments_are_not_the_fault_of_the_inputs_with_circom() {
    let source = "pragma circom 2.0.0;
        function first(a) { return a[0]; }
        function outer(x) { var a[20000]; a[0] = x; return first(a); }
        template Main() { signal input x; signal output y; y <-- outer(x); }
        component main = Main();";
    let error = Pair::new(&compiled(source, &[])).compare(r#"{"x": 1}"#).wires.unwrap_err();
    assert!(!error.is_of_inputs() && error.to_string().contains("its stack"), "{error}");
}

#[test]
#[ignore = "needs circom"]
fn arrays_of_several_pieces_are_cleared_and_copied_whole_with_circom() {
    for len in [49, 50, 51, 120, 200, 201] {
        // Each call finds the values of the call before it on the stack.
        let source = format!(
            "pragma circom 2.0.0;
            function filled(x) {{ var a[{len}]; for (var i = 0; i < {len}; i++) {{ a[i] += x + i; }} return a; }}
            template Main() {{
                signal input x; signal output y[2][{len}];
                y[0] <-- filled(x); y[1] <-- filled(x * x);
            }}
            component main = Main();"
        );
        let run = Pair::new(&compiled(&source, &[])).compare(r#"{"x": 3}"#);
        assert!(run.is_rewritten && run.wires.is_ok(), "{len}");
    }
}

#[test]
#[ignore = "needs circom"]
fn a_statement_with_many_sanity_checks_is_rewritten_with_circom() {
    let sum = ["v[(v[i] * x + i) & 3] / (v[i] | 2)"; 10].join(" + ");
    let source = format!(
        "pragma circom 2.0.0;
        function mix(x) {{
            var v[4] = [x, 1, 2, 3];
            for (var i = 0; i < 4; i++) {{ v[i] = {sum}; }}
            return v[3];
        }}
        template Main() {{ signal input x; signal output y; y <-- mix(x); }}
        component main = Main();"
    );
    let run = Pair::new(&compiled(&source, &["--sanity_check=3"])).compare(r#"{"x": 5}"#);
    assert!(run.is_rewritten && run.wires.is_ok());
}

#[test]
#[ignore = "needs circom"]
fn sanity_checks_name_their_cause_and_place_in_every_form_with_circom() {
    let source = "pragma circom 2.0.0;
        function share(price, people) { return price \\ people; }
        template Pick() { signal input all[2], at; signal output one; one <-- all[at]; }
        template Main() {
            signal input prices[3], item, people, at; signal output out, picked;
            var order[3] = [2, 0, 1];
            out <-- 1 + share(prices[order[item]] * 2, people);
            picked <== Pick()([prices[0], out], at);
        }
        component main = Main();";
    let pair = Pair::new(&compiled(source, &["--sanity_check=3"])).with_narrow();
    let run = |[item, people, at]: [i64; 3]| {
        let others = format!(r#""item": {item}, "people": {people}, "at": {at}"#);
        let run = pair.compare(&format!(r#"{{"prices": [10, 20, 30], {others}}}"#));
        assert!(run.is_rewritten, "{others}");
        run.wires
    };
    assert_eq!(run([0, 4, 1]).unwrap()[2][0], 16);
    for (inputs, reason) in [
        ([3, 4, 1], "an index is out of bounds in template Main_1 line 7"),
        ([-1, 4, 1], "an index is out of bounds in template Main_1 line 7"),
        ([-1 << 40, 4, 1], "an index is far out of bounds in template Main_1 line 7"),
        ([1 << 40, 4, 1], "an index is far out of bounds"),
        ([0, 0, 1], "is zero in function share_0 line 2, called in template Main_1 line 7"),
        ([0, 4, 2], "bounds in template Pick_0 line 3, called in template Main_1 line 8"),
    ] {
        let error = run(inputs).unwrap_err();
        assert!(error.is_of_inputs() && error.to_string().ends_with(reason), "{error}");
    }
}
