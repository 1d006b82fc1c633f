//! Compares the prover with arkworks'. Without blinding, the same proving key and witness must give
//! the same bytes.
//!
//! That holds because both provers reduce R1CS to a QAP in the same way. They append the constraint
//! `input · 0 = 0` for the constant 1 and for each public input. Their domain is the next power of
//! two, with the same root of unity. The tests of `zkpnet-export` cover arkworks' file formats.

use ark_bls12_381::{Bls12_381, Fr};
use ark_groth16::{Groth16, Proof, ProvingKey, VerifyingKey, prepare_verifying_key};
use ark_serialize::{CanonicalDeserialize, CanonicalSerialize};
use bellman::gadgets::boolean::{AllocatedBit, Boolean};
use bellman::gadgets::multipack::pack_into_inputs;
use bellman::gadgets::num::AllocatedNum;
use bellman::gadgets::sha256::sha256;
use bellman::{Circuit, ConstraintSystem, Index, LinearCombination, SynthesisError, Variable};
use bellman_groth16::Parameters;
use blstrs::{Bls12, G1Affine, G2Affine, Scalar};
use ff::Field;
use rand_chacha::ChaCha20Rng;
use rand_core::{CryptoRng, SeedableRng};
use zkpnet_builtin::merkle_poseidon::MerklePoseidon;
use zkpnet_builtin::{Bytes32, MerkleWitness};
use zkpnet_groth16::bls12_381::{Prover, generate_parameters};
use zkpnet_groth16::{Instructions, KeygenProgress, Stop};
use zkpnet_test_support::Zeros;

