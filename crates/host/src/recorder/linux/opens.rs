//! Tells which files a program has opened, without tracing it.

use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, WatchDescriptor};
use std::path::Path;

/// Follows files by their inodes, so a rename does not matter.
#[derive(Default)]
pub struct OpenWatcher {
    inotify: Option<Inotify>,
    watches: Vec<(String, WatchDescriptor)>,
}

impl OpenWatcher {
    /// Starts to watch these files below `root`, in place of the previous ones.
    pub fn watch(&mut self, root: &Path, paths: &[String]) {
        self.take_unopened();
        if self.inotify.is_none() && !paths.is_empty() {
            self.inotify = Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC).ok();
        }
        let Some(inotify) = &self.inotify else { return };
        // With one event for each file, the queue does not overflow.
        let flags = AddWatchFlags::IN_OPEN | AddWatchFlags::IN_ONESHOT;
        let watch = |path: &String| Some((path.clone(), inotify.add_watch(&root.join(path), flags).ok()?));
        self.watches = paths.iter().filter_map(watch).collect();
    }

    /// Returns the files that no process has opened since. One that could not be watched counts as opened.
    pub fn take_unopened(&mut self) -> Vec<String> {
        let Some(inotify) = self.inotify.as_ref().filter(|_| !self.watches.is_empty()) else {
            return Vec::new();
        };
        while let Ok(events) = inotify.read_events() {
            for event in events.iter().filter(|event| event.mask.contains(AddWatchFlags::IN_OPEN)) {
                self.watches.retain(|(_, watch)| *watch != event.wd);
            }
        }
        self.watches.drain(..).map(|(path, _)| path).collect()
    }
}
