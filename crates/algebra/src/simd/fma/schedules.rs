//! The order of the steps of each [product](super::product).
//!
//! Each quotient takes some 40 cycles to find. So the steps for the two cancelled sums come early,
//! and those for higher sums fill the waits. AVX2 has registers for six sums of each narrow half,
//! or for twelve sums of one wide half.

// Needed for assembly that reads and writes only memory which references keep valid.
#![allow(unsafe_code)]

use super::arch::Quad;
use super::constants::{Constants, folded};
use super::product::{Fixed, Formula, Product, Square};
use super::sums::{Sums, normalised};
use super::vector::Vector;
use super::{Half, Lanes, NARROW, limb_bits};

formula! {
    Product, 2, 5, begin_product, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2], [a = (0, 0), b0 = (1, 0), b1 = (1, 1)];
    (lowest) (ab 0 [] [1 2 3 4]) (ab 1 [1 2 3 4] [5]) (take 1) (ab 2 [2 3 4 5] [6]) (take 2)
    (ab 3 [3 4]) (fold 0 [3 4]) (fold 1 [3 4]) (fold 2 [3 4]) (ab 3 [5 6] [7])
    (quotient 3) (fold 0 [5 6 7]) (fold 1 [5 6 7])
    (cancel 3 [4]) (ab 4 [4]) (fold 2 [5 6 7])
    (quotient 4) (multiple 3 [5 6 7]) (ab 4 [5 6 7] [8])
    (cancel 4 [5 6 7 8])
}

formula! {
    Product, 4, 5, begin_two_products, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2],
    [a = (0, 0), b0 = (1, 0), b1 = (1, 1), c = (2, 0), d0 = (3, 0), d1 = (3, 1)];
    (begin 0) (ab 0 [] [0 1 2 3 4]) (cd 0 [0 1 2 3 4]) (take 0)
    (ab 1 [1 2 3 4] [5]) (cd 1 [1 2 3 4 5]) (take 1)
    (ab 2 [2 3 4 5] [6]) (cd 2 [2 3 4 5 6]) (take 2)
    (ab 3 [3 4 5 6] [7]) (fold 0 [3 4]) (fold 1 [3 4]) (fold 2 [3 4]) (cd 3 [3 4 5 6 7])
    (quotient 3) (fold 0 [5 6 7]) (fold 1 [5 6 7])
    (cancel 3 [4]) (ab 4 [4]) (cd 4 [4 5 6 7] [8])
    (quotient 4) (fold 2 [5 6 7]) (multiple 3 [5 6 7]) (ab 4 [5 6 7 8])
    (cancel 4 [5 6 7 8])
}

formula! {
    Square, 1, 5, begin_square, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2], [a = (0, 0), b0 = (0, 0), b1 = (0, 1)];
    (lowest) (twice 0 [] [1 2 3 4]) (ab 1 [2]) (take 1) (twice 1 [3 4] [5]) (take 2) (ab 2 [4])
    (fold 0 [3 4]) (fold 1 [3 4]) (fold 2 [3 4]) (twice 2 [5] [6]) (ab 3 [6])
    (quotient 3) (fold 0 [5 6] [7]) (fold 1 [5 6 7])
    (cancel 3 [4]) (twice 3 [7]) (ab 4 [] [8])
    (quotient 4) (fold 2 [5 6 7]) (multiple 3 [5 6 7])
    (cancel 4 [5 6 7 8])
}

formula! {
    &Fixed, 1, 5, begin_fixed, |rows, constants| rows,
    [row0 = 0, row1 = 1, row2 = 2, row3 = 3, row4 = 4], [a = (0, 0)];
    (begin 3) (fixed 0 [] [3 4]) (fixed 1 [3 4]) (fixed 2 [3 4]) (fixed 3 [3 4])
    (fixed 4 [3 4] [5 6 7])
    (quotient 3) (fixed 0 [5 6 7]) (fixed 1 [5 6 7])
    (cancel 3 [4]) (fixed 2 [5 6 7])
    (quotient 4) (fixed 3 [5 6 7]) (multiple 3 [5 6 7])
    (cancel 4 [5 6 7] [8])
}

