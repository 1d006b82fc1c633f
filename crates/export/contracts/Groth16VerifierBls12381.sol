// SPDX-License-Identifier: MIT OR Apache-2.0
pragma solidity ^0.8.20;

/// Checks Groth16 proofs on BLS12-381, for any circuit. `zkpnet` encodes the key and the proofs.
/// The chain needs the precompiles of EIP-2537. Ethereum has them since the Prague upgrade.
contract Groth16VerifierBls12381 {
    // The order of the group. Larger numbers would be further names of the same signals.
    uint256 private constant ORDER =
        0x73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001;

    // The key: begin.
    // The key is the code of this contract, behind a STOP. Code is cheaper to read than storage.
    address private immutable keyHolder;

    constructor(bytes memory key) {
        require(key.length >= 1536 && (key.length - 1536) % 160 == 0, "wrong length");
        // The first 11 bytes copy all that follows to memory, and return it as the code.
        bytes memory code = abi.encodePacked(hex"600b5981380380925939f300", key);
        address holder;
        assembly ("memory-safe") {
            holder := create(0, add(code, 32), mload(code))
        }
        require(holder != address(0), "the key was not stored");
        keyHolder = holder;
    }
    // The key: end.

    /// True if the proof is valid for these public signals. `proof` is A, B and C: 512 bytes.
    ///
    /// The key is the input of the precompiles, with zeros for what comes with the call:
    /// IC[i] and signal i for each signal, then IC[0], -gamma, -alpha, beta, A, B, C, -delta.
    /// Each precompile works in place, and its output stands where the next one needs it.
    function verifyProof(bytes calldata proof, uint256[] calldata signals)
        external
        view
        returns (bool valid)
    {
        // A failing precompile takes all gas. So what can be refused without one is refused here.
        if (proof.length != 512) return false;
        for (uint256 i = 0; i < signals.length; i++) {
            if (signals[i] >= ORDER) return false;
        }
        // The copy: begin.
        address holder = keyHolder;
        uint256 size;
        assembly ("memory-safe") {
            size := sub(extcodesize(holder), 1)
        }
        if (size != 1536 + 160 * signals.length) return false;
        assembly ("memory-safe") {
            let key := mload(0x40)
            extcodecopy(holder, key, 1, size)
            // The copy: end.
            let ok := 1
            let pairs := key
            for { let i := 0 } lt(i, signals.length) { i := add(i, 1) } {
                mstore(add(pairs, 128), calldataload(add(signals.offset, mul(i, 32))))
                pairs := add(pairs, 160)
            }
            // Adds the sum of IC[i] * signal to IC[0].
            if signals.length {
                let sum := sub(pairs, 128)
                ok := and(ok, staticcall(gas(), 0x0c, key, mul(signals.length, 160), sum, 128))
                ok := and(ok, eq(returndatasize(), 128))
                ok := and(ok, staticcall(gas(), 0x0b, sum, 256, pairs, 128))
                ok := and(ok, eq(returndatasize(), 128))
            }
            // e(sum, -gamma) * e(-alpha, beta) * e(A, B) * e(C, -delta) = 1
            calldatacopy(add(pairs, 768), proof.offset, 512)
            // The precompile would take A, B or C at infinity. No other point has y = 0.
            ok := and(ok, gt(or(mload(add(pairs, 832)), mload(add(pairs, 864))), 0))
            let half := or(mload(add(pairs, 1024)), mload(add(pairs, 1056)))
            ok := and(ok, gt(or(half, or(mload(add(pairs, 1088)), mload(add(pairs, 1120)))), 0))
            ok := and(ok, gt(or(mload(add(pairs, 1216)), mload(add(pairs, 1248))), 0))
            ok := and(ok, staticcall(gas(), 0x0f, pairs, 1536, 0, 32))
            ok := and(ok, eq(returndatasize(), 32))
            valid := and(ok, eq(mload(0), 1))
        }
    }
}
