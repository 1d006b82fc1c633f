//! Translates the ways in which snarkjs' commands can be spelled to the one that clap knows.
//!
//! snarkjs ignores the case of commands, has aliases of one or two words, and takes options
//! anywhere, with any number of dashes.

use crate::print::{print_error, print_warning};
use std::ffi::OsString;

/// A command with its aliases.
type Spellings = (&'static str, &'static [&'static str]);

/// The last lines are incomplete commands, for which clap prints the help.
const COMMANDS: [Spellings; 40] = [
    ("groth16 fullprove", &["g16f", "g16i"]),
    ("groth16 prove", &["g16p", "zpw", "zksnark proof", "proof"]),
    ("groth16 verify", &["g16v", "verify"]),
    ("groth16 setup", &["g16s", "zkn", "zkey new"]),
    ("wtns calculate", &["wc", "calculatewitness"]),
    ("wtns check", &["wchk"]),
    ("zkey export verificationkey", &["zkev"]),
    ("zkey export solidityverifier", &["zkesv", "generateverifier"]),
    ("zkey export soliditycalldata", &["zkesc", "generatecall"]),
    ("zkey contribute", &["zkc"]),
    ("zkey beacon", &["zkb"]),
    ("zkey verify init", &["zkvi"]),
    ("zkey verify", &["zkey verify r1cs", "zkv", "zkvr"]),
    ("powersoftau new", &["ptn"]),
    ("powersoftau contribute", &["ptc"]),
    ("powersoftau beacon", &["ptb"]),
    ("powersoftau prepare phase2", &["pt2"]),
    ("powersoftau verify", &["ptv"]),
    ("r1cs info", &["ri", "info"]),
    ("r1cs print", &["rp", "print"]),
    ("r1cs export json", &["rej"]),
    ("wtns debug", &["wd"]),
    ("wtns export json", &["wej"]),
    ("zkey export json", &["zkej"]),
    ("powersoftau export json", &["ptej"]),
    ("powersoftau export challenge", &["ptec"]),
    ("powersoftau challenge contribute", &["ptcc"]),
    ("powersoftau import response", &["ptir"]),
    ("powersoftau convert", &["ptcv"]),
    ("powersoftau truncate", &["ptt"]),
    ("zkey export bellman", &["zkeb"]),
    ("zkey bellman contribute", &["zkbc"]),
    ("zkey import bellman", &["zkib"]),
    ("powersoftau prepare", &[]),
    ("powersoftau", &[]),
    ("r1cs", &[]),
    ("zkey export", &[]),
    ("groth16", &[]),
    ("wtns", &[]),
    ("zkey", &[]),
];

/// The other commands of snarkjs.
const LACKING: [Spellings; 11] = [
    ("plonk setup", &["pks"]),
    ("plonk prove", &["pkp"]),
    ("plonk fullprove", &["pkf"]),
    ("plonk verify", &["pkv"]),
    ("fflonk setup", &["ffs"]),
    ("fflonk prove", &["ffp"]),
    ("fflonk fullprove", &["fff"]),
    ("fflonk verify", &["ffv"]),
    ("file info", &["fi"]),
    ("plonk", &[]),
    ("fflonk", &[]),
];

/// The command line in its canonical spelling. `None` if it is not a command of snarkjs.
///
/// Warns of options without effect. Ends the process if only snarkjs has the command.
pub fn canonical(line: &[OsString]) -> Option<Vec<OsString>> {
    let translated = translate(line, &mut print_warning)?;
    Some(translated.unwrap_or_else(|command| {
        print_error(&format!("zkpnet does not have `{command}`: use snarkjs for this command"));
        std::process::exit(crate::USAGE_EXIT_CODE)
    }))
}

/// The error is the name of a command that we lack.
pub(crate) fn translate(
    line: &[OsString],
    warn: &mut dyn FnMut(&str),
) -> Option<Result<Vec<OsString>, &'static str>> {
    let (program, line) = line.split_first()?;
    let line = &with_joined_values(line);
    // This is the beginning of `--context verify task list`.
    if line.iter().take_while(|word| is_option(word)).any(|word| known_option(word).is_none()) {
        return None;
    }
    let (line, files) = line.split_at(line.iter().take_while(|word| *word != "--").count());
    let words: Vec<&OsString> = line.iter().filter(|word| !is_option(word)).collect();
    // These commands are our own, so clap reads their options as they are.
    if ["prepare", "convert"].iter().any(|own| words.starts_with(&[&"zkey".into(), &own.into()])) {
        let (leading, line) = line.split_at(line.iter().take_while(|word| is_option(word)).count());
        let line = line.iter().chain(leading).chain(files);
        return Some(Ok(std::iter::once(program).chain(line).cloned().collect()));
    }
    if let Some((command, _)) = find(&LACKING, &words) {
        return Some(Err(command));
    }
    let (command, length) = find(&COMMANDS, &words)?;
    let (arguments, options) = arguments_and_options(command, length, line);
    // `proof` is also a command of our own, which never has a proving key as its next word.
    let has_key =
        arguments.first().is_some_and(|argument| argument.as_encoded_bytes().ends_with(b".zkey"));
    if begins_with(&words, "proof") && !has_key {
        return None;
    }
    let mut canonical = vec![program.clone()];
    canonical.extend(command.split(' ').map(OsString::from).chain(arguments));
    for option in options {
        if let Some(("ca" | "checkadditions", _)) = name_and_value(option) {
            warn("--checkadditions has no effect: only snarkjs counts PLONK's constraints");
            continue;
        }
        if let Some(name) = without_effect(command, option) {
            warn(&format!("--{name} has no effect on `{command}`"));
            continue;
        }
        match known_option(option) {
            Some(Some(name)) if !canonical.contains(&name) => canonical.push(name),
            Some(_) => {}
            // clap refuses it. snarkjs would ignore it, and so hide a typing error.
            None => canonical.push(option.clone()),
        }
    }
    canonical.extend_from_slice(files);
    Some(Ok(canonical))
}

/// The command with which the words begin, and the number of words that spell it.
fn find(commands: &[Spellings], words: &[&OsString]) -> Option<(&'static str, usize)> {
    commands.iter().find_map(|(command, aliases)| {
        let mut spellings = aliases.iter().chain([command]);
        let spelling = spellings.find(|spelling| begins_with(words, spelling))?;
        Some((*command, spelling.split(' ').count()))
    })
}

/// For each argument of a command: its default, and the options that can give it.
fn file_options(command: &str) -> &'static [Spellings] {
    // `-c` is from early versions of snarkjs, and many scripts still have it.
    const R1CS: Spellings = ("circuit.r1cs", &["r", "r1cs", "c", "circuit"]);
    const WITNESS: Spellings = ("witness.wtns", &["wt", "witness"]);
    const PUBLIC: Spellings = ("public.json", &["pub", "public"]);
    const PROOF: Spellings = ("proof.json", &["p", "proof"]);
    const KEY: &[&str] = &["vk", "verificationkey"];
    match command {
        "r1cs info" => &[R1CS],
        "r1cs print" => &[R1CS, ("circuit.sym", &["s", "sym"])],
        "wtns calculate" => {
            &[("circuit.wasm", &["ws", "wasm"]), ("input.json", &["i", "input"]), WITNESS]
        }
        "groth16 prove" => &[("circuit_final.zkey", &["pk", "provingkey"]), WITNESS, PROOF, PUBLIC],
        "groth16 verify" => &[("verification_key.json", KEY), PUBLIC, PROOF],
        "zkey export solidityverifier" => {
            &[("circuit_final.zkey", KEY), ("verifier.sol", &["v", "verifier"])]
        }
        "zkey export soliditycalldata" => &[PUBLIC, PROOF],
        _ => &[],
    }
}

