// Checks Groth16 proofs on BN254 and BLS12-381, in the format of snarkjs.
//
// This code is written to be short and easy to check. A proof takes a fraction of a second. Nothing
// here is secret, so the running time may depend on the values.
//
// Numbers of Fp2 are pairs [a, b] for a + b·i, with i² = -1. Numbers of Fp12 are lists of six such
// pairs: the coefficients of a polynomial in w, with w⁶ = xi + i. Points are pairs [x, y] of
// numbers of Fp2, and null is the point at infinity.

import { snarkjsKey, snarkjsProof, snarkjsSignals } from "./forms.js";
import { checkedKey } from "./keys.js";
import { msm } from "./msm.js";
import { known } from "./options.js";

/** Reads decimal digits, or hex digits after `0x`. */
function number(text, modulus) {
  const isNumber = typeof text === "string" && /^(0x[0-9a-fA-F]+|[0-9]+)$/.test(text);
  // Converting a long text takes quadratic time.
  const value = isNumber && text.replace(/^(0x)?0*/, "").length < 1000 ? BigInt(text) : -1n;
  if (value < 0n || value >= modulus) throw new TypeError("not a number below the modulus");
  return value;
}

/** The remainder, which is never negative. */
const modulo = (value, p) => ((value % p) + p) % p;

/** The inverse of a number modulo the prime p. */
function inverse(value, p) {
  let [a, b, x, y] = [value, p, 1n, 0n];
  while (b) {
    const quotient = a / b;
    [a, b, x, y] = [b, a - quotient * b, y, x - quotient * y];
  }
  return x;
}

const equal = ([a, b], [c, d]) => a === c && b === d;

/** A curve y² = x³ + b, and its twist over Fp2, where the second group is. */
class Curve {
  /**
   * `p` is the modulus of the coordinates. `r` is the order of both groups, and the modulus of the
   * public signals. `loop` is the trace of the Frobenius map minus 1, without its sign: the length
   * of the Miller loop. `line` has the powers of w that a line has, which depend on the kind of twist.
   * `g1` and `g2` are the standard generators of both groups.
   */
  constructor({ p, r, loop, b, twistedB, xi, line, g1, g2 }) {
    Object.assign(this, { p, r, loop, b, twistedB, xi, line, g1, g2 });
  }

  /** Reads [x, y] or the Jacobian [x, y, z]. Throws unless y² = x³ + b. */
  point(coordinates, b) {
    const point = this.pointOrInfinity(coordinates, b);
    if (!point) throw new TypeError("a point is at infinity");
    return point;
  }

  pointOrInfinity(coordinates, b) {
    if (!Array.isArray(coordinates) || ![2, 3].includes(coordinates.length)) {
      throw new TypeError("a point is not an array of 2 or 3 coordinates");
    }
    const pairs = coordinates.map((it) => (b === this.b ? [it, "0"] : it));
    if (!pairs.every((it) => Array.isArray(it) && it.length === 2)) {
      throw new TypeError("a coordinate in G2 is not a pair");
    }
    const [u, v, z = [1n, 0n]] = pairs.map((pair) => pair.map((it) => number(it, this.p)));
    // The point at infinity becomes (0, 0), which is on no curve.
    const factor = this.inverse(z) ?? [0n, 0n];
    const square = this.times(factor, factor);
    const [x, y] = [this.times(u, square), this.times(v, this.times(factor, square))];
    if (![...x, ...y].some(Boolean)) return null;
    if (!equal(this.minus(this.times(y, y), this.times(x, this.times(x, x))), b)) {
      throw new TypeError("a point is not on its curve");
    }
    return [x, y];
  }

  times([a, b], [c, d]) {
    return [modulo(a * c - b * d, this.p), modulo(a * d + b * c, this.p)];
  }

  minus([a, b], [c, d]) {
    return [modulo(a - c, this.p), modulo(b - d, this.p)];
  }

  inverse([a, b]) {
    const norm = (a ** 2n + b ** 2n) % this.p;
    return norm ? this.times([a, -b], [inverse(norm, this.p), 0n]) : null;
  }

