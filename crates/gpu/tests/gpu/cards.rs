//! Where proofs are made, and what a bad card costs.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use zkpnet_circom::{Curve, Witness};
use zkpnet_gpu::backend::Tuning;
use zkpnet_gpu::cards::{Cards, Choice, Event, Offload, Size};
use zkpnet_gpu::device::{Device, DeviceError};
use zkpnet_gpu::driver::{Driver, OpenError};
use zkpnet_groth16_core::{Job, Proof, ProveError, Prover, Stop};
use zkpnet_test_gpu::{Fault, Interpreter, Interpreters, TINY};
use zkpnet_test_keys::{open, own_key, rng, small_circuit};

use crate::proofs::load;

const IN_USE: &str = "proving on GPU 0 (interpreter)";

struct Machine {
    devices: Vec<Interpreter>,
    cards: Arc<Cards>,
    events: Arc<Mutex<Vec<String>>>,
}

struct Circuit {
    prover: Prover,
    witness: Witness,
    offload: Offload,
}

impl Machine {
    fn new(choice: Choice, count: usize, tuning: Tuning) -> Self {
        let devices = Vec::from_iter((0..count).map(|_| Interpreter::default()));
        let events = Arc::new(Mutex::new(Vec::new()));
        let heard = Arc::clone(&events);
        let report = move |event: &Event<'_>| {
            heard.lock().unwrap().extend(event.is_notable().then(|| event.to_string()))
        };
        let cards =
            Cards::new(choice, Box::new(Interpreters(devices.clone())), tuning, Box::new(report));
        Self { devices, cards, events }
    }

    /// Its key comes without the constraints, so only the proof can show a wrong witness.
    fn load(&self) -> Result<Circuit, OpenError> {
        let (r1cs, witness) = small_circuit(Curve::Bn254, 0);
        let key = own_key(&r1cs);
        let size = Size::of(open(&key).header());
        let prover = self.cards.start_during(size, || load(None, &key))?;
        Ok(Circuit { prover, witness, offload: Offload::new(Arc::clone(&self.cards), size) })
    }

    fn take_events(&self) -> Vec<String> {
        std::mem::take(&mut self.events.lock().unwrap())
    }
}

impl Circuit {
    /// The proof, and whether a card has made it. The CPU is said to take `cpu_time`.
    fn prove_with(
        &self,
        witness: &Witness,
        cpu_time: Duration,
    ) -> Result<(Proof, bool), ProveError> {
        let stop = Stop::new();
        match self.offload.prove(&self.prover, witness, Job::new(&stop, &|| Duration::ZERO), rng) {
            Ok((proof, _)) => Ok((proof, true)),
            Err(fallback) => {
                let proof = self.prover.prove(witness, &mut rng(), &stop)?;
                self.offload.settle(fallback, cpu_time);
                Ok((proof, false))
            }
        }
    }

    fn uses_card_beside(&self, cpu_time: Duration) -> bool {
        let (proof, is_of_card) = self.prove_with(&self.witness, cpu_time).unwrap();
        assert_eq!(Ok(proof), self.prover.prove(&self.witness, &mut rng(), &Stop::new()));
        is_of_card
    }

    fn uses_card(&self) -> bool {
        self.uses_card_beside(TINY.start)
    }
}

#[test]
fn auto_starts_a_card_once_the_cpu_has_lost_as_much_as_that_costs() {
    let machine = Machine::new(Choice::Auto, 1, TINY);
    let circuit = machine.load().unwrap();
    for _ in 0..2 {
        assert!(!circuit.uses_card_beside(TINY.start * 2 / 5));
        assert!(machine.cards.opened().is_empty());
    }
    assert!(circuit.uses_card() && circuit.uses_card());
    assert_eq!(machine.take_events(), [IN_USE]);
    drop(circuit);
    assert_eq!(machine.devices[0].used_bytes(), 0);
}

#[test]
fn auto_leaves_a_circuit_to_the_cpu_if_no_card_could_be_faster() {
    let machine = Machine::new(Choice::Auto, 1, Tuning { proof_min: TINY.start, ..TINY });
    machine.cards.expect_many_proofs().unwrap();
    let circuit = machine.load().unwrap();
    assert!(!circuit.uses_card() && !circuit.uses_card());
    assert_eq!((machine.cards.opened().len(), machine.devices[0].uploads()), (1, 0));
}

