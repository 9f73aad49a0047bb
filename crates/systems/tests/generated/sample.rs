//! The sample of scenario numbers that `FIRST_SCENARIO` and `SCENARIOS` select.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::thread::{available_parallelism, scope};

/// Judges each number of the sample, on all cores.
pub(crate) fn judge_all<T: Send>(default_size: u64, judge: impl Fn(u64) -> T + Sync) -> BTreeMap<u64, T> {
    let setting = |name, default| std::env::var(name).map_or(default, |text| text.parse().expect("a number"));
    let first = setting("FIRST_SCENARIO", 0);
    let numbers = Mutex::new(first..first + setting("SCENARIOS", default_size));
    let next = || numbers.lock().expect("counting does not panic").next();
    let work = || Vec::from_iter(std::iter::from_fn(next).map(|number| (number, judge(number))));
    scope(|scope| {
        let cores = available_parallelism().map_or(1, usize::from);
        let workers = Vec::from_iter((0..cores).map(|_| scope.spawn(work)));
        workers.into_iter().flat_map(|worker| worker.join().expect("no oracle panics")).collect()
    })
}