/// Splits a line whose first `length` words are the command. A file that an option gives becomes
/// the argument in its place, and the other arguments fill the free places.
fn arguments_and_options<'a>(
    command: &str,
    length: usize,
    line: &'a [OsString],
) -> (Vec<OsString>, Vec<&'a OsString>) {
    let indices = file_options(command);
    let mut given: Vec<Option<OsString>> = vec![None; indices.len()];
    let mut words = Vec::new();
    let mut options = Vec::new();
    let mut line = line.iter().peekable();
    while let Some(word) = line.next() {
        if !is_option(word) {
            words.push(word.clone());
            continue;
        }
        let (name, value) = name_and_value(word).unwrap_or_default();
        let index = indices.iter().zip(&mut given).find(|((_, names), _)| names.contains(&name));
        match (index, value) {
            // `-v` means `--verbose`, unless it names a contract.
            _ if name == "v" && !value.ends_with(".sol") => options.push(word),
            // An empty variable in a script must not select the default file, which may be stale.
            (Some((_, file @ None)), "") if !word.as_encoded_bytes().contains(&b'=') => {
                *file = line.next_if(|next| !is_option(next)).cloned();
                options.extend((file.is_none() && !command.starts_with("r1cs")).then_some(word));
            }
            (Some((_, file @ None)), _) if !value.is_empty() => *file = Some(value.into()),
            _ => options.push(word),
        }
    }
    given.truncate(given.iter().rposition(Option::is_some).map_or(0, |last| last + 1));
    let mut words = words.into_iter().skip(length);
    let mut arguments = Vec::new();
    for (file, (default, _)) in given.into_iter().zip(indices) {
        arguments.push(file.or_else(|| words.next()).unwrap_or_else(|| default.into()));
    }
    arguments.extend(words);
    (arguments, options)
}

