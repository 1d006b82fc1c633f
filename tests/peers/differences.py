"""Every deliberate difference from snarkjs and rapidsnark.

Each reason has the cases that show it, and what run.py observes there. A case that differs on one
curve only has that curve in brackets. Any other difference fails, and so does one that no longer occurs.
"""

REFUSED = "we exit with 1"
ACCEPTED = "we exit with 0"
USAGE = "we exit with 99"
OTHER_TEXT = "we print something else"

DIFFERENCES: dict[str, dict[str, str]] = {
    # We refuse what is unsafe.
    "A key or .ptau whose secrets anyone can compute needs --allow-test-key, because its proofs can be forged.": {
        "powersoftau verify: beacon alone": REFUSED,
        "groth16 setup: beacon alone": REFUSED,
        "zkey verify: no contribution": REFUSED,
        "zkey verify: beacon alone": REFUSED,
        "zkey export verificationkey: beacon alone": REFUSED,
        "zkey export solidityverifier: beacon alone": REFUSED,
        "groth16 prove: no contribution": REFUSED,
        "prover: no contribution": REFUSED,
    },
    "A key from bellman's format needs it too, because that format drops a point that would show an attack.": {
        "zkey verify: bellman": REFUSED,
    },
    "A secret is used only on a key that follows from its circuit, because a planted point would let its sender forge proofs.": {
        "zkey contribute: no circuit": REFUSED,
        "zkey contribute: swapped": REFUSED,
        "zkey bellman contribute: not checked": REFUSED,
    },
    "We check a ceremony's file before we pass its content on, so that a fault shows at the step that caused it.": {
        "powersoftau import response: wrong proof": REFUSED,
        "powersoftau export json: swapped": REFUSED,
        "zkey bellman contribute: cut": REFUSED,
        "zkey import bellman: wrong proof": REFUSED,
    },
    "We verify each proof before we write it. The peers write an invalid one.": {
        "groth16 prove: wrong witness": REFUSED,
        "groth16 prove: off the curve": REFUSED,
        "prover: wrong witness": REFUSED,
        "prover: off the curve": REFUSED,
    },
    "An output replaces only a file of its own kind, so that a misplaced name destroys no key.": {
        "groth16 prove: over a key": REFUSED,
        "prover: over a key": REFUSED,
    },
    "We never guess an input's value. snarkjs rounds a bare number to 53 bits, and reads an empty text as 0.": {
        "wtns calculate: rounded number": "out.wtns differs",
        "wtns calculate: number above the modulus": REFUSED,
        "wtns calculate: empty text": REFUSED,
    },
    "A public signal has one spelling, because an application that compares texts could spend a nullifier twice.": {
        "groth16 verify: signal with a leading zero": REFUSED,
        "groth16 verify: signal in hex": REFUSED,
        "verifier: signal with a leading zero": REFUSED,
    },
    "A proof or key whose `curve` or `nPublic` contradicts the rest is an error, because it is not the file that was meant.": {
        "groth16 verify: proof of another curve": REFUSED,
        "groth16 verify: key with a wrong nPublic": REFUSED,
        "verifier: proof of another curve": REFUSED,
        "verifier: key with a wrong nPublic": REFUSED,
        "verifier: key of another curve": OTHER_TEXT,
    },
    "An unknown option is an error, because snarkjs would silently ignore a misspelt --expect or --entropy.": {
        "snarkjs: unknown option": USAGE,
    },
    "A wrong value of an argument is wrong usage, like a wrong number of arguments.": {
        **{f"powersoftau new: {fault}": USAGE for fault in ("power 0", "power 29", "curve")},
        "powersoftau beacon: no hex": USAGE,
    },
    # We do not copy the peers' bugs.
    "A command that fails writes nothing. snarkjs leaves an incomplete file.": {
        **{
            f"wtns calculate: {fault}": "only they write out.wtns"
            for fault in ("fraction", "word", "absent", "too few", "too many", "unknown", "assertion")
        },
        **{f"groth16 setup: {fault}": "only they write out.zkey" for fault in ("not prepared", "too small", "other curve")},
        "powersoftau import response: other file": "only they write out.ptau",
    },
    "A beacon is either added or an error. snarkjs exits with 0 and writes nothing, also for a hash with 0x.": {
        "powersoftau beacon: 0x": "only we write out.ptau",
        "powersoftau beacon: few rounds": USAGE,
        "zkey beacon: few rounds": USAGE,
    },
    "`zkey verify r1cs` and `zkey verify init` work as snarkjs' help says. snarkjs takes the third word for a file.": {
        "zkey verify r1cs": ACCEPTED,
        "zkey verify init": ACCEPTED,
    },
    "`powersoftau convert` leaves a complete file as it is. snarkjs appends the largest power a second time.": {
        "powersoftau convert: complete": "out.ptau differs",
    },
    "rapidsnark's proofs name no curve, so snarkjs makes calldata for BN254 of them. We write the curve, and tell it from the points.": {
        "prover [bls12381]": "out.json differs",
        "prover: kept [bls12381]": "rapid_proof.json differs",
        "prover: silent [bls12381]": "out.json differs",
        "prover: bellman [bls12381]": "out.json differs",
        "zkey export soliditycalldata: rapidsnark's [bls12381]": OTHER_TEXT,
    },
    # We accept more, but no other statement.
    "One reader serves all our verifiers, so `verifier` takes these valid proofs, as snarkjs does.": {
        "verifier: silent": ACCEPTED,
        "verifier: coordinate in hex": ACCEPTED,
        "verifier: proof without a protocol": ACCEPTED,
        "verifier: proof of another protocol": ACCEPTED,
        "verifier: key without nPublic": ACCEPTED,
        "verifier: z as a number": ACCEPTED,
        "verifier: key with a Jacobian point": ACCEPTED,
    },
    "JSON can begin with a byte order mark, as PowerShell writes it, and end in NUL bytes, as older rapidsnarks wrote it.": {
        "wtns calculate: byte order mark": ACCEPTED,
        "groth16 verify: proof with a byte order mark": ACCEPTED,
        "groth16 verify: proof with NUL bytes": ACCEPTED,
    },
    "`wtns debug` does not read the .sym, because circom 2's generators give no trace that needs it.": {
        "wtns debug: no symbols": ACCEPTED,
    },
    # zkpnet is another program.
    "The contract is our own code, because snarkjs' is under the GPL. It has snarkjs' `verifyProof`.": {
        "zkey export solidityverifier": "verifier.sol differs",
        "zkey export solidityverifier: silent [bls12381]": "out.sol differs",
    },
    "Without public signals on BN254, the contract takes a `uint256[]`. snarkjs writes `uint[0]`, which Solidity does not allow.": {
        "zkey export solidityverifier: silent [bn128]": "out.sol differs; verifyProof has other arguments",
    },
    "PLONK, FFLONK and `file info` are left to snarkjs, because zkpnet is for Groth16.": {
        "plonk setup": USAGE,
        "file info": USAGE,
        "r1cs info: additions": OTHER_TEXT,
    },
    "Without arguments, `zkpnet` and `zkpnet proof` show the service's help. `--help` is no error.": {
        "snarkjs: no command": "we exit with 2",
        "snarkjs: proof alone": "we exit with 2",
        "snarkjs: help": ACCEPTED,
    },
}