#[test]
fn only_a_choice_that_demands_a_card_fails_without_one() {
    struct Missing;

    impl Driver for Missing {
        fn count(&self) -> Result<usize, OpenError> {
            Err(OpenError::NoDriver)
        }

        fn open(&self, _: usize) -> Result<Arc<dyn Device>, OpenError> {
            unreachable!()
        }
    }

    let error = |machine: Machine| machine.load().err();
    let cards = Cards::new(Choice::Gpu, Box::new(Missing), TINY, Box::new(|_| {}));
    assert_eq!(
        error(Machine { cards, ..Machine::new(Choice::Gpu, 0, TINY) }),
        Some(OpenError::NoDriver)
    );
    assert_eq!(error(Machine::new(Choice::Gpu, 0, TINY)), Some(OpenError::NoCard));
    let missing = OpenError::NoSuchCard { index: 2, count: 1 };
    assert_eq!(error(Machine::new("gpu:0,2".parse().unwrap(), 1, TINY)), Some(missing));
    for (choice, count) in [(Choice::Auto, 0), (Choice::Cpu, 1)] {
        let machine = Machine::new(choice, count, TINY);
        machine.cards.expect_many_proofs().unwrap();
        assert!(!machine.load().unwrap().uses_card());
        assert!(machine.take_events().is_empty());
    }
}

#[test]
fn a_card_gets_no_witness_until_it_passes_its_self_test() {
    let machine = Machine::new(Choice::Gpu, 1, Tuning { pause: Duration::ZERO, ..TINY });
    let device = &machine.devices[0];
    device.set_fault(Some(Fault::WrongResult));
    let circuit = machine.load().unwrap();
    assert!(!circuit.uses_card());
    assert_eq!(device.uploads(), 2, "those of the self-tests");
    assert!(machine.take_events()[0].ends_with("it has computed a wrong result"));
    let fault = || machine.cards.opened()[0].health().fault;
    assert_eq!(fault(), Some("wrong_result"));
    device.set_fault(None);
    assert!(circuit.uses_card() && machine.load().is_ok());
    assert_eq!(fault(), None);
}

#[test]
fn a_card_that_was_too_full_to_open_is_opened_later() {
    /// It fails so many times.
    struct Full(Mutex<i32>, Interpreter);

    impl Driver for Full {
        fn count(&self) -> Result<usize, OpenError> {
            Ok(1)
        }

        fn open(&self, _: usize) -> Result<Arc<dyn Device>, OpenError> {
            let mut failures = self.0.lock().unwrap();
            *failures -= 1;
            if *failures >= 0 { Err(DeviceError::OutOfMemory.into()) } else { Ok(self.1.device()) }
        }
    }

    for pause in [TINY.pause, Duration::ZERO] {
        let driver = Box::new(Full(2.into(), Interpreter::default()));
        let cards = Cards::new(Choice::Auto, driver, Tuning { pause, ..TINY }, Box::new(|_| {}));
        cards.expect_many_proofs().unwrap();
        let machine = Machine { cards, ..Machine::new(Choice::Auto, 0, TINY) };
        assert_eq!(machine.load().unwrap().uses_card(), pause.is_zero());
    }
}

#[test]
fn a_driver_that_hangs_at_a_workers_start_is_reported_and_not_asked_again() {
    struct Hanging(Mutex<bool>);

    impl Driver for Hanging {
        fn count(&self) -> Result<usize, OpenError> {
            let was_asked = std::mem::replace(&mut *self.0.lock().unwrap(), true);
            if was_asked { Ok(1) } else { Err(DeviceError::Hang.into()) }
        }

        fn open(&self, _: usize) -> Result<Arc<dyn Device>, OpenError> {
            Ok(Interpreter::default().device())
        }
    }

    let mut machine = Machine::new(Choice::Auto, 0, TINY);
    let heard = Arc::clone(&machine.events);
    let report = move |event: &Event<'_>| heard.lock().unwrap().push(event.to_string());
    let tuning = Tuning { pause: Duration::ZERO, ..TINY };
    machine.cards =
        Cards::new(Choice::Auto, Box::new(Hanging(false.into())), tuning, Box::new(report));
    machine.cards.expect_many_proofs().unwrap();
    assert!(!machine.load().unwrap().uses_card());
    assert!(machine.cards.opened().is_empty());
    assert_eq!(machine.take_events().len(), 1);
}

