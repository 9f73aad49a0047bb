//! The kinds of upgrade that a scenario makes, and that a product supports.

/// The kinds of upgrade that a product supports, besides that in which all nodes stop.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UpgradeSupport {
    pub(crate) rolling_upgrades: bool,
    pub(crate) rollbacks: bool,
}

impl Default for UpgradeSupport {
    fn default() -> Self {
        Self { rolling_upgrades: true, rollbacks: true }
    }
}

/// What a scenario asks of the product.
#[derive(Clone, Copy, Debug)]
pub(super) enum UpgradeKind {
    FullStop,
    FullStopRollback,
    Rolling,
    RollingRollback,
}

impl UpgradeKind {
    pub(super) fn is_supported(self, UpgradeSupport { rolling_upgrades, rollbacks }: UpgradeSupport) -> bool {
        match self {
            Self::FullStop => true,
            Self::FullStopRollback => rollbacks,
            Self::Rolling => rolling_upgrades,
            Self::RollingRollback => rolling_upgrades && rollbacks,
        }
    }
}
