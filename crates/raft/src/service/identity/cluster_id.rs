//! The identity of a cluster.

use alloc::format;
use core::fmt;
use core::str::FromStr;

use crate::service::error::Error;

/// Identifies a cluster. It is drawn when the cluster is [founded](crate::service::Raft::bootstrap), and is
/// printed and parsed as 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ClusterId(pub(crate) u64);

impl From<u64> for ClusterId {
    fn from(id: u64) -> Self {
        Self(id)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for ClusterId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let invalid =
            |_| Error::Invalid(format!("`{text}` is not a cluster ID; use up to 16 hexadecimal digits"));
        u64::from_str_radix(text, 16).map(Self).map_err(invalid)
    }
}

/// Names a cluster in a sentence.
pub(crate) struct ClusterName(pub(crate) Option<ClusterId>);

impl fmt::Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(cluster) => write!(f, "cluster {cluster}"),
            None => f.write_str("a cluster without an ID"),
        }
    }
}
