//! Whole numbers, booleans, texts, paths, secrets, names, and enumerations.
//!
//! Numbers consist of decimal digits only: no sign, exponent or separator. Leading zeros are
//! refused, because other programs read such numbers as octal.

use super::{Reason, Value, check_text, expected};
use crate::quoting::{REDACTED, quote};
use serde::{Serialize, Serializer};
use std::fmt;
use std::path::PathBuf;
use zeroize::Zeroizing;

macro_rules! whole_number {
    ($($ty:ty),*) => {$(
        impl Value for $ty {
            const EXPECTED: &'static str = "a whole number";
            const PLAIN_ONLY: bool = true;

            fn from_text(text: &str) -> Result<Self, Reason> {
                let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
                if !digits || (text.len() > 1 && text.starts_with('0')) {
                    return Err(expected::<Self>(text));
                }
                text.parse().map_err(|_| format!("the number is too large: at most {}", <$ty>::MAX))
            }

            fn magnitude(&self) -> Option<u128> {
                Some(u128::from(*self))
            }

            fn render(&self) -> Option<String> {
                Some(self.to_string())
            }
        }
    )*};
}
whole_number!(u16, u32, u64);

impl Value for bool {
    const EXPECTED: &'static str = "true or false";
    const PLAIN_ONLY: bool = true;

    fn from_text(text: &str) -> Result<Self, Reason> {
        match text.to_ascii_lowercase().as_str() {
            "true" => Ok(true),
            "false" => Ok(false),
            _ => Err(expected::<Self>(text)),
        }
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for String {
    const EXPECTED: &'static str = "a text";

    fn from_text(text: &str) -> Result<Self, Reason> {
        check_text(text).map(|()| text.to_owned())
    }

    fn render(&self) -> Option<String> {
        Some(self.clone())
    }
}

impl Value for PathBuf {
    const EXPECTED: &'static str = "a path";

    fn from_text(text: &str) -> Result<Self, Reason> {
        check_text(text)?;
        if text.trim().is_empty() {
            return Err("must not be blank".to_owned());
        }
        Ok(PathBuf::from(text))
    }

    fn render(&self) -> Option<String> {
        Some(self.display().to_string())
    }
}

/// A text that is redacted when printed and wiped when dropped.
///
/// `Debug`, `Display` and `Serialize` all print the same placeholder, so that not even the length
/// leaks. Wiping covers the copies that this crate makes, but not the operating system's copy of
/// the process's environment.
#[derive(Clone)]
pub struct Secret(Zeroizing<String>);

impl Secret {
    #[must_use]
    pub fn new(text: String) -> Self {
        Secret(Zeroizing::new(text))
    }

    /// The text itself. Use it only to send the secret to the peer that asks for it.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(REDACTED)
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(REDACTED)
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(REDACTED)
    }
}

impl Value for Secret {
    const EXPECTED: &'static str = "a text";
    const SECRET: bool = true;

    fn from_text(text: &str) -> Result<Self, Reason> {
        check_text(text).map(|()| Secret::new(text.to_owned()))
    }

