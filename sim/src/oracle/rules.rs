//! The differences between rules versions. The model consults [`Features`], never the version
//! number, so a new version is one row here and one `if` where it applies.

/// The features that an epoch's rules enable.
#[derive(Clone, Copy, Debug)]
pub(super) struct Features {
    /// Whether validators can be changed and accused.
    pub(super) reconfiguration: bool,
    /// Whether players can choose names.
    pub(super) names: bool,
    /// Whether tables are hosted.
    pub(super) hosted: bool,
    /// Whether names can be changed at any time, and removed.
    pub(super) free_names: bool,
    /// Whether approvals can be withdrawn and are cleared by preparations, and removing more than f
    /// marked validators needs a quorum.
    pub(super) fresh_approvals: bool,
    /// Whether players can host games and apply to become validators.
    pub(super) games: bool,
    /// Whether the work of a block and the number of empty accounts are limited.
    pub(super) bounds: bool,
    /// Whether frozen rolls are redrawn.
    pub(super) redraws: bool,
    /// Whether a stage of key generation also ends by block time.
    pub(super) stage_timers: bool,
}

/// The rules of epoch 0.
pub(super) const FIRST: Features = Features {
    reconfiguration: false,
    names: false,
    hosted: false,
    free_names: false,
    fresh_approvals: false,
    games: false,
    bounds: false,
    redraws: false,
    stage_timers: false,
};

/// The features of the rules with this number; `None` if the oracle does not model them.
pub(super) const fn features(rules: u32) -> Option<Features> {
    match rules {
        1 => Some(FIRST),
        2 => Some(Features { reconfiguration: true, names: true, ..FIRST }),
        3..=5 => Some(Features {
            reconfiguration: true,
            names: true,
            hosted: true,
            free_names: true,
            fresh_approvals: true,
            games: true,
            bounds: true,
            redraws: rules >= 4,
            stage_timers: rules >= 5,
        }),
        _ => None,
    }
}