#[test]
fn a_circuit_that_does_not_fit_one_card_goes_to_another() {
    let machine = Machine::new(Choice::Gpu, 2, TINY);
    let circuit = machine.load().unwrap();
    machine.devices[0].limit_memory(0);
    assert!(circuit.uses_card());
    assert_eq!(machine.take_events().last().unwrap(), "proving on GPU 1 (interpreter)");
}

#[test]
#[ignore = "is slow"]
fn after_each_fault_the_cpu_proves_and_the_card_rests() {
    for (fault, reason) in [
        (Fault::WrongResult, "it has computed a wrong result"),
        (Fault::Error, "the driver reports CUDA_ERROR_LAUNCH_FAILED"),
        (Fault::Hang, "it does not answer"),
    ] {
        for pause in [TINY.pause, Duration::ZERO] {
            let machine = Machine::new(Choice::Gpu, 1, Tuning { pause, ..TINY });
            let device = &machine.devices[0];
            let circuit = machine.load().unwrap();
            assert!(circuit.uses_card());
            device.set_fault(Some(fault));
            assert!(!circuit.uses_card());
            let blame = format!("GPU 0 (interpreter) is taken out of use: {reason}");
            assert_eq!(machine.take_events(), [IN_USE, &blame]);
            assert_eq!((device.secret_words(), device.used_bytes()), (0, 0));
            device.set_fault(None);
            let before = device.uploads();
            let recovers = pause.is_zero() && fault != Fault::Hang;
            assert_eq!(circuit.uses_card(), recovers);
            assert_eq!(device.uploads() - before, if recovers { 2 } else { 0 }, "with a self-test");
        }
    }
}

#[test]
fn a_wrong_witness_keeps_its_verdict_and_disables_no_card() {
    let machine = Machine::new(Choice::Gpu, 1, TINY);
    let circuit = machine.load().unwrap();
    let mut values = circuit.witness.values().to_vec();
    values[1][0] += 1;
    let wrong = Witness::new(Curve::Bn254, values).unwrap();
    assert_eq!(circuit.prove_with(&wrong, TINY.start), Err(ProveError::InvalidKey));
    assert!(circuit.uses_card());
    assert_eq!(machine.take_events(), [IN_USE]);
}

#[test]
#[ignore = "is slow"]
fn idle_keys_make_way_and_a_key_that_does_not_fit_is_proved_on_the_cpu() {
    let machine = Machine::new(Choice::Gpu, 1, TINY);
    let device = &machine.devices[0];
    let circuits = [(); 3].map(|()| machine.load().unwrap());
    assert!(circuits[0].uses_card());
    let one = device.used_bytes();
    device.limit_memory(one * 3 / 2);
    assert!(circuits[1].uses_card() && circuits[0].uses_card());
    assert_eq!(device.used_bytes(), one);
    device.limit_memory(one / 2);
    assert!(!circuits[2].uses_card() && !circuits[2].uses_card());
    device.limit_memory(one * 3 / 2);
    assert!(circuits[1].uses_card(), "the card is not to blame");
    let no_space = "GPU 0 (interpreter) has too little free memory for a circuit";
    assert_eq!(machine.take_events(), [IN_USE, no_space]);
}

#[test]
#[ignore = "is slow"]
fn a_second_card_takes_over_and_proofs_share_one_without_races() {
    let machine = Machine::new(Choice::Gpu, 2, TINY);
    let circuit = machine.load().unwrap();
    machine.devices[0].set_fault(Some(Fault::Error));
    assert!(!circuit.uses_card());
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert!(circuit.uses_card()));
        }
    });
    assert_eq!(machine.devices[1].uploads(), 5);
    assert_eq!(machine.take_events().last().unwrap(), "proving on GPU 1 (interpreter)");
}
