//! Pippenger's bucket method: one MSM, with bases that are packed for one adder.

use std::mem::size_of;
use std::sync::OnceLock;

use super::At;
use super::adder::{Adder, Operand, Pair, SOURCES_MAX};
use super::buckets::{self, Layout, Sorted};
use super::digits::{DIGIT_BITS_MAX, DIGIT_BITS_MIN, Lengths, full_windows};
use super::endomorphism::{Glv, make_images};
use super::fill::{self, sum_buckets};
use super::parts::Parts;
use super::reduce::{groups, weighted_sums};
use super::scalars::Scalars;
use super::sum::Workspaces;
use crate::curve::{Affine, Xyzz};
use crate::wiped::Wiped;
use crate::{MemoryBound, parallel, pool};

/// Minimum number of buckets that one task sums by rows and columns, so that its batches are full.
const TASK_BUCKETS: usize = 4 << 10;

/// Maximum number of bases. The number of all operands is counted in 32 bits and fits even with the
/// narrowest digits. There are fewer images than operands, so their number fits as well.
pub const BASES_MAX: usize = u32::MAX as usize / DIGITS_MAX as usize;

/// Maximum number of digits of a scalar. Two parts have one digit more than the whole scalar, and
/// four parts have no more than two.
const DIGITS_MAX: u32 = Parts::Two.count() * full_windows(Parts::Two, DIGIT_BITS_MIN);

const _: () = {
    assert!(full_windows(Parts::One, DIGIT_BITS_MIN) <= DIGITS_MAX);
    assert!(Parts::Four.count() * full_windows(Parts::Four, DIGIT_BITS_MIN) <= DIGITS_MAX);
    assert!(Parts::Four.count() as usize * BASES_MAX < SOURCES_MAX);
};

/// Maximum number of bases for which images are kept in memory. They save a tenth of the additions
/// for few bases, and next to nothing for many, whose images take much memory.
const IMAGED_BASES_MAX: usize = 1 << 16;

/// Number of images that one task computes.
const TASK_IMAGES: usize = 4 << 10;

/// The parts for which images of `bases` bases are kept. The images for four parts would take
/// longer to make than they save in a proof, so only tables have them.
const fn imaged_parts(bases: usize) -> Parts {
    if bases > IMAGED_BASES_MAX { Parts::One } else { Parts::Two }
}

/// Bases without images are many, so only this many windows are sorted at a time. Each further
/// pass over the scalars costs less time than fresh memory for all digits would.
const WINDOWS_AT_ONCE: u32 = 4;
/// Many threads get more windows, because each pass has steps that few threads share.
const THREADS_PER_WINDOW: u32 = 4;

/// Tables are made only if they save at least one in this many additions of an MSM.
/// Otherwise they are not worth their memory.
const SAVING_ONE_IN: u64 = 32;

/// Bases in the form that one adder needs: tables of `2^(c S j)` times the bases for j = 0, 1, ….
/// Often there is only the first table. Each table contains the images for the parts of scalars.
pub(super) struct Tables<C: Glv, A: Adder<C>> {
    pub(super) adder: A,
    points: Vec<A::Point>,
    bases: usize,
    /// The parts for which the first table has images, if there is no other.
    imaged: Parts,
    /// The indices of bases at infinity, ascending. Their scalars count as zero.
    infinite: Vec<u32>,
    /// The layout for which the tables were made. `None` if there is only one table, which works
    /// with digits of any width.
    layout: Option<Layout>,
    /// Upper bound of the memory that [`Self::msm`] takes. A single proof never asks for it.
    bound: OnceLock<MemoryBound>,
}

impl<C: Glv, A: Adder<C>> Tables<C, A> {
    /// Appends the images to the bases, and makes no further tables. Short scalars need no images.
    ///
    /// # Panics
    /// If there are more than [`BASES_MAX`] bases. No machine has enough memory for so many.
    pub(super) fn plain(adder: A, mut points: Vec<A::Point>, wants_images: bool) -> Self {
        let bases = points.len();
        let parts = if wants_images { imaged_parts(bases) } else { Parts::One };
        assert!(bases <= BASES_MAX, "{bases} bases");
        let infinite = (0..bases as u32).filter(|i| A::is_infinity(&points[*i as usize])).collect();
        if parts != Parts::One {
            let len = parts.count() as usize * bases;
            points.reserve_exact(len - bases);
            points.shrink_to(len);
        }
        for part in 1..parts.count() {
            points.extend_from_within(..bases);
            let tasks = points[part as usize * bases..].chunks_mut(TASK_IMAGES);
            parallel::each(tasks, |points| make_images(adder, parts, part, points));
        }
        Self { adder, points, bases, imaged: parts, infinite, layout: None, bound: OnceLock::new() }
    }