/// The name of an option that scripts give to this command, although it changes nothing.
fn without_effect(command: &str, option: &OsString) -> Option<&'static str> {
    // A response and a key in bellman's format have no place for a name.
    let takes_name = command.contains(" import ")
        || command
            .split_once(' ')
            .is_some_and(|(_, rest)| ["contribute", "beacon"].contains(&rest));
    match (name_and_value(option)?.0, command.rsplit(' ').next()?) {
        ("n" | "name", _) if takes_name => None,
        ("e" | "entropy", "contribute") => None,
        ("e" | "entropy", _) => Some("entropy"),
        ("n" | "name", _) => Some("name"),
        // Every response is checked.
        ("nocheck", "response") => Some("nocheck"),
        // A generator of circom 2 does not report these events.
        ("g" | "get", "debug") => Some("get"),
        ("s" | "set", "debug") => Some("set"),
        ("t" | "trigger", "debug") => Some("trigger"),
        _ => None,
    }
}

fn name_and_value(option: &OsString) -> Option<(&str, &str)> {
    let option = option.to_str()?.trim_start_matches('-');
    Some(option.split_once('=').unwrap_or((option, "")))
}

fn begins_with(words: &[&OsString], spelling: &str) -> bool {
    let mut words = words.iter();
    spelling.split(' ').all(|name| words.next().is_some_and(|word| word.eq_ignore_ascii_case(name)))
}

fn is_option(word: &OsString) -> bool {
    word.len() > 1 && word.as_encoded_bytes().starts_with(b"-")
}

/// The canonical form of an option. It has none if snarkjs accepts the option and ignores it.
fn known_option(word: &OsString) -> Option<Option<OsString>> {
    // `--allow-test-key=false` must not allow anything.
    let flag = word.to_str()?.trim_start_matches('-');
    if ["allow-test-key", "allow-bn254-parts", "bn254-parts", "unchecked", "json"].contains(&flag) {
        return Some(Some(format!("--{flag}").into()));
    }
    let (name, value) = name_and_value(word)?;
    match name {
        "v" | "verbose" => Some(Some("--verbose".into())),
        "h" | "help" => Some(Some("--help".into())),
        "nopoints" if value.is_empty() => Some(Some("--nopoints".into())),
        "nocheck" | "protocol" | "ca" | "checkadditions" => Some(None),
        _ => Some(Some(format!("{}={value}", with_value(name)?).into())),
    }
}

