//! Translates the ways in which snarkjs' commands can be spelled to the one that clap knows.
//!
//! snarkjs ignores the case of commands, has aliases of one or two words, and takes options
//! anywhere, with any number of dashes.

use std::ffi::OsString;

/// Each command with its aliases. `proof` is one of `groth16 prove` too, but it is our own command.
/// The last lines are incomplete commands, for which clap prints the help.
const COMMANDS: [(&str, &[&str]); 25] = [
    ("groth16 fullprove", &["g16f", "g16i"]),
    ("groth16 prove", &["g16p", "zpw", "zksnark proof"]),
    ("groth16 verify", &["g16v", "verify"]),
    ("groth16 setup", &["g16s", "zkn", "zkey new"]),
    ("wtns calculate", &["wc", "calculatewitness"]),
    ("wtns check", &["wchk"]),
    ("zkey export verificationkey", &["zkev"]),
    ("zkey export solidityverifier", &["zkesv", "generateverifier"]),
    ("zkey export soliditycalldata", &["zkesc", "generatecall"]),
    ("zkey contribute", &["zkc"]),
    ("zkey beacon", &["zkb"]),
    ("zkey verify", &["zkey verify r1cs", "zkv", "zkvr"]),
    ("powersoftau new", &["ptn"]),
    ("powersoftau contribute", &["ptc"]),
    ("powersoftau beacon", &["ptb"]),
    ("powersoftau prepare phase2", &["pt2"]),
    ("powersoftau verify", &["ptv"]),
    ("r1cs info", &["ri", "info"]),
    ("powersoftau prepare", &[]),
    ("powersoftau", &[]),
    ("r1cs", &[]),
    ("zkey export", &[]),
    ("groth16", &[]),
    ("wtns", &[]),
    ("zkey", &[]),
];

/// The command line in its canonical spelling. `None` if it is not a command of snarkjs.
pub fn canonical(line: &[OsString]) -> Option<Vec<OsString>> {
    let (program, line) = line.split_first()?;
    let line = &with_joined_values(line);
    // This is the beginning of `--context verify task list`.
    if line.iter().take_while(|word| is_option(word)).any(|word| known_option(word).is_none()) {
        return None;
    }
    let (line, files) = line.split_at(line.iter().take_while(|word| *word != "--").count());
    let (options, words): (Vec<&OsString>, Vec<&OsString>) =
        line.iter().partition(|word| is_option(word));
    // This command is our own, so clap reads its options as they are.
    if words.starts_with(&[&"zkey".into(), &"prepare".into()]) {
        let (leading, line) = line.split_at(line.iter().take_while(|it| is_option(it)).count());
        let line = line.iter().chain(leading).chain(files);
        return Some(std::iter::once(program).chain(line).cloned().collect());
    }
    let (command, length) = COMMANDS.iter().find_map(|(command, aliases)| {
        let mut spellings = aliases.iter().chain([command]);
        let spelling = spellings.find(|spelling| begins_with(&words, spelling))?;
        Some((command, spelling.split(' ').count()))
    })?;
    let mut canonical = vec![program.clone()];
    canonical.extend(command.split(' ').map(OsString::from));
    canonical.extend(words.into_iter().skip(length).cloned());
    for option in options {
        match known_option(option) {
            Some(Some(name)) if !canonical.contains(&name) => canonical.push(name),
            Some(_) => {}
            // clap refuses it. snarkjs would ignore it, and so hide a typing error.
            None => canonical.push(option.clone()),
        }
    }
    canonical.extend_from_slice(files);
    Some(canonical)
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
    let option = word.to_str()?.trim_start_matches('-');
    // `--allow-test-key=false` must not allow anything.
    if option == "allow-test-key" {
        return Some(Some("--allow-test-key".into()));
    }
    let (name, value) = option.split_once('=').unwrap_or((option, ""));
    match name {
        "v" | "verbose" => Some(Some("--verbose".into())),
        "h" | "help" => Some(Some("--help".into())),
        "protocol" => Some(None),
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
        _ => None,
    }
}

/// Turns `--name Ann` into snarkjs' `--name=Ann`, so that options can be moved.
fn with_joined_values(line: &[OsString]) -> Vec<OsString> {
    let (mut joined, mut words) = (Vec::new(), line.iter().peekable());
    while let Some(word) = words.next_if(|word| *word != "--") {
        let mut word = word.clone();
        let name = word.to_str().filter(|_| is_option(&word)).map(|it| it.trim_start_matches('-'));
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
        let words = canonical(&words)?;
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
            ("ZKEY contribute a", "zkey contribute a"),
            ("-e=x=y zkc a -n Ann b -v", "zkey contribute a b --entropy=x=y --name=Ann --verbose"),
            ("ptc a b --name -- -n c", "powersoftau contribute a b --name= -- -n c"),
            ("ptc a b -e -x7 -n -v", "powersoftau contribute a b --entropy=-x7 --name= --verbose"),
            ("info a", "r1cs info a"),
            ("zkey verify r1cs a b c", "zkey verify a b c"),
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
