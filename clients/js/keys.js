// Refuses the verifying keys that zkpnet's other verifiers refuse.

/**
 * @typedef {bigint[][]} Point
 *
 * @typedef {object} Curve What this file uses of the class in groth16.js.
 * @property {bigint[]} b
 * @property {bigint[]} twistedB
 * @property {Point} g1
 * @property {Point} g2
 * @property {(coordinates: unknown, b: bigint[]) => Point} point
 * @property {(coordinates: unknown, b: bigint[]) => Point | null} pointOrInfinity
 * @property {(point: Point, b: bigint[]) => boolean} isInGroup
 * @property {(point: Point) => Point} opposite
 * @property {(s: Point | null, t: Point | null) => Point | null} add
 * @property {(point: Point, factor: number) => Point | null} multiply
 * @property {(pairs: Point[][]) => boolean} isOne
 *
 * @typedef {Record<"alpha" | "beta" | "gamma" | "delta", Point> & Record<"bases" | "inG1", (Point | null)[]>} Key
 * `inG1` has beta and delta in G1, which only the service's own encoding has.
 */

/** The largest numerator and denominator of a fraction that counts as small. */
const FRACTION_MAX = 64;
/** The largest integer that counts as small. */
const INTEGER_MAX = 1 << 14;
const REMEMBERED_MAX = 64;

/**
 * The keys that passed, with the latest last. Their checks take longer than that of a proof.
 *
 * @type {Set<string>}
 */
const remembered = new Set();

/**
 * Reads the result of `snarkjsKey`. Throws TypeError if its proofs would mean nothing.
 *
 * @param {Curve} curve
 * @param {Record<string, unknown> & Record<"IC" | "inG1", string[][]>} given
 * @param {boolean} allowTestKey
 * @returns {Key}
 */
export function checkedKey(curve, given, allowTestKey) {
  try {
    const secondGroup = [given.vk_beta_2, given.vk_gamma_2, given.vk_delta_2];
    const [beta, gamma, delta] = secondGroup.map((it) => curve.point(it, curve.twistedB));
    const [bases, inG1] = [given.IC, given.inG1].map((list) => list.map((it) => curve.pointOrInfinity(it, curve.b)));
    if (given.IC.slice(1).some((it) => BigInt(it[2] ?? 1) > 1n)) {
      throw new TypeError("the point of a signal is not in affine form");
    }
    const key = { alpha: curve.point(given.vk_alpha_1, curve.b), beta, gamma, delta, bases, inG1 };
    const name = JSON.stringify([given, allowTestKey]);
    if (!remembered.delete(name)) check(curve, key, allowTestKey);
    const [oldest] = remembered.add(name);
    if (remembered.size > REMEMBERED_MAX) remembered.delete(oldest);
    return key;
  } catch (error) {
    throw error instanceof TypeError ? new TypeError(`the verifying key is refused: ${error.message}`) : error;
  }
}

/**
 * @param {Curve} curve
 * @param {Key} key
 * @param {boolean} allowTestKey
 * @returns {void}
 */
function check(curve, key, allowTestKey) {
  const { alpha, beta, gamma, delta, bases, inG1 } = key;
  // A signal whose point is at infinity could have any value. If two points are equal or opposite,
  // their signals could be changed together. A test key whose alpha is 1 has such points.
  if (String(alpha) !== String(curve.g1) && new Set(bases.filter(Boolean).map(xOf)).size !== bases.length) {
    throw new TypeError("points of `IC` are equal, opposite or at infinity");
  }
  const isInGroups =
    [alpha, ...bases, ...inG1].every((it) => !it || curve.isInGroup(it, curve.b)) &&
    [beta, gamma, delta].every((it) => curve.isInGroup(it, curve.twistedB));
  if (!isInGroups) throw new TypeError("a point is not in its group");
  if (!allowTestKey && isForgeable(curve, key)) {
    throw new TypeError("anyone can forge proofs for it; in tests, pass { allowTestKey: true }");
  }
}

/**
 * A known ratio of two secrets merges two pairings. Anyone can then solve the equation.
 *
 * @param {Curve} curve
 * @param {Key} key
 * @returns {boolean}
 */
function isForgeable(curve, { alpha, beta, gamma, delta, inG1 }) {
  const known = xOf(gamma) === xOf(curve.g2) ? [gamma] : [gamma, curve.g2];
  const ratios = [delta, beta].flatMap((it) => known.map((base) => [base, it]));
  ratios.push([beta, delta], [curve.g1, alpha]);
  if (ratios.some(([base, point]) => isSmallMultiple(curve, base, point))) return true;
  return inG1.some((point, place) =>
    point
      ? isSmallMultiple(curve, alpha, point)
      : curve.isOne([[curve.opposite(alpha), curve.g2], [curve.g1, [beta, delta][place]]]),
  );
}

/**
 * Whether `point` is `base` times a small integer or a small fraction, with either sign.
 *
 * @param {Curve} curve
 * @param {Point} base
 * @param {Point} point
 * @returns {boolean}
 */
function isSmallMultiple(curve, base, point) {
  /** @type {(first: Point | null, step: Point | null, count: number) => string[]} */
  const walk = (first, step, count) => {
    const points = [first];
    while (points.length < count) points.push(curve.add(points[points.length - 1], step));
    return points.map(xOf);
  };
  const small = new Set(walk(null, base, FRACTION_MAX + 1));
  if (walk(point, point, FRACTION_MAX).some((x) => small.has(x))) return true;
  // Baby-step giant-step: one of these strides ends among the small multiples.
  const first = curve.add(point, curve.multiply(curve.opposite(base), INTEGER_MAX));
  return walk(first, curve.multiply(base, 2 * FRACTION_MAX), INTEGER_MAX / FRACTION_MAX + 1).some((x) => small.has(x));
}

/**
 * Opposite points have the same x.
 *
 * @param {Point | null} point
 * @returns {string}
 */
function xOf(point) {
  return String(point?.[0]);
}