    fn render(&self) -> Option<String> {
        Some(REDACTED.to_owned())
    }
}

/// Maximum length of an id. Ids appear in log lines, metric labels and every health response.
const ID_CHARS_MAX: usize = 64;

/// The id of a coordinator, a Raft node or a worker: 1 to 64 characters of `A–Z a–z 0–9 . _ -`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id(String);

/// The name of a circuit: 1 to 64 characters of `a–z 0–9 -`, beginning and ending with a letter or
/// digit. A user's circuit can also be `NAME:TAG` or `TENANT/NAME:TAG`, with the characters that
/// users may choose. The prover checks whether such a circuit exists.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CircuitName(String);

macro_rules! name {
    ($ty:ident) => {
        impl $ty {
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $ty {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}
name!(Id);
name!(CircuitName);

impl Value for Id {
    const EXPECTED: &'static str = "an id of 1 to 64 letters, digits, `.`, `_` or `-`";

    fn from_text(text: &str) -> Result<Self, Reason> {
        if text.len() > ID_CHARS_MAX {
            return Err(format!("the id {} is longer than {ID_CHARS_MAX} characters", quote(text)));
        }
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
        if text.is_empty() || !text.bytes().all(allowed) {
            return Err(expected::<Self>(text));
        }
        Ok(Id(text.to_owned()))
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

impl Value for CircuitName {
    const EXPECTED: &'static str = "a circuit's name such as merkle-poseidon-4";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let well_formed = (1..=ID_CHARS_MAX).contains(&text.len())
            && text.bytes().all(allowed)
            && !text.starts_with('-')
            && !text.ends_with('-');
        let is_part = |part: &str| {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
            (1..=2 * ID_CHARS_MAX).contains(&part.len()) && part.bytes().all(allowed)
        };
        let (tenant, name) = text.split_once('/').map_or((None, text), |(a, b)| (Some(a), b));
        let is_qualified = (tenant.is_some() || name.contains(':'))
            && tenant.into_iter().chain(name.splitn(2, ':')).all(is_part);
        if well_formed || is_qualified {
            Ok(CircuitName(text.to_owned()))
        } else {
            Err(expected::<Self>(text))
        }
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

macro_rules! choice {
    (
        $(#[doc = $doc:literal])* $name:ident, $expected:literal, {
            $($(#[doc = $vdoc:literal])* $variant:ident = $word:literal),* $(,)?
        }
    ) => {
        $(#[doc = $doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name {
            $($(#[doc = $vdoc])* $variant,)*
        }

        impl $name {
            /// The word for this value in a file.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $($name::$variant => $word,)*
                }
            }
        }

        impl Value for $name {
            const EXPECTED: &'static str = $expected;

            fn from_text(text: &str) -> Result<Self, Reason> {
                match text.to_ascii_lowercase().as_str() {
                    $($word => Ok($name::$variant),)*
                    _ => Err(expected::<Self>(text)),
                }
            }

            fn render(&self) -> Option<String> {
                Some(self.as_str().to_owned())
            }
        }
    };
}

choice!(
    /// The least severe level that is logged.
    LogLevel, "error, warn, info, debug or trace", {
        /// Failures that an operator must look at.
        Error = "error",
        /// Also problems that the process handled itself.
        Warn = "warn",
        /// Also events of normal operation.
        Info = "info",
        /// Also details for developers.
        Debug = "debug",
        /// Everything.
        Trace = "trace",
    }
);

choice!(
    /// The format of log lines.
    LogFormat, "console or json", {
        /// For people.
        Console = "console",
        /// One JSON object a line, for log collectors.
        Json = "json",
    }
);

impl Value for zkpnet_system::device_choice::Choice {
    const EXPECTED: &'static str = "auto, cpu, gpu or cards such as gpu:0,2";

    fn from_text(text: &str) -> Result<Self, Reason> {
        text.parse().map_err(|_| expected::<Self>(text))
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}

choice!(
    /// The fastest vector instructions that the prover may use.
    VectorInstructions, "auto, avx2 or portable", {
        /// The fastest that the processor has.
        Auto = "auto",
        /// At most AVX2 and FMA.
        Avx2 = "avx2",
        /// None.
        Portable = "portable",
    }
);

choice!(
    /// The TLS mode of the connection to PostgreSQL, in libpq's terms.
    SslMode, "disable, prefer, require, verify-ca or verify-full", {
        /// Never TLS.
        Disable = "disable",
        /// TLS if the server offers it.
        Prefer = "prefer",
        /// TLS with any certificate. With a CA file, the same as `verify-ca`.
        Require = "require",
        /// TLS with a certificate from a trusted authority.
        VerifyCa = "verify-ca",
        /// Like `verify-ca`, and the certificate must be for the host's name.
        VerifyFull = "verify-full",
    }
);

choice!(
    /// Who checks the inputs of a circuit.
    InputChecker, "auto, coordinator or worker", {
        /// The leader, unless the circuit is large or costly.
        Auto = "auto",
        /// Always the leader.
        Coordinator = "coordinator",
        /// The worker that proves the task.
        Worker = "worker",
    }
);

choice!(
    /// Which proving keys a service accepts, by their origin.
    KeyRequirement, "any, imported or ceremony", {
        /// Also keys that one machine made for development.
        Any = "any",
        /// Only keys that users imported.
        Imported = "imported",
        /// Only imported keys whose ceremony was checked.
        Ceremony = "ceremony",
    }
);
