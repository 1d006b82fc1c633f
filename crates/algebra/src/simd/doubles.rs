//! Constants with which floating-point multiply-adds split a product of two limbs of 51 bits.

/// Its last bit weighs 2^51, and still does when a product is added.
pub(crate) const SHIFT_HIGH: f64 = 3.0 * (1u128 << 102) as f64;
/// Its last bit weighs 1, and still does when the lower half of a product is added.
pub(crate) const SHIFT_LOW: f64 = 3.0 * (1u64 << 51) as f64;

/// Subtracts what the exponents of `products` products add to this limb and the next.
pub(crate) const fn less<const SUMS: usize>(
    mut begin: [u64; SUMS],
    limb: usize,
    products: u64,
) -> [u64; SUMS] {
    let (low, high) = (SHIFT_LOW.to_bits(), SHIFT_HIGH.to_bits());
    begin[limb] = begin[limb].wrapping_sub(products.wrapping_mul(low));
    begin[limb + 1] = begin[limb + 1].wrapping_sub(products.wrapping_mul(high));
    begin
}
