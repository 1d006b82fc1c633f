//! The forms that add a circuit and that try one. `script.js` sends them to the API.

use super::markup::{Html, html};
use crate::api::circuits::{CircuitDocument, InputDocument};
use zkpnet_builtin::built_in::BuiltIn;

/// The form that adds a circuit. The script collects the files of several choices.
pub(super) fn add() -> Html {
    html!(
        "<section id='add' class='needs-js' data-keep><div class='head'><h2>Add a circuit</h2>\
         </div><form class='form' data-add><label class='field'><span>Name <small>with a tag, if \
         you like: age-check:v2</small></span><input name='name' required maxlength='60'></label>\
         <label class='field'><span>Files <small>choose several times if they are in different \
         folders</small></span><input type='file' name='files' multiple \
         accept='.wasm,.zkey,.r1cs,.sym,.ptau'></label><ul class='upload'></ul>\
         <p class='quiet'>A .wasm and a .zkey are enough. With .r1cs and .sym, signals have names \
         and errors are more precise. With an .r1cs and no .zkey, the service makes a key for \
         development.</p><div class='options'><label><input type='checkbox' name='replace'> \
         Replace the circuit that has this name</label><label><input type='checkbox' \
         name='allow_test_key'> Allow a test key, whose proofs anyone can forge</label></div>\
         <div><button class='main'>Add</button></div><p class='said' role='status'></p></form>\
         </section>"
    )
}

/// A form that submits a task. `has_generator` says whether the service can compute a witness.
pub(super) fn try_it(circuit: &CircuitDocument, has_generator: bool) -> Html {
    let fields = match &circuit.inputs {
        _ if circuit.depth.is_some() => tree(),
        _ if !has_generator => {
            return html!(
                "<section><div class='head'><h2>Try it</h2></div><p class='empty'>This circuit has \
                 no witness generator (.wasm). Add it again with one, or send finished witnesses \
                 with the API.</p></section>"
            );
        }
        _ if circuit.circuit_type == BuiltIn::Membership.name() => or_pasted(membership()),
        Some(inputs) => or_pasted(inputs.iter().map(field).collect()),
        None => html!(
            "<label class='field'><span>input.json <small>paste its content</small></span>\
             <textarea data-pasted rows='8' spellcheck='false' required></textarea></label>"
        ),
    };
    html!(
        "<section id='try' class='needs-js' data-keep><div class='head'><h2>Try it</h2></div>\
         <form class='form' data-prove='{}'>{}<div><button class='main'>Prove</button></div>\
         <p class='said' role='status'></p></form></section>",
        circuit.circuit,
        fields
    )
}

/// The fields, and a place for a whole `input.json`. With text there, the fields are disabled.
fn or_pasted(fields: Vec<Html>) -> Html {
    html!(
        "<fieldset>{}</fieldset><label class='field'><span>Or paste an input.json</span>\
         <textarea data-pasted rows='3' spellcheck='false'></textarea></label>",
        fields
    )
}

fn tree() -> Html {
    html!(
        "<label class='field'><span>leaves <small>secret, numbers in hexadecimal</small></span>\
         <textarea data-leaves rows='4' required>0x1234\n0x5678</textarea></label>\
         <label class='field'><span>leaf_index <small>secret, counts from 0</small></span>\
         <input data-index type='number' min='0' value='0' required></label>\
         <p class='quiet'>The service uses the smallest circuit that the tree fits into.</p>"
    )
}

/// The inputs that users send. The service derives the circuit's own `depth` and `path` from them.
fn membership() -> Vec<Html> {
    let number = |(name, public): (&str, bool)| {
        field(&InputDocument { name: name.to_owned(), dimensions: Vec::new(), public })
    };
    let mut fields = [("scope", true), ("message", true), ("secret", false)].map(number).to_vec();
    fields.push(html!(
        "<label class='field'><span>members <small>all leaves, in hexadecimal</small></span>\
         <textarea rows='3' data-input='members' data-list></textarea></label>\
         <label class='field'><span>path <small>secret, instead of members</small></span>\
         <textarea rows='2' data-input='path' data-list></textarea></label>\
         <label class='field'><span>index <small>secret, only with path</small></span>\
         <input data-input='index' autocomplete='off'></label>"
    ));
    fields
}

fn field(input: &InputDocument) -> Html {
    let secrecy = if input.public { "public" } else { "secret" };
    let dimensions: Vec<String> = input.dimensions.iter().map(ToString::to_string).collect();
    if dimensions.is_empty() {
        return html!(
            "<label class='field'><span>{} <small>{}</small></span>\
             <input data-input='{}' placeholder='a number' required autocomplete='off'></label>",
            input.name,
            secrecy,
            input.name
        );
    }
    html!(
        "<label class='field'><span>{} <small>{}, {} numbers</small></span><textarea rows='3' \
         data-input='{}' data-dimensions='{}' placeholder='1 2 3, or [1, 2, 3]'{}></textarea>\
         </label>",
        input.name,
        secrecy,
        dimensions.join(" × "),
        input.name,
        dimensions.join(" "),
        (!input.dimensions.contains(&0)).then(|| html!(" required"))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_has_a_field_for_each_input() {
        let input = |name: &str, dimensions: &[u32], public| {
            let dimensions = dimensions.to_vec();
            field(&InputDocument { name: name.to_owned(), dimensions, public }).into_text()
        };
        let single = input("age", &[], false);
        assert!(single.contains("data-input='age'") && single.contains("secret"), "{single}");
        let matrix = input("path", &[2, 20], true);
        assert!(matrix.contains("data-dimensions='2 20'"), "{matrix}");
        assert!(matrix.contains("public, 2 × 20 numbers"), "{matrix}");
    }
}
