//! Leads the commands of the second phase to the work on one key, or on a folder.

use super::folders::Folders;
use super::input_check::InputCheck;
use super::keys::{Allowed, Basis, Origin, contribute, info, setup, verify};
use super::shared_powers::SharedPowers;
use super::{BeaconKeyArgs, Circuit, ContributeKeyArgs, Files, InfoArgs, SetupArgs};
use super::{VerifyKeyArgs, VerifyKeyCommand, bn254_parts};
use crate::ExitStatus;
use crate::console::Console;
use crate::location::{Input, Target};
use zkpnet_groth16::circom::TestKeys;

impl InfoArgs {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<ExitStatus> {
        let r1cs = Input::from(&self.r1cs);
        info(&r1cs, console)?;
        if self.bn254_parts { bn254_parts::list(&r1cs, console) } else { Ok(ExitStatus::Done) }
    }
}

impl SetupArgs {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Circuit { r1cs, ptau, test_keys } = &self.circuit;
        let allowed =
            Allowed { test_keys: test_keys.choice(), bn254_parts: self.allow_bn254_parts };
        if let Some(folders) = Folders::of(r1cs, self.form.json, console)? {
            return folders.setup([r1cs, ptau, &self.zkey], allowed);
        }
        setup(&r1cs.into(), &ptau.into(), Target::Path(&self.zkey), allowed, console).map(drop)
    }
}

impl ContributeKeyArgs {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Files { old, new } = &self.contribution.files;
        let check = self.check.input_check();
        let expected = self.contribution.expect.as_deref();
        if let Some(folders) = Folders::of(old, self.form.json, console)? {
            let handover = folders.handover([old, new], self.check.r1cs.as_deref(), expected)?;
            return self.contribution.with(console, |by| folders.contribute(&handover, by, &check));
        }
        self.contribution.with(console, |by| {
            contribute(&old.into(), Target::Path(new), by, expected, &check, console).map(drop)
        })
    }
}

impl BeaconKeyArgs {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Files { old, new } = &self.beacon.files;
        let check = InputCheck::usual(TestKeys::Refuse);
        let expected = self.beacon.expect.as_deref();
        if let Some(folders) = Folders::of(old, self.form.json, console)? {
            let handover = folders.handover([old, new], None, expected)?;
            return self.beacon.with(|by| folders.contribute(&handover, by, &check));
        }
        self.beacon.with(|by| {
            contribute(&old.into(), Target::Path(new), by, expected, &check, console).map(drop)
        })
    }
}

impl VerifyKeyArgs {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let expected = self.expect.as_deref();
        let (basis, ptau, test_keys, zkey) = match &self.command {
            Some(VerifyKeyCommand::Init { first, ptau, zkey, test_keys }) => {
                (Basis::FirstKey(first.into()), ptau, test_keys, zkey)
            }
            None => {
                let Circuit { r1cs, ptau, test_keys } = &self.circuit;
                if let Some(folders) = Folders::of(r1cs, self.form.json, console)? {
                    return folders.verify([r1cs, ptau, &self.zkey], test_keys.choice(), expected);
                }
                (Basis::Constraints(r1cs.into()), ptau, test_keys, &self.zkey)
            }
        };
        let ptau = SharedPowers::new(ptau.into());
        let origin = Origin { basis, ptau, test_keys: test_keys.choice() };
        verify(&zkey.into(), &origin, expected, console).map(drop)
    }
}
