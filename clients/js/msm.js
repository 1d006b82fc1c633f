// The multi-scalar multiplication (MSM) of a verifying key's points by the public signals.

/** @typedef {import("./keys.js").Point} Point */

/**
 * Adds two points of G1 in homogeneous coordinates, which need no inversion. These formulas of
 * Renes, Costello and Batina are complete: they also hold for equal points and for infinity.
 *
 * @param {{ p: bigint, b: bigint[] }} curve
 * @param {bigint[]} first
 * @param {bigint[]} second
 * @returns {bigint[]} Coordinates that may be negative.
 */
function add({ p, b }, [x, y, z], [u, v, w]) {
  const xx = (3n * x * u) % p;
  const yy = (y * v) % p;
  const zz = (3n * b[0] * z * w) % p;
  const xy = (x * v + y * u) % p;
  const yz = (y * w + z * v) % p;
  const xz = (3n * b[0] * (x * w + z * u)) % p;
  return [(xy * (yy - zz) - yz * xz) % p, ((yy + zz) * (yy - zz) + xx * xz) % p, (yz * (yy + zz) + xx * xy) % p];
}

/**
 * The sum of each point of G1 times its factor, by Pippenger's method. Null is the point at infinity.
 *
 * @param {import("./keys.js").Curve & { p: bigint }} curve
 * @param {(Point | null)[]} points
 * @param {bigint[]} factors
 * @returns {Point | null}
 */
export function msm(curve, points, factors) {
  const width = Math.max(Math.floor(Math.log2(points.length)) - 2, 1);
  const bits = factors.reduce((all, factor) => all | factor, 0n).toString(2).length;
  const infinity = [0n, 1n, 0n];
  let total = infinity;
  for (let shift = bits - (bits % width); shift >= 0; shift -= width) {
    for (let bit = 0; bit < width; bit++) total = add(curve, total, total);
    const buckets = Array(2 ** width).fill(infinity);
    points.forEach((point, place) => {
      const digit = Number(BigInt.asUintN(width, factors[place] >> BigInt(shift)));
      if (point && digit) buckets[digit] = add(curve, buckets[digit], [point[0][0], point[1][0], 1n]);
    });
    let above = infinity;
    for (const bucket of buckets.slice(1).reverse()) {
      above = add(curve, above, bucket);
      total = add(curve, total, above);
    }
  }
  const [x, y, z] = total;
  const jacobian = [x * z, y * z * z, z].map((value) => String(((value % curve.p) + curve.p) % curve.p));
  return curve.pointOrInfinity(jacobian, curve.b);
}
