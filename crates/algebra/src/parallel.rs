//! Runs tasks on the current rayon pool, with one copy of rayon's machinery.
//!
//! rayon's own functions are compiled again for every closure, and most closures here exist for
//! each group and each kind of instructions. These call through a pointer instead. So a task should
//! take a microsecond or more.

use std::sync::{Mutex, PoisonError};

use rayon::prelude::*;

pub fn each<T: Send>(tasks: impl IntoIterator<Item = T>, work: impl Fn(T) + Sync) {
    if cfg!(target_arch = "wasm32") {
        return tasks.into_iter().for_each(work);
    }
    let tasks: Vec<_> = tasks.into_iter().map(|task| Mutex::new(Some(task))).collect();
    each_index(tasks.len(), &|index| {
        let task = tasks[index].lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(task) = task {
            work(task);
        }
    });
}

/// The results are in the order of the tasks.
pub fn map<T: Send, R: Send>(
    tasks: impl ExactSizeIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> impl DoubleEndedIterator<Item = R> {
    let mut results: Vec<_> = (0..tasks.len()).map(|_| None).collect();
    each(tasks.zip(&mut results), |(task, result)| *result = Some(work(task)));
    results.into_iter().flatten()
}

#[inline(never)]
fn each_index(count: usize, work: &(dyn Fn(usize) + Sync)) {
    (0..count).into_par_iter().with_max_len(1).for_each(work);
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_task_runs_once_and_the_results_keep_their_order() {
        for count in [0, 1, 2, 1000] {
            let mut runs = vec![0; count];
            let results = super::map(runs.iter_mut().enumerate(), |(index, runs)| {
                *runs += 1;
                index
            });
            assert!(results.eq(0..count));
            assert_eq!(runs, vec![1; count]);
        }
    }
}
