//! Responds to a generator's calls of its imports: exceptions, failed assertions and `log()`.

use std::sync::Arc;

use zeroize::Zeroizing;

use super::log::Log;
use super::{Export, Halt, Import, Instance, Module, outside_of_memory};
use crate::{GeneratorError, Place, Violation};

/// The longest message that is read, and how many of them. One comes from each nested call.
const MESSAGE: usize = 512;
const MESSAGES: usize = 16;
/// The code of the exception that a failed assertion raises.
const ASSERTION: u32 = 4;

/// The state of the imports during one run.
#[cfg_attr(test, derive(Default))]
pub struct Runtime {
    /// The names that the module's messages may contain.
    templates: Arc<[String]>,
    /// Up to circom 2.0.6, the host fetches the message of an assertion, and `log` has one value.
    is_early: bool,
    memory_limit: usize,
    locations: Vec<Place>,
    /// The output of circom's `log` can show secret values, so without this nothing is kept.
    log: Option<Log>,
    /// The address of the 32 bytes for field elements, once the inputs are being set.
    pub(crate) shared: usize,
}

impl Runtime {
    pub(crate) fn new(module: &dyn Module, templates: Arc<[String]>, memory_limit: usize) -> Self {
        let is_early =
            !module.has_import(Import::ErrorMessage) && !module.has_import(Import::LogText);
        Self { templates, is_early, memory_limit, locations: Vec::new(), log: None, shared: 0 }
    }

    pub fn log_to(&mut self, lines: impl FnMut(Zeroizing<String>) + Send + 'static) {
        self.log = Some(Log::new(Box::new(lines)));
    }

    /// Handles a call of an import. Of the instance's functions, this calls only
    /// [`Export::MessageChar`]. An error must become the result of the pending [`Instance::call`].
    pub fn respond(instance: &mut dyn Instance, import: Import, argument: u32) -> Result<(), Halt> {
        let Self { is_early, shared, .. } = *instance.runtime();
        match import {
            Import::Exception => {
                if is_early && argument == ASSERTION {
                    note_location(instance)?;
                }
                return Err(instance.runtime().exception(argument));
            }
            Import::ErrorMessage => note_location(instance)?,
            Import::LogText => {
                // Reading moves a counter in the module's memory, which a wrong index can show.
                let message = message(instance)?;
                if let Some(log) = instance.runtime().log() {
                    log.text(&message);
                }
            }
            Import::LogValue => {
                let mut value = Zeroizing::new([0; 32]);
                let read = instance.read(shared, &mut *value);
                if let Some(log) = instance.runtime().log() {
                    read.ok_or_else(outside_of_memory)?;
                    log.number(&mut value, is_early);
                }
            }
            Import::Debug => {}
        }
        Ok(())
    }

    fn log(&mut self) -> Option<&mut Log> {
        self.log.as_mut().filter(|log| log.has_capacity())
    }

    /// The caller that sets an input adds its name.
    fn exception(&mut self, code: u32) -> Halt {
        let locations = std::mem::take(&mut self.locations);
        match code {
            1 => GeneratorError::UnknownInput(String::new()).into(),
            ASSERTION => GeneratorError::Assertion(locations).into(),
            5 => Halt::out_of_memory(self.memory_limit),
            6 => GeneratorError::WrongLength { name: String::new(), given: 0 }.into(),
            7 => GeneratorError::SanityCheck(Violation::IndexOutOfBounds, locations).into(),
            8 => GeneratorError::SanityCheck(Violation::DivisionByZero, locations).into(),
            9 => GeneratorError::SanityCheck(Violation::IndexOverflow, locations).into(),
            // The module chose the number, so it could contain an input.
            _ => GeneratorError::Failed("it reports an unknown exception".into()).into(),
        }
    }
}

fn note_location(instance: &mut dyn Instance) -> Result<(), Halt> {
    let message = message(instance)?;
    let Runtime { locations, templates, .. } = instance.runtime();
    if locations.len() < MESSAGES {
        locations.extend(str::from_utf8(&message).ok().and_then(|text| location(text, templates)));
    }
    Ok(())
}

/// Reads the module's message, letter by letter.
fn message(instance: &mut dyn Instance) -> Result<Zeroizing<Vec<u8>>, Halt> {
    let mut message = Zeroizing::new(Vec::with_capacity(MESSAGE));
    while message.len() < MESSAGE && instance.can_call(Export::MessageChar) {
        match u8::try_from(instance.call(Export::MessageChar, [0; 3])?) {
            Ok(letter @ 1..) => message.push(letter),
            _ => break,
        }
    }
    Ok(message)
}

/// Understands "Error in template NAME line: NUMBER", and the same for a function. A hostile module
/// could put an input into its message, so nothing else is kept, and only names that its file has.
fn location(message: &str, templates: &[String]) -> Option<Place> {
    let (kind, rest) = message.trim().strip_prefix("Error in ")?.split_once(' ')?;
    let (name, line) = rest.split_once(" line: ")?;
    let template = templates.iter().find(|template| *template == name)?.clone();
    let line = if line.len() <= 6 { line.parse().ok()? } else { return None };
    let location = Place { template, line, is_function: kind == "function" };
    (location.kind() == kind).then_some(location)
}
