//! What a file system can contain after a crash. This module does not know how the changes were observed.
//!
//! The rules allow what ext4 or XFS can do with their default options. `reference/store-checks.md` in the
//! manual gives the evidence for each.
//!
//! | module | job |
//! |---|---|
//! | `image` | the content of a folder, and the changes to it |
//! | `timeline` | when each change becomes durable |
//! | `crash_point` | the images that a crash at one point can leave |

pub(crate) mod crash_point;
pub(crate) mod image;
#[cfg(test)]
mod tests;
pub(crate) mod timeline;

use serde::{Deserialize, Serialize};

/// A set of crash states. Each model includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Model {
    /// The process dies, and the kernel keeps every change.
    Kill,
    /// The newest unsynced changes are lost.
    #[serde(rename = "order")]
    InOrder,
    /// Any unsynced pages are lost. Names and explicit sizes persist in order, as in a journal.
    Pages,
    /// An unsynced page can also be torn between its sectors.
    Sectors,
    /// Only an fsync of its folder makes a name durable. Neither ext4 nor XFS is this weak.
    Posix,
}

impl Model {
    pub(crate) const ALL: [Self; 5] = [Self::Kill, Self::InOrder, Self::Pages, Self::Sectors, Self::Posix];

    /// The name of the model, and what it allows.
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Kill => "kill (the process dies; no write is lost)",
            Self::InOrder => "order (the newest unsynced changes are lost)",
            Self::Pages => "pages (any unsynced 4 KiB pages are lost)",
            Self::Sectors => "sectors (an unsynced page can be torn)",
            Self::Posix => "posix (weaker than ext4 and XFS)",
        }
    }
}