formula! {
    Product, 2, 8, begin_product, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2, row3 = 3, row4 = 4, row5 = 5], [a = (0, 0), b0 = (1, 0)];
    (lowest) (ab 0 [] [1 2 3 4 5 6 7]) (ab 1 [1 2 3 4 5 6 7] [8]) (take 1)
    (ab 2 [2 3 4 5 6 7 8] [9]) (take 2) (ab 3 [3 4 5 6 7 8 9] [10]) (take 3)
    (ab 4 [4 5 6 7 8 9 10] [11]) (take 4) (ab 5 [5 6 7 8 9 10 11] [12]) (take 5) (ab 6 [6 7])
    (fold 0 [6 7]) (fold 1 [6 7]) (fold 2 [6 7]) (fold 3 [6 7]) (fold 4 [6 7]) (fold 5 [6 7])
    (ab 6 [8 9 10 11 12] [13])
    (quotient 6) (ab 7 [7 8 9 10 11 12 13] [14]) (fold 0 [8 9 10 11 12 13])
    (fold 1 [8 9 10 11 12 13])
    (cancel 6 [7 8 9 10 11 12 13]) (fold 2 [8 9 10 11 12 13])
    (quotient 7) (fold 3 [8 9 10 11 12 13]) (fold 4 [8 9 10 11 12 13])
    (cancel 7 [8 9 10 11 12 13 14]) (fold 5 [8 9 10 11 12 13])
}

formula! {
    Product, 4, 8, begin_two_products, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2, row3 = 3, row4 = 4, row5 = 5],
    [a = (0, 0), b0 = (1, 0), c = (2, 0), d0 = (3, 0)];
    (begin 0) (ab 0 [] [0 1 2 3 4 5 6 7]) (cd 0 [0 1 2 3 4 5 6 7]) (take 0)
    (ab 1 [1 2 3 4 5 6 7] [8]) (cd 1 [1 2 3 4 5 6 7 8]) (take 1)
    (ab 2 [2 3 4 5 6 7 8] [9]) (cd 2 [2 3 4 5 6 7 8 9]) (take 2)
    (ab 3 [3 4 5 6 7 8 9] [10]) (cd 3 [3 4 5 6 7 8 9 10]) (take 3)
    (ab 4 [4 5 6 7 8 9 10] [11]) (cd 4 [4 5 6 7 8 9 10 11]) (take 4)
    (ab 5 [5 6 7 8 9 10 11] [12]) (cd 5 [5 6 7 8 9 10 11 12]) (take 5)
    (ab 6 [6 7 8 9 10 11 12] [13])
    (fold 0 [6 7]) (fold 1 [6 7]) (fold 2 [6 7]) (fold 3 [6 7]) (fold 4 [6 7]) (fold 5 [6 7])
    (cd 6 [6 7 8 9 10 11 12 13])
    (quotient 6) (ab 7 [7 8 9 10 11 12 13] [14]) (cd 7 [7 8 9 10 11 12 13 14])
    (fold 0 [8 9 10 11 12 13])
    (cancel 6 [7 8 9 10 11 12 13]) (fold 1 [8 9 10 11 12 13])
    (quotient 7) (fold 2 [8 9 10 11 12 13]) (fold 3 [8 9 10 11 12 13])
    (fold 4 [8 9 10 11 12 13])
    (cancel 7 [8 9 10 11 12 13 14]) (fold 5 [8 9 10 11 12 13])
}

formula! {
    Square, 1, 8, begin_square, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2, row3 = 3, row4 = 4, row5 = 5], [a = (0, 0), b0 = (0, 0)];
    (lowest) (twice 0 [] [1 2 3 4 5 6 7]) (ab 1 [2]) (take 1) (twice 1 [3 4 5 6 7] [8]) (take 2)
    (ab 2 [4]) (twice 2 [5 6 7 8] [9]) (take 3) (ab 3 [6]) (take 4) (twice 3 [7 8 9] [10]) (take 5)
    (fold 0 [6 7]) (fold 1 [6 7]) (fold 2 [6 7]) (fold 3 [6 7]) (fold 4 [6 7]) (fold 5 [6 7])
    (ab 4 [8]) (twice 4 [9 10] [11]) (ab 5 [10]) (twice 5 [11] [12])
    (quotient 6) (ab 6 [12]) (twice 6 [] [13]) (ab 7 [] [14]) (fold 0 [8 9 10 11 12 13])
    (fold 1 [8 9 10 11 12 13])
    (cancel 6 [7 8 9 10 11 12 13]) (fold 2 [8 9 10 11 12 13])
    (quotient 7) (fold 3 [8 9 10 11 12 13]) (fold 4 [8 9 10 11 12 13])
    (cancel 7 [8 9 10 11 12 13 14]) (fold 5 [8 9 10 11 12 13])
}