/// The canonical name of an option that has a value.
fn with_value(name: &str) -> Option<&'static str> {
    match name {
        "n" | "name" => Some("--name"),
        "e" | "entropy" => Some("--entropy"),
        "r1cs" => Some("--r1cs"),
        "ptau" => Some("--ptau"),
        "expect" => Some("--expect"),
        "interface" => Some("--interface"),
        _ => None,
    }
}

/// Turns `--name Ann` into snarkjs' `--name=Ann`, so that options can be moved.
fn with_joined_values(line: &[OsString]) -> Vec<OsString> {
    let mut joined = Vec::new();
    let mut words = line.iter().peekable();
    while let Some(word) = words.next_if(|word| *word != "--") {
        let mut word = word.clone();
        let name =
            word.to_str().filter(|_| is_option(&word)).map(|option| option.trim_start_matches('-'));
        // Entropy may begin with a dash. As an unknown option, it would be quoted in an error.
        let is_value =
            |word: &&OsString| *word != "--" && !(is_option(word) && known_option(word).is_some());
        if name.and_then(with_value).is_some()
            && let Some(value) = words.next_if(is_value)
        {
            word.extend(["=".as_ref(), value.as_os_str()]);
        }
        joined.push(word);
    }
    joined.extend(words.cloned());
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spelled(line: &str) -> Option<String> {
        let words: Vec<OsString> = format!("zkpnet {line}").split(' ').map(Into::into).collect();
        let words = translate(&words, &mut |_| ())?.ok()?;
        Some(words[1..].join(" ".as_ref()).to_string_lossy().into_owned())
    }

    #[test]
    fn aliases_capitals_and_options_have_one_spelling() {
        for (line, expected) in [
            ("G16F In.json", "groth16 fullprove In.json"),
            ("Groth16 FullProve", "groth16 fullprove"),
            ("zksnark proof a -protocol=groth16 b", "groth16 prove a b"),
            (
                "-v zkey -verbose export VerificationKey a",
                "zkey export verificationkey a --verbose",
            ),
            ("--allow-test-key verify - -- -a", "groth16 verify - --allow-test-key -- -a"),
            ("verify --allow-test-key=false", "groth16 verify --allow-test-key=false"),
            ("-v zkey prepare --r1cs c a -- b", "zkey prepare --r1cs=c a -v -- b"),
            ("-v zkey convert a b", "zkey convert a b -v"),
            ("ZKEY contribute a", "zkey contribute a"),
            ("-e=x=y zkc a -n Ann b -v", "zkey contribute a b --entropy=x=y --name=Ann --verbose"),
            ("ptc a b --name -- -n c", "powersoftau contribute a b --name= -- -n c"),
            ("ptc a b -e -x7 -n -v", "powersoftau contribute a b --entropy=-x7 --name= --verbose"),
            ("info a", "r1cs info a"),
            ("-ca info a --checkadditions", "r1cs info a"),
            ("zkey verify r1cs a b c", "zkey verify a b c"),
            ("-v ZKVI a b c", "zkey verify init a b c --verbose"),
            ("zkey new", "groth16 setup"),
            ("pt2 a b", "powersoftau prepare phase2 a b"),
        ] {
            assert_eq!(spelled(line).as_deref(), Some(expected), "{line}");
        }
    }

    #[test]
    fn our_own_commands_are_left_alone() {
        for line in ["proof verify", "key verify", "--context verify task list", "--help", "-v"] {
            assert_eq!(spelled(line), None, "{line}");
        }
    }
}
