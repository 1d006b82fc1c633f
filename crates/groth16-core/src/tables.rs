//! Tables of multiples of a key's points, which make the CPU's proofs cheaper.
//!
//! The policy is the same for every key and caller. A key earns tables by [`PROOFS_TO_EARN`]
//! proofs, and gets them for the MSMs that would have gained. Callers only say what memory is free.

use zkpnet_algebra::groups::Groups;

use crate::proving_key::{ProvingKey, QapReduction};

/// Making tables costs about as much as they save in so many proofs.
pub const PROOFS_TO_EARN: u64 = 32;
/// The tables of a larger domain lose in cache misses what they save in additions.
const DOMAIN_MAX: usize = 1 << 16;

/// The MSMs that get tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums)]
pub enum Coverage {
    All,
    /// Those that would have gained in the proofs so far. A large key has none.
    Gaining,
}

/// The tables of one key.
pub trait Tables {
    /// Computes tables of at most `bytes_max` bytes. This takes as long as some proofs do, and
    /// calls `pause` after every few milliseconds of a thread's work. Running proofs keep the
    /// tables that they have.
    fn make(&self, coverage: Coverage, bytes_max: u64, pause: &dyn Fn());
    /// The size of the tables that [`Self::make`] would make.
    fn planned_bytes(&self, coverage: Coverage, bytes_max: u64) -> u64;
    fn bytes(&self) -> u64;
    /// Running proofs keep the tables until they end.
    fn clear(&self);
}

impl<G: Groups, R: QapReduction<Fr = G::Fr>> Tables for ProvingKey<G, R> {
    fn make(&self, coverage: Coverage, bytes_max: u64, pause: &dyn Fn()) {
        let [a, b, c] = shares(self, coverage, bytes_max);
        self.a.bases.make_tables(self.instructions, a, pause);
        self.c.bases.make_tables(self.instructions, c, pause);
        self.b.bases.make_tables(self.instructions, b, pause);
    }

    fn planned_bytes(&self, coverage: Coverage, bytes_max: u64) -> u64 {
        let [a, b, c] = shares(self, coverage, bytes_max);
        let of_g1 = self.a.bases.tables_bytes_for(a) + self.c.bases.tables_bytes_for(c);
        of_g1 + self.b.bases.tables_bytes_for(b)
    }

    fn bytes(&self) -> u64 {
        self.a.bytes().1 + self.b.bytes().1 + self.c.bytes().1
    }

    fn clear(&self) {
        self.a.bases.drop_tables();
        self.b.bases.drop_tables();
        self.c.bases.drop_tables();
    }
}

/// Divides `bytes_max` among the covered queries A, B and C, in proportion to the bytes of their
/// points without images. A point of G2 takes more memory and more time than one of G1.
fn shares<G: Groups, R: QapReduction<Fr = G::Fr>>(
    key: &ProvingKey<G, R>,
    coverage: Coverage,
    bytes_max: u64,
) -> [u64; 3] {
    let is_small = key.reduction.shape().domain <= DOMAIN_MAX;
    let covered = |had_long_scalars: bool, bytes: u64| {
        if coverage == Coverage::All || had_long_scalars && is_small { bytes } else { 0 }
    };
    let points = [
        covered(key.a.bases.had_long_scalars(), key.a.bases.bytes_of_points()),
        covered(key.b.bases.had_long_scalars(), key.b.bases.bytes_of_points()),
        covered(key.c.bases.had_long_scalars(), key.c.bases.bytes_of_points()),
    ];
    let all = u128::from(points.iter().sum::<u64>().max(1));
    points.map(|points| (u128::from(bytes_max) * u128::from(points) / all) as u64)
}