    /// The most that [`Self::bytes`] will give for up to `len` bases without further tables, and
    /// the memory of an MSM. For many bases, that is for scalars of full length:
    /// [`Self::bound`] adds the worst of all lengths, which no scalars need at once.
    pub(super) fn sizes(adder: A, len: usize) -> (u64, MemoryBound) {
        // Fewer bases can take more, because they have images.
        let [all, few] =
            [len, len.min(IMAGED_BASES_MAX)].map(|len| len * imaged_parts(len).count() as usize);
        let points = Vec::new();
        let infinite = Vec::new();
        let bound = OnceLock::new();
        let imaged = imaged_parts(len);
        let tables = Self { adder, points, bases: len, imaged, infinite, layout: None, bound };
        let bound = if tables.has_passes() {
            let layout = tables.plan(&Lengths::full(len)).0.with_windows(WINDOWS_AT_ONCE);
            tables.bound_of_pass(&layout, [layout].into_iter())
        } else {
            tables.memory_bound()
        };
        (all.max(few) as u64 * size_of::<A::Point>() as u64, bound)
    }

    /// Makes as many tables as fit into `bytes_max`. Returns `None` if they would save next to
    /// nothing. Calls `pause` after each chunk of the work.
    pub(super) fn with_tables(
        adder: A,
        len: usize,
        base: At<'_, C>,
        bytes_max: u64,
        pause: &dyn Fn(),
    ) -> Option<Self> {
        let layout = table_layout(C::PARTS, len, bytes_max / size_of::<A::Point>() as u64)?;
        let parts = layout.parts;
        let tables = table_count(&layout);
        let mut points = Vec::with_capacity((tables * parts.count()) as usize * len);
        let mut shifted: Vec<_> = (0..len).map(|i| A::pack_any(&base(i))).collect();
        let infinite = (0..len as u32).filter(|i| A::is_infinity(&shifted[*i as usize])).collect();
        for table in 0..tables {
            // The first table has the bases themselves, and each further one `2^(c S)` times more.
            let doublings = if table == 0 { 0 } else { layout.digit_bits * layout.sets };
            for chunk in shifted.chunks_mut(A::BATCH * pool::current_num_threads()) {
                parallel::each(chunk.chunks_mut(A::BATCH), |batch| double(adder, batch, doublings));
                pause();
            }
            for part in 0..parts.count() {
                append_images(adder, (parts, part), &shifted, &mut points);
            }
        }
        let imaged = imaged_parts(len);
        let bound = OnceLock::new();
        Some(Self { adder, points, bases: len, imaged, infinite, layout: Some(layout), bound })
    }

    /// Size in bytes of the tables that [`Self::with_tables`] would make of these bases.
    pub(super) fn tables_bytes_for(&self, bytes_max: u64) -> u64 {
        let layout = table_layout(C::PARTS, self.bases, bytes_max / size_of::<A::Point>() as u64);
        let images = layout.map_or(0, |layout| (table_count(&layout) * layout.images) as usize);
        images as u64 * self.bytes_of_bases()
    }

    /// The base with this number. The first table begins with the bases themselves.
    pub(super) fn base(&self, number: usize) -> Affine<C::Field> {
        A::unpack(&self.points[number])
    }

    /// Returns the memory of the points, for other bases.
    pub(super) fn into_points(self) -> Vec<A::Point> {
        self.points
    }

    /// The indices of the bases at infinity.
    pub(super) fn infinite(&self) -> &[u32] {
        &self.infinite
    }

    /// Bytes of the bases without their images.
    pub(super) fn bytes_of_bases(&self) -> u64 {
        (self.bases * size_of::<A::Point>()) as u64
    }

    /// Bytes of all points, including images and tables.
    pub(super) fn bytes(&self) -> u64 {
        (self.points.len() * size_of::<A::Point>()) as u64
    }