#[test]
fn a_small_proof_equals_that_of_arkworks() {
    compare(TestCircuit::Products(3));
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn proofs_near_the_size_of_a_domain_equal_those_of_arkworks() {
    for rows in [15, 63, 64, 65, 1_023, 1_026] {
        compare(TestCircuit::Products(rows - 3));
    }
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn proofs_of_merkle_paths_equal_those_of_arkworks() {
    for depth in [1, 4, 12] {
        compare(TestCircuit::Merkle(depth));
    }
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn proofs_of_boolean_circuits_equal_those_of_arkworks() {
    for circuit in [TestCircuit::Bits(600), TestCircuit::Bits(2_100), TestCircuit::Sha256] {
        compare(circuit);
    }
}

/// Our proof must equal arkworks' with every instruction set, with and without tables. arkworks
/// must also accept a blinded proof of ours, and only for its own public inputs.
fn compare(circuit: TestCircuit) {
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    let parameters = generate_parameters(circuit, &mut rng, &KeygenProgress::default()).unwrap();
    let r1cs = R1cs::record(circuit);
    let key = proving_key(&parameters, &r1cs);
    let expected = r1cs.prove(&key);
    for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
        let prover = Prover::with_instructions(circuit, &parameters, instructions).unwrap();
        assert_eq!(prove(&prover, circuit, &mut Zeros), expected, "{circuit:?}, {instructions:?}");
        prover.make_tables(&parameters, 16 << 20);
        assert_eq!(prove(&prover, circuit, &mut Zeros), expected, "{circuit:?}, {instructions:?}");
    }

    let blinded = prove(&Prover::new(circuit, &parameters).unwrap(), circuit, &mut rng);
    assert_ne!(blinded, expected, "{circuit:?}");
    let proof = Proof::deserialize_compressed(&blinded[..]).unwrap();
    let verifier = prepare_verifying_key(&key.vk);
    let verify = |inputs: &[Fr]| Groth16::<Bls12_381>::verify_proof(&verifier, &proof, inputs);
    let inputs = &r1cs.inputs[1..];
    assert!(verify(inputs).unwrap(), "{circuit:?}");
    for index in 0..inputs.len() {
        let mut wrong = inputs.to_vec();
        wrong[index] += Fr::from(1);
        assert!(!verify(&wrong).unwrap(), "{circuit:?}, input {index}");
    }
}

fn prove(prover: &Prover, circuit: TestCircuit, rng: &mut impl CryptoRng) -> Vec<u8> {
    let mut bytes = Vec::new();
    prover.prove(circuit, rng, &Stop::new()).unwrap().write(&mut bytes).unwrap();
    bytes
}

#[derive(Clone, Copy, Debug)]
enum TestCircuit {
    /// A chain of products of random field elements. The QAP has three more rows than products.
    Products(usize),
    /// A Merkle path of this depth.
    Merkle(usize),
    /// Bits that are packed into public inputs. An MSM treats the scalars 0 and 1 specially.
    Bits(usize),
    /// The hash of one byte.
    Sha256,
}

impl Circuit<Scalar> for TestCircuit {
    fn synthesize<CS: ConstraintSystem<Scalar>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        let mut rng = ChaCha20Rng::seed_from_u64(2);
        let mut random = || Scalar::random(&mut rng);
        let bits = |cs: &mut CS, count: usize| -> Vec<Boolean> {
            let bit = |n: usize| AllocatedBit::alloc(&mut *cs, Some(n.count_ones() % 2 == 1));
            (0..count).map(bit).map(|bit| bit.unwrap().into()).collect()
        };
        match self {
            Self::Products(count) => {
                let first = random();
                let second = random();
                let mut a = AllocatedNum::alloc(&mut *cs, || Ok(first))?;
                let mut b = AllocatedNum::alloc(&mut *cs, || Ok(second))?;
                for _ in 0..count {
                    (b, a) = (a.mul(&mut *cs, &b)?, b);
                }
                b.inputize(cs)
            }
            Self::Merkle(depth) => {
                let leaf = Bytes32::from_scalar(&random());
                let path = (0..depth).map(|_| Bytes32::from_scalar(&random())).collect();
                let witness = MerkleWitness { leaf, index: 0x555 % (1 << depth), path };
                MerklePoseidon::<Scalar>::with_witness(depth, &witness).unwrap().synthesize(cs)
            }
            Self::Bits(count) => {
                let bits = bits(cs, count);
                pack_into_inputs(cs, &bits)
            }
            Self::Sha256 => {
                let message = bits(cs, 8);
                let digest = sha256(&mut *cs, &message)?;
                pack_into_inputs(cs, &digest)
            }
        }
    }
}

type Combination = LinearCombination<Scalar>;

/// The constraints and the witness of a circuit.
struct R1cs {
    /// The constant 1 comes first.
    inputs: Vec<Fr>,
    private: Vec<Fr>,
    constraints: Vec<[Combination; 3]>,
}

impl R1cs {
    fn record(circuit: TestCircuit) -> Self {
        let mut r1cs = Self { inputs: vec![Fr::from(1)], private: vec![], constraints: vec![] };
        circuit.synthesize(&mut r1cs).unwrap();
        r1cs
    }

    /// A, B and C. Each row has its nonzero coefficients and their columns.
    fn matrices(&self) -> [Vec<Vec<(Fr, usize)>>; 3] {
        let column = |variable: &Variable| match variable.get_unchecked() {
            Index::Input(index) => index,
            Index::Aux(index) => self.inputs.len() + index,
        };
        let row = |terms: &Combination| -> Vec<(Fr, usize)> {
            let nonzero = terms.as_ref().iter().filter(|(_, factor)| *factor != Scalar::ZERO);
            nonzero.map(|(variable, factor)| (fr(factor), column(variable))).collect()
        };
        [0, 1, 2].map(|matrix| {
            self.constraints.iter().map(|constraint| row(&constraint[matrix])).collect()
        })
    }

    /// arkworks' proof for `r = s = 0`.
    fn prove(&self, key: &ProvingKey<Bls12_381>) -> Vec<u8> {
        let proof = Groth16::<Bls12_381>::create_proof_with_reduction_and_matrices(
            key,
            Fr::from(0),
            Fr::from(0),
            &self.matrices(),
            self.inputs.len(),
            self.constraints.len(),
            &[&self.inputs[..], &self.private[..]].concat(),
        );
        let mut bytes = Vec::new();
        proof.unwrap().serialize_compressed(&mut bytes).unwrap();
        bytes
    }
}

impl ConstraintSystem<Scalar> for R1cs {
    type Root = Self;

    fn alloc<V, A, AR>(&mut self, _: A, value: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<Scalar, SynthesisError>,
    {
        self.private.push(fr(&value()?));
        Ok(Variable::new_unchecked(Index::Aux(self.private.len() - 1)))
    }

    fn alloc_input<V, A, AR>(&mut self, _: A, value: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<Scalar, SynthesisError>,
    {
        self.inputs.push(fr(&value()?));
        Ok(Variable::new_unchecked(Index::Input(self.inputs.len() - 1)))
    }

    fn enforce<A, AR, LA, LB, LC>(&mut self, _: A, a: LA, b: LB, c: LC)
    where
        LA: FnOnce(Combination) -> Combination,
        LB: FnOnce(Combination) -> Combination,
        LC: FnOnce(Combination) -> Combination,
    {
        let zero = Combination::zero;
        self.constraints.push([a(zero()), b(zero()), c(zero())]);
    }

    fn push_namespace<NR, N>(&mut self, _: N) {}

    fn pop_namespace(&mut self) {}

    fn get_root(&mut self) -> &mut Self {
        self
    }
}

/// bellman's key omits the points at infinity, while arkworks' has a point for every variable.
fn proving_key(key: &Parameters<Bls12>, r1cs: &R1cs) -> ProvingKey<Bls12_381> {
    let [mut in_a, in_b, _] = r1cs.matrices().map(|matrix| {
        let mut occurs = vec![false; r1cs.inputs.len() + r1cs.private.len()];
        matrix.iter().flatten().for_each(|(_, column)| occurs[*column] = true);
        occurs
    });
    // The appended constraints have every input in A.
    in_a[..r1cs.inputs.len()].fill(true);
    ProvingKey {
        vk: VerifyingKey {
            alpha_g1: g1(&key.vk.alpha_g1),
            beta_g2: g2(&key.vk.beta_g2),
            gamma_g2: g2(&key.vk.gamma_g2),
            delta_g2: g2(&key.vk.delta_g2),
            gamma_abc_g1: key.vk.ic.iter().map(g1).collect(),
        },
        beta_g1: g1(&key.vk.beta_g1),
        delta_g1: g1(&key.vk.delta_g1),
        a_query: dense(&in_a, key.a.iter().map(g1)),
        b_g1_query: dense(&in_b, key.b_g1.iter().map(g1)),
        b_g2_query: dense(&in_b, key.b_g2.iter().map(g2)),
        h_query: key.h.iter().map(g1).collect(),
        l_query: key.l.iter().map(g1).collect(),
    }
}

/// Gives the points to the variables that occur, and the point at infinity to the others.
fn dense<P: Default>(occurs: &[bool], mut points: impl Iterator<Item = P>) -> Vec<P> {
    let point = |occurs: &bool| if *occurs { points.next().unwrap() } else { P::default() };
    let dense = occurs.iter().map(point).collect();
    assert!(points.next().is_none(), "the key has points of variables that are in no constraint");
    dense
}

fn g1(point: &G1Affine) -> ark_bls12_381::G1Affine {
    decode(&point.to_uncompressed())
}

fn g2(point: &G2Affine) -> ark_bls12_381::G2Affine {
    decode(&point.to_uncompressed())
}

fn fr(scalar: &Scalar) -> Fr {
    decode(&scalar.to_bytes_le())
}

/// Subgroup checks of the key would take longer than the proof.
fn decode<T: CanonicalDeserialize>(bytes: &[u8]) -> T {
    T::deserialize_uncompressed_unchecked(bytes).unwrap()
}
