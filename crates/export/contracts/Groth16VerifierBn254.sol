// SPDX-License-Identifier: MIT OR Apache-2.0
pragma solidity ^0.8.20;

/// Checks Groth16 proofs on BN254, for any circuit. `zkpnet` encodes the key and the proofs.
contract Groth16VerifierBn254 {
    // The order of the group. Larger numbers would be further names of the same signals.
    uint256 private constant ORDER =
        0x30644e72e131a029b85045b68181585d2833e84879b9709143e1f593f0000001;

    // The key: begin.
    // The key is the code of this contract, behind a STOP. Code is cheaper to read than storage.
    address private immutable keyHolder;

    constructor(bytes memory key) {
        require(key.length >= 768 && (key.length - 768) % 96 == 0, "wrong length");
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

    /// True if the proof is valid for these public signals. `proof` is A, B and C: 256 bytes.
    ///
    /// The key is the input of the precompiles, with zeros for what comes with the call:
    /// IC[0], then IC[i] and signal i for each signal, -gamma, -alpha, beta, A, B, C, -delta.
    /// Each precompile works in place, and its output stands where the next one needs it.
    function verifyProof(bytes calldata proof, uint256[] calldata signals)
        external
        view
        returns (bool valid)
    {
        // A failing precompile takes all gas. So what can be refused without one is refused here.
        if (proof.length != 256) return false;
        for (uint256 i = 0; i < signals.length; i++) {
            if (signals[i] >= ORDER) return false;
        }
        // The copy: begin.
        address holder = keyHolder;
        uint256 size;
        assembly ("memory-safe") {
            size := sub(extcodesize(holder), 1)
        }
        if (size != 768 + 96 * signals.length) return false;
        assembly ("memory-safe") {
            let key := mload(0x40)
            extcodecopy(holder, key, 1, size)
            // The copy: end.
            let ok := 1
            // Adds IC[i] * signal to the sum, which always ends where IC[i] begins.
            let point := add(key, 64)
            for { let i := 0 } lt(i, signals.length) { i := add(i, 1) } {
                mstore(add(point, 64), calldataload(add(signals.offset, mul(i, 32))))
                ok := and(ok, staticcall(gas(), 7, point, 96, point, 64))
                ok := and(ok, eq(returndatasize(), 64))
                ok := and(ok, staticcall(gas(), 6, sub(point, 64), 128, add(point, 32), 64))
                ok := and(ok, eq(returndatasize(), 64))
                point := add(point, 96)
            }
            // e(sum, -gamma) * e(-alpha, beta) * e(A, B) * e(C, -delta) = 1
            let pairs := sub(point, 64)
            calldatacopy(add(pairs, 384), proof.offset, 256)
            // The precompile would take A, B or C at infinity. No other point has y = 0.
            ok := and(ok, gt(mload(add(pairs, 416)), 0))
            ok := and(ok, gt(or(mload(add(pairs, 512)), mload(add(pairs, 544))), 0))
            ok := and(ok, gt(mload(add(pairs, 608)), 0))
            ok := and(ok, staticcall(gas(), 8, pairs, 768, 0, 32))
            ok := and(ok, eq(returndatasize(), 32))
            valid := and(ok, eq(mload(0), 1))
        }
    }
}
