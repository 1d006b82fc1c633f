//! Writes a circuit of any size with a key for development and a witness, for measurements:
//!
//! `cargo run --release -p zkpnet-groth16 --example squares -- 22 /tmp/squares`
//!
//! This writes `squares.r1cs`, `squares.zkey` and `squares.wtns` on BN254, for a domain of 2^22
//! elements. The circuit squares a private number again and again, and the result is public.

use std::error::Error;
use std::fs::File;
use std::io::BufWriter;

use ark_bn254::Fr;
use ark_ff::{BigInteger, Field, PrimeField};
use rand_core::OsRng;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_groth16::circom::generate;
use zkpnet_groth16::{KeygenProgress, Stop};

fn bytes(value: Fr) -> [u8; 32] {
    let bytes = value.into_bigint().to_bytes_le();
    std::array::from_fn(|place| bytes[place])
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [log, stem] = &arguments[..] else {
        return Err("expected the logarithm of the size, and a path without its extension".into());
    };
    let log = log.parse::<u32>().ok().filter(|log| (2..=26).contains(log));
    let wires = 1u32 << log.ok_or("the logarithm must be between 2 and 26")?;
    let mut matrices = [(); 3].map(|()| Matrix::default());
    let mut values = vec![bytes(Fr::ONE); wires as usize];
    let mut value = Fr::from(3);
    // Groth16 appends two rows. The last square is wire 1, the output.
    for wire in 2..wires {
        let square = if wire + 1 == wires { 1 } else { wire + 1 };
        for (matrix, wire) in matrices.iter_mut().zip([wire, wire, square]) {
            matrix.push([Term { wire, coefficient: 0 }]);
        }
        values[wire as usize] = bytes(value);
        value.square_in_place();
    }
    values[1] = bytes(value);
    let (curve, coefficients) = (Curve::Bn254, vec![bytes(Fr::ONE)]);
    let (public_outputs, public_inputs, private_inputs) = (1, 0, 1);
    let r1cs = R1cs {
        curve,
        wires,
        public_outputs,
        public_inputs,
        private_inputs,
        matrices,
        coefficients,
    };
    let create = |extension| File::create(format!("{stem}.{extension}")).map(BufWriter::new);
    r1cs.write(create("r1cs")?)?;
    Witness::new(curve, values)?.write(create("wtns")?)?;
    Ok(generate(&r1cs, create("zkey")?, &mut OsRng, &KeygenProgress::default(), &Stop::new())?)
}
