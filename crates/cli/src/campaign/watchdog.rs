//! Watches a running campaign with a clock: ends it at its time limit, shows its progress, and finds threads that no
//! longer make progress.

use crate::output::progress::Pace;
use crate::timeouts::Timeouts;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use whitewater_campaign::fuzz::{Fuzz, Post, Results};
use whitewater_systems::program;

/// How often the campaign is checked.
const TICK: Duration = Duration::from_millis(100);

/// How long a campaign runs between two notes on how far it is.
const BETWEEN_NOTES: Duration = Duration::from_secs(20);

/// What happens while a campaign runs.
pub(crate) trait Meanwhile {
    /// Called from time to time, and once at the end.
    fn look(&mut self, _pace: &mut Pace) {}

    /// Called after a while, and then again and again, with the results of the first seeds. All threads wait for it.
    fn note(&mut self, _so_far: &Results) {}
}

/// Nothing happens meanwhile.
impl Meanwhile for () {}

/// Waits for the end of a campaign. Returns the results, and the runs of threads that no longer make progress.
pub(crate) fn hunt(
    mut fuzz: Fuzz,
    stop: &AtomicBool,
    deadline: Option<Instant>,
    mut pace: Pace,
    meanwhile: &mut impl Meanwhile,
) -> (Results, Vec<Post>) {
    let mut moved = Moved::default();
    let mut hung = Vec::new();
    let (mut noted, mut ends) = (Instant::now(), false);
    loop {
        let mut paused = false;
        while !fuzz.is_over() {
            thread::park_timeout(TICK);
            let now = Instant::now();
            ends |= deadline.is_some_and(|deadline| now >= deadline);
            if stop.load(Ordering::Relaxed) {
                ends = true;
                fuzz.leave();
            }
            meanwhile.look(&mut pace);
            pace.tell(&fuzz.progress(), now);
            let posts = fuzz.posts();
            hung = moved.hung(&posts, now);
            // A slow step only pauses the campaign: if it returns after all, the remaining seeds must still run.
            paused |= !hung.is_empty() || now.duration_since(noted) >= BETWEEN_NOTES;
            if ends || paused {
                fuzz.stop();
            }
            if !hung.is_empty() && posts.iter().flatten().count() == hung.len() {
                break;
            }
        }
        if ends || !paused || !fuzz.is_over() {
            break;
        }
        meanwhile.note(&fuzz.so_far());
        fuzz.go_on();
        noted = Instant::now();
    }
    meanwhile.look(&mut pace);
    drop(pace);
    let over = fuzz.is_over();
    (fuzz.results(), if over { Vec::new() } else { hung })
}

/// When each thread last made progress.
#[derive(Debug, Default)]
struct Moved {
    last: Vec<(Option<Post>, Instant)>,
}

impl Moved {
    /// The runs without progress for too long.
    fn hung(&mut self, posts: &[Option<Post>], now: Instant) -> Vec<Post> {
        self.last.resize(posts.len(), (None, now));
        for (last, post) in self.last.iter_mut().zip(posts) {
            if last.0 != *post {
                *last = (*post, now);
            }
        }
        let patience = Timeouts::current().watchdog(program::is_named());
        let still = self.last.iter().filter(|(_, since)| now.duration_since(*since) >= patience);
        still.filter_map(|(post, _)| *post).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watchdog_honours_the_timeouts() {
        let (begin, step) = (Instant::now(), Duration::from_secs(600));
        let timeouts = Timeouts { start_timeout: Some(step * 100), step_timeout: Some(step) };
        let (mut moved, posts) = (Moved::default(), [Some(Post { job: 0, seed: 7, pulse: (1, 1) })]);
        timeouts.make_current();
        let hung = [begin, begin + step - TICK, begin + step].map(|now| moved.hung(&posts, now).len());
        Timeouts::default().make_current();
        assert_eq!(hung, [0, 0, 1]);
        assert!(timeouts.watchdog(true) > step * (100 + 64), "a program and all its nodes can start");
    }

    #[test]
    fn only_what_does_not_move_is_hung() {
        let post = |events| Some(Post { job: 0, seed: 7, pulse: (3, events) });
        let begin = Instant::now();
        let at = |seconds| begin + Duration::from_secs(seconds);
        let mut moved = Moved::default();
        assert_eq!(moved.hung(&[post(1), post(1), None], at(0)), []);
        assert_eq!(moved.hung(&[post(2), post(1), None], at(9)), []);
        assert_eq!(moved.hung(&[post(2), post(1), None], at(10)), [post(1).unwrap()]);
        assert_eq!(moved.hung(&[post(2), post(2), None], at(19)), [post(2).unwrap()]);
        assert_eq!(moved.hung(&[post(3), post(2), None], at(20)), []);
    }
}