  /** The slope of the line through two points. Null if it is vertical. */
  slope(s, t) {
    const [[x, y], [x2, y2]] = [s, t];
    let [above, below] = [this.minus(y2, y), this.minus(x2, x)];
    if (equal(x, x2) && equal(y, y2)) {
      [above, below] = [this.times([3n, 0n], this.times(x, x)), this.times([2n, 0n], y)];
    }
    const factor = this.inverse(below);
    return factor && this.times(above, factor);
  }

  add(s, t) {
    if (s === null || t === null) return s ?? t;
    const slope = this.slope(s, t);
    return slope && this.third(s, t, slope);
  }

  /** The sum of two points, which the line with this slope goes through. */
  third(s, t, slope) {
    const x = this.minus(this.minus(this.times(slope, slope), s[0]), t[0]);
    return [x, this.minus(this.times(slope, this.minus(s[0], x)), s[1])];
  }

  multiply(point, factor) {
    let total = null;
    for (const bit of factor.toString(2)) {
      total = this.add(total, total);
      if (bit === "1") total = this.add(total, point);
    }
    return total;
  }

  opposite([x, y]) {
    return [x, this.minus([0n, 0n], y)];
  }

  /** Whether a point of y² = x³ + b has the order r. */
  isInGroup(point, b) {
    if (this === bn254) return b === this.b || this.multiply(point, this.r) === null;
    // Points with the same y differ by a cube root of 1. So this shows that k² + k + 1 times the
    // point is at infinity, for k = -loop². That factor is r.
    const other = this.multiply(this.opposite(point), this.loop ** 2n);
    return other !== null && equal(other[1], point[1]) && !equal(other[0], point[0]);
  }

  /** The product of two numbers of Fp12. */
  product(f, g) {
    const real = Array(12).fill(0n);
    const imaginary = Array(12).fill(0n);
    f.forEach(([a, b], i) => {
      if (!a && !b) return;
      g.forEach(([c, d], j) => {
        real[i + j] += a * c - b * d;
        imaginary[i + j] += a * d + b * c;
      });
    });
    // w⁶⁺ᵏ is (xi + i)·wᵏ.
    return f.map((_, k) => [
      modulo(real[k] + this.xi * real[k + 6] - imaginary[k + 6], this.p),
      modulo(imaginary[k] + this.xi * imaginary[k + 6] + real[k + 6], this.p),
    ]);
  }

  /** Whether the product of the ate pairings of these pairs is 1. */
  isOne(pairs) {
    const zero = [0n, 0n];
    const one = [[1n, 0n], zero, zero, zero, zero, zero];
    const sums = pairs.map(([, q]) => q);
    let f = one;
    for (const bit of this.loop.toString(2).slice(1)) {
      f = this.product(f, f);
      for (const isDoubling of bit === "1" ? [true, false] : [true]) {
        for (const [n, [[[x], [y]], q]] of pairs.entries()) {
          const s = sums[n];
          const t = isDoubling ? s : q;
          const slope = this.slope(s, t);
          if (slope === null) return false; // Only points outside of the group lead here.
          // The line through s and t on the curve over Fp12, at the point (x, y).
          const line = Array(6).fill(zero);
          line[this.line[0]] = [y, 0n];
          line[this.line[1]] = [-slope[0] * x, -slope[1] * x];
          line[this.line[2]] = this.minus(this.times(slope, s[0]), s[1]);
          f = this.product(line, f);
          sums[n] = this.third(s, t, slope);
        }
      }
    }
    // The pairing is f to the power of (p¹² - 1) / r. With g as f to the power of (p⁶ + 1) / r, it
    // is 1 if g to the power of p⁶ is g. That power only changes the signs of w, w³ and w⁵.
    let g = one;
    for (const bit of ((this.p ** 6n + 1n) / this.r).toString(2)) {
      g = this.product(g, g);
      if (bit === "1") g = this.product(g, f);
    }
    return [1, 3, 5].every((k) => equal(g[k], zero));
  }
}

