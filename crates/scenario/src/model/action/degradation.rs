//! Faults of chosen links: cuts, flapping and slowness.

use crate::model::action::node_names::{NodeNames, TargetField};
use crate::model::action::{Direction, Family, Target};
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::text::format_duration;
use whitewater_check::types::Nanos;

/// A fault of the links between two sets of nodes.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LinkFault {
    /// The nodes at one end.
    pub node: Target,
    /// The nodes at the other end.
    pub peer: Target,
    /// The affected direction, as seen from `node`.
    pub direction: Direction,
    /// What happens to the links.
    pub effect: LinkEffect,
}

/// What a [`LinkFault`] does.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LinkEffect {
    /// The links are cut.
    Cut,
    /// The links are cut and restored in turn, each time for this long.
    Flap(Nanos),
    /// The links are slow or lossy.
    Slow(Slowdown),
}

/// What is added to the latency and the loss of a link.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Slowdown {
    /// Added to the one-way latency.
    pub latency: Distribution,
    /// The most that is added at random on top of that.
    pub jitter: Nanos,
    /// The probability that a message is lost.
    pub loss: Chance,
}

impl LinkFault {
    /// Creates a fault of the links between two bitmasks of nodes.
    #[must_use]
    pub fn between(nodes: u64, peers: u64, direction: Direction, effect: LinkEffect) -> Self {
        let peer = if peers == u64::MAX { Target::All } else { Target::Nodes(peers) };
        Self { node: Target::Nodes(nodes), peer, direction, effect }
    }

    pub(super) fn family(&self) -> Family {
        match (&self.effect, self.direction) {
            (LinkEffect::Cut, Direction::Both) => Family::Partition,
            (LinkEffect::Cut, Direction::In | Direction::Out) => Family::OneWay,
            (LinkEffect::Flap(_), _) => Family::Flap,
            (LinkEffect::Slow(_), _) => Family::Clog,
        }
    }

    pub(crate) fn describe(&self, names: &NodeNames, resolved_nodes: u64) -> String {
        let (node, peer) = (
            names.label(TargetField::Node, self.node, resolved_nodes),
            names.label(TargetField::Peer, self.peer, 0),
        );
        let links = match (self.direction, self.peer) {
            (Direction::Both, Target::All) => format!("links of {node}"),
            (Direction::Both, _) => format!("links between {node} and {peer}"),
            (Direction::In, _) => format!("links from {peer} to {node}"),
            (Direction::Out, _) => format!("links from {node} to {peer}"),
        };
        match &self.effect {
            LinkEffect::Cut => format!("cut the {links}"),
            LinkEffect::Flap(period) => {
                format!("cut and restore the {links} every {}", format_duration(*period))
            }
            LinkEffect::Slow(Slowdown { latency, jitter, loss }) => {
                let additions = [
                    (latency.max() > 0).then(|| format!("{} latency", describe_distribution(latency))),
                    (*jitter > 0).then(|| format!("{} jitter", format_duration(*jitter))),
                    (*loss != Chance::NEVER).then(|| format!("{}% loss", loss.to_per_billion() as f64 / 1e7)),
                ];
                let additions = Vec::from_iter(additions.into_iter().flatten()).join(", ");
                format!("add {} to the {links}", if additions.is_empty() { "nothing" } else { &additions })
            }
        }
    }
}

/// A constant, or the median of anything else.
pub(super) fn describe_distribution(distribution: &Distribution) -> String {
    let median = format_duration(distribution.sample(1 << 31));
    if distribution.min() == distribution.max() { median } else { format!("about {median}") }
}