    /// The layout for scalars with these lengths, and its cost in additions.
    pub(super) fn plan(&self, lengths: &Lengths) -> (Layout, u64) {
        let plain = || self.plain_layout(lengths, lengths.cheapest(self.imaged));
        let layout = self.layout.unwrap_or_else(plain);
        (layout, lengths.cost(layout.parts, layout.digit_bits, layout.sets))
    }

    /// The layout that gives each window its own set of buckets.
    pub(super) fn plain_layout(&self, lengths: &Lengths, split: (Parts, u32)) -> Layout {
        let (parts, digit_bits) = split;
        let windows = lengths.windows(parts, digit_bits);
        let bases = self.bases as u32;
        let images = self.imaged.count();
        Layout { digit_bits, parts, windows, sets: windows, bases, images }
    }

    /// Upper bound of the memory that [`Self::msm`] takes.
    pub(super) fn bound(&self) -> MemoryBound {
        *self.bound.get_or_init(|| self.memory_bound())
    }

    /// Whether an MSM takes a few windows at a time.
    fn has_passes(&self) -> bool {
        self.layout.is_none() && self.bases > IMAGED_BASES_MAX
    }

    fn memory_bound(&self) -> MemoryBound {
        let (layout, _) = self.plan(&Lengths::full(self.bases));
        let layouts = || Lengths::uniforms(self.bases).map(|lengths| self.plan(&lengths).0);
        if !self.has_passes() {
            return self.bound_of_pass(&layout, layouts());
        }
        // Shorter scalars may have wider digits, and so more buckets in a pass.
        let widest = layouts().max_by_key(|layout| layout.digit_bits).unwrap_or(layout);
        let pass = self.bound_of_pass(&widest.with_windows(WINDOWS_AT_ONCE), layouts());
        let more = pass.whole / u64::from(WINDOWS_AT_ONCE * THREADS_PER_WINDOW);
        pass + MemoryBound { whole: 0, each_thread: more }
    }

    /// The buckets that are reduced may be those of any of the `others`.
    fn bound_of_pass(&self, layout: &Layout, others: impl Iterator<Item = Layout>) -> MemoryBound {
        let to_fill = fill::bound::<C, A>(self.bases * layout.digits(), layout.buckets());
        let to_reduce = |layout: Layout| {
            // Each bucket is in one row and in one column.
            let operands = 2 * buckets_per_task(&layout);
            let groups = operands / layout.buckets_per_set() * groups(layout.buckets_per_set());
            let sums = fill::bound::<C, A>(operands, groups);
            let of_group = size_of::<u32>() + size_of::<Xyzz<C::Field>>();
            let of_buckets = buckets_per_task(&layout) * size_of::<bool>();
            let lists = (operands * size_of::<Operand>() + of_buckets + groups * of_group) as u64;
            (sums.whole + lists, sums.each_thread)
        };
        // Shorter scalars may have wider digits and therefore larger sets of buckets. A task takes
        // whole sets. The buckets of all sets then take fewer bytes than the digits of long
        // scalars, which are counted here.
        let (of_task, workspace) = others.map(to_reduce).fold(to_reduce(*layout), Ord::max);
        let each_thread = of_task + workspace.max(to_fill.each_thread);
        buckets::sort_bound(layout, self.bases) + MemoryBound { each_thread, ..to_fill }
    }

    /// Computes Σ s_i P_i.
    pub(super) fn msm(&self, layout: &Layout, scalars: &Scalars<'_>) -> Xyzz<C::Field> {
        let workspaces = Workspaces::default();
        let mut total = Xyzz::INFINITY;
        let mut append = |sum: &Xyzz<C::Field>| {
            (0..layout.digit_bits).for_each(|_| total = total.double());
            total = total.add(sum);
        };
        // Sums the windows from `lowest` on.
        let mut pass = |layout: &Layout, lowest: u32| {
            let buckets = self.fill(&buckets::sort::<C>(layout, lowest, scalars), &workspaces);
            self.reduce(layout, &buckets, &workspaces, &mut append);
        };
        if !self.has_passes() {
            pass(layout, 0);
            return total;
        }
        let at_once = WINDOWS_AT_ONCE.max(pool::current_num_threads() as u32 / THREADS_PER_WINDOW);
        for lowest in (0..layout.windows).step_by(at_once as usize).rev() {
            pass(&layout.with_windows(at_once.min(layout.windows - lowest)), lowest);
        }
        total
    }