// The parameters from which both curves follow.
const bn = 4965661367192848881n;
const bls = -0xd201000000010000n;
const bn254 = new Curve({
  p: 36n * bn ** 4n + 36n * bn ** 3n + 24n * bn ** 2n + 6n * bn + 1n,
  r: 36n * bn ** 4n + 36n * bn ** 3n + 18n * bn ** 2n + 6n * bn + 1n,
  loop: 6n * bn ** 2n,
  b: [3n, 0n],
  twistedB: [
    19485874751759354771024239261021720505790618469301721065564631296452457478373n,
    266929791119991161246907387137283842545076965332900288569378510910307636690n,
  ],
  xi: 9n,
  line: [0, 1, 3],
  g1: [[1n, 0n], [2n, 0n]],
  g2: [
    [
      0x1800deef121f1e76426a00665e5c4479674322d4f75edadd46debd5cd992f6edn,
      0x198e9393920d483a7260bfb731fb5d25f1aa493335a9e71297e485b7aef312c2n,
    ],
    [
      0x12c85ea5db8c6deb4aab71808dcb408fe3d1e7690c43d37b4ce6cc0166fa7daan,
      0x90689d0585ff075ec9e99ad690c3395bc4b313370b38ef355acdadcd122975bn,
    ],
  ],
});
const bls12381 = new Curve({
  p: ((bls - 1n) ** 2n * (bls ** 4n - bls ** 2n + 1n)) / 3n + bls,
  r: bls ** 4n - bls ** 2n + 1n,
  loop: -bls,
  b: [4n, 0n],
  twistedB: [4n, 4n],
  xi: 1n,
  line: [3, 2, 0],
  g1: [
    [0x17f1d3a73197d7942695638c4fa9ac0fc3688c4f9774b905a14e3a3f171bac586c55e83ff97a1aeffb3af00adb22c6bbn, 0n],
    [0x8b3f481e3aaa0f1a09e30ed741d8ae4fcf5e095d5d00af600db18cb2c04b3edd03cc744a2888ae40caa232946c5e7e1n, 0n],
  ],
  g2: [
    [
      0x24aa2b2f08f0a91260805272dc51051c6e47ad4fa403b02b4510b647ae3d1770bac0326a805bbefd48056c8c121bdb8n,
      0x13e02b6052719f607dacd3a088274f65596bd0d09920b61ab5da61bbdc7f5049334cf11213945d57e5ac7d055d042b7en,
    ],
    [
      0xce5d527727d6e118cc9cdc6da2e351aadfd9baa8cbdd3a76d429a695160d12c923ac9cc3baca289e193548608b82801n,
      0x606c4a02ea734cc32acd2b02bc28b99cb3e287e85a763af267492ab572e99ab3f370d275cec1da1aaa9075ff05f79ben,
    ],
  ],
});
const curves = new Map([["bn128", bn254], ["bls12381", bls12381]]);

export function verifyProof(givenKey, givenSignals, givenProof, options) {
  known(options, "allowTestKey");
  const verifyingKey = snarkjsKey(givenKey);
  const [publicSignals, proof] = [snarkjsSignals(givenSignals), snarkjsProof(givenProof)];
  const curve = curves.get(verifyingKey.curve);
  if (!curve) {
    throw new TypeError("the verifying key is not for Groth16 on BN254 or BLS12-381");
  }
  const allowTestKey = options?.allowTestKey === true;
  const { alpha, beta, gamma, delta, bases } = checkedKey(curve, verifyingKey, allowTestKey);
  if ((curves.get(proof.curve) ?? curve) !== curve) return false;
  let a, b, c, factors;
  try {
    [a, c] = [proof.pi_a, proof.pi_c].map((it) => curve.point(it, curve.b));
    b = curve.point(proof.pi_b, curve.twistedB);
    factors = publicSignals.map((signal) => number(signal, curve.r));
  } catch (error) {
    if (error instanceof TypeError) return false;
    throw error;
  }
  const isInGroups = [a, c].every((it) => curve.isInGroup(it, curve.b)) && curve.isInGroup(b, curve.twistedB);
  if (!isInGroups || factors.length + 1 !== bases.length) return false;

  const sum = msm(curve, bases, [1n, ...factors]);
  // The proof is valid if e(a, b) = e(alpha, beta) · e(sum, gamma) · e(c, delta).
  const pairs = [[curve.opposite(a), b], [alpha, beta], [c, delta]];
  return curve.isOne(sum ? [...pairs, [sum, gamma]] : pairs);
}
