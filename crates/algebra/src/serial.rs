//! Replaces rayon by plain loops in WebAssembly, which has one thread.
//!
//! rayon would work there. But each page would download and compile its machinery for every loop.

pub(crate) use std::iter;

pub(crate) fn join<A, B>(a: impl FnOnce() -> A, b: impl FnOnce() -> B) -> (A, B) {
    (a(), b())
}

pub(crate) fn broadcast(work: impl Fn(())) {
    work(());
}

pub(crate) fn current_num_threads() -> usize {
    1
}

pub(crate) mod prelude {
    use std::slice::{Chunks, ChunksMut, Iter, IterMut};

    pub(crate) trait SerialIterator<T>: Iterator<Item = T> + Sized {
        fn into_par_iter(self) -> Self {
            self
        }

        fn with_min_len(self, _: usize) -> Self {
            self
        }

        fn reduce_with(self, join: impl Fn(T, T) -> T) -> Option<T> {
            self.reduce(join)
        }
    }

    impl<I: Iterator> SerialIterator<I::Item> for I {}

    pub(crate) trait SerialSlice<T>: AsRef<[T]> + AsMut<[T]> {
        fn par_iter(&self) -> Iter<'_, T> {
            self.as_ref().iter()
        }

        fn par_iter_mut(&mut self) -> IterMut<'_, T> {
            self.as_mut().iter_mut()
        }

        fn par_chunks(&self, len: usize) -> Chunks<'_, T> {
            self.as_ref().chunks(len)
        }

        fn par_chunks_mut(&mut self, len: usize) -> ChunksMut<'_, T> {
            self.as_mut().chunks_mut(len)
        }
    }

    impl<T> SerialSlice<T> for [T] {}
}
