//! The cards with which a circuit is loaded.

use std::io::Write as _;
use std::sync::{Arc, LazyLock};

use zkpnet_circom::ZkeyHeader;
use zkpnet_gpu::backend::Tuning;
use zkpnet_gpu::cards::{Cards, Choice, ChoiceError, Event, Size};
pub(crate) use zkpnet_gpu::cards::{Fallback, Offload};
use zkpnet_gpu::driver::Cuda;

use crate::files::LoadError;

/// The variable of the service's setting `prover.device`.
const DEVICE: &str = "ZKPNET_PROVER__DEVICE";

/// By default, these are the cards that the environment chooses for the process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Devices(pub(crate) Option<Arc<Cards>>);

/// The variable has a value that is no choice.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{DEVICE}: {ChoiceError}, found the text {0:?}")]
pub struct WrongDevice(String);

/// The cards that the commands and the libraries share. This does not touch the driver.
pub fn cards() -> Result<&'static Arc<Cards>, WrongDevice> {
    static CARDS: LazyLock<Result<Arc<Cards>, WrongDevice>> = LazyLock::new(|| {
        let text = std::env::var_os(DEVICE).unwrap_or_else(|| "auto".into());
        let text = text.to_string_lossy();
        let choice: Choice = text.parse().map_err(|_| WrongDevice(text.into_owned()))?;
        // A closed standard error must not cost a proof.
        let report = |event: &Event<'_>| {
            if event.is_notable() {
                drop(writeln!(std::io::stderr(), "zkpnet: {event}"));
            }
        };
        Ok(Cards::new(choice, Box::new(Cuda), Tuning::default(), Box::new(report)))
    });
    CARDS.as_ref().map_err(Clone::clone)
}

impl Devices {
    /// Runs `load`, and starts the cards meanwhile if this key is worth it.
    pub(crate) fn load<T>(
        &self,
        key: &ZkeyHeader,
        load: impl FnOnce() -> Result<T, LoadError>,
    ) -> Result<(T, Offload), LoadError> {
        let cards = match &self.0 {
            Some(cards) => cards,
            None => cards().map_err(|error| LoadError::from_system("zkey", error))?,
        };
        let size = Size::of(key);
        let loaded = cards.start_during(size, load).map_err(|error| {
            let reason = format!("cannot be loaded with {DEVICE}={}: {error}", cards.choice());
            LoadError::from_system("zkey", reason)
        })?;
        Ok((loaded?, Offload::new(Arc::clone(cards), size)))
    }
}