    /// Gives the weighted sum of each set of buckets to `append`, the highest first.
    pub(super) fn reduce(
        &self,
        layout: &Layout,
        buckets: &[A::Point],
        workspaces: &Workspaces<C, A>,
        append: &mut dyn FnMut(&Xyzz<C::Field>),
    ) {
        let sums = parallel::map(buckets.chunks(buckets_per_task(layout)), |buckets| {
            weighted_sums(self.adder, workspaces, buckets, layout.buckets_per_set())
        });
        for sums in sums.rev() {
            sums.iter().rev().for_each(&mut *append);
        }
    }

    /// Sums the members of every bucket.
    pub(super) fn fill(&self, sorted: &Sorted, workspaces: &Workspaces<C, A>) -> Wiped<A::Point> {
        sum_buckets(self.adder, &self.points, sorted, workspaces)
    }
}

/// Number of buckets that one task sums by rows and columns. A task takes whole sets.
fn buckets_per_task(layout: &Layout) -> usize {
    layout.buckets_per_set() * TASK_BUCKETS.div_ceil(layout.buckets_per_set())
}

/// Number of tables in a layout. The bases themselves are the first one.
fn table_count(layout: &Layout) -> u32 {
    layout.windows.div_ceil(layout.sets)
}

/// Doubles each point of a batch so many times.
fn double<C: Glv, A: Adder<C>>(adder: A, points: &mut [A::Point], times: u32) {
    let mut scratch = A::scratch();
    let mut sums = points.to_vec();
    let mut pairs = Vec::with_capacity(points.len());
    for _ in 0..times {
        let finite = (0..).zip(&*points).filter(|(_, point)| !A::is_infinity(point));
        pairs.clear();
        pairs.extend(finite.map(|(out, _)| {
            let a = Operand::new(out, false);
            Pair { a, b: a, out }
        }));
        adder.double(&mut scratch, points, &pairs, &mut sums);
        points.copy_from_slice(&sums);
    }
}

/// Appends the images of `bases` for one part of the scalars.
fn append_images<C: Glv, A: Adder<C>>(
    adder: A,
    (parts, part): (Parts, u32),
    bases: &[A::Point],
    points: &mut Vec<A::Point>,
) {
    let first = points.len();
    points.extend_from_slice(bases);
    if part > 0 {
        let tasks = points[first..].chunks_mut(TASK_IMAGES);
        parallel::each(tasks, |points| make_images(adder, parts, part, points));
    }
}

/// The cheapest layout with tables of at most `points_max` points, for `bases` scalars of full
/// length. Returns `None` if it saves less than one in [`SAVING_ONE_IN`] of the additions that the
/// bases alone need.
fn table_layout(parts_max: Parts, bases: usize, points_max: u64) -> Option<Layout> {
    let images_max = points_max.min(SOURCES_MAX as u64 - 1).checked_div(bases as u64)?;
    let layout = |parts: Parts, digit_bits: u32| {
        let tables_max = images_max / u64::from(parts.count());
        let windows = full_windows(parts, digit_bits);
        let sets = u64::from(windows).div_ceil(tables_max.max(1)) as u32;
        let layout =
            Layout { digit_bits, parts, windows, sets, bases: bases as u32, images: parts.count() };
        (tables_max > 0).then_some(layout)
    };
    let lengths = Lengths::full(bases);
    let cost = |layout: &Layout| lengths.cost(layout.parts, layout.digit_bits, layout.sets);
    // The first of equally cheap layouts wins. Fewer parts save each MSM the splitting of scalars.
    let parts = Parts::ALL.into_iter().filter(|parts| parts.count() <= parts_max.count());
    let layouts = parts.flat_map(|parts| {
        (DIGIT_BITS_MIN..=DIGIT_BITS_MAX).filter_map(move |bits| layout(parts, bits))
    });
    let (parts, digit_bits) = lengths.cheapest(parts_max);
    let plain = lengths.cost(parts, digit_bits, u32::MAX);
    layouts.min_by_key(cost).filter(|layout| cost(layout) + plain / SAVING_ONE_IN <= plain)
}
