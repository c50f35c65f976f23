//! The roles of nodes, and the kinds of message that each handles.

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Validator,
    Full,
    Light,
    Relay,
}

const ALL: &[Role] = &[Role::Validator, Role::Full, Role::Light, Role::Relay];
const PLAYERS: &[Role] = &[Role::Validator, Role::Full, Role::Light];
const CARRIERS: &[Role] = &[Role::Validator, Role::Full, Role::Relay];
const FULL: &[Role] = &[Role::Validator, Role::Full];
const LIGHT: &[Role] = &[Role::Light];

/// Every kind of message, with the roles that handle it. Inputs refer to positions in this list, so
/// add new kinds at the end.
pub(super) const KINDS: &[(&str, &[Role])] = &[
    ("Ping", ALL),
    ("Neighbours", ALL),
    ("Announce", ALL),
    ("Graft", ALL),
    ("Prune", ALL),
    ("Batch", ALL),
    ("Introduction", ALL),
    ("Newcomer", ALL),
    ("Exchange", ALL),
    ("Exchanged", ALL),
    ("Letter", ALL),
    ("Sealed", ALL),
    ("Proposal", FULL),
    ("Compact", FULL),
    ("Notarize", FULL),
    ("Nullify", FULL),
    ("Finalize", FULL),
    ("FinalizeWithShare", FULL),
    ("Notarization", FULL),
    ("Nullification", FULL),
    ("Aggregate", FULL),
    ("AskNotarization", FULL),
    ("AskBlock", FULL),
    ("AskDecided", FULL),
    ("AskCertificate", FULL),
    ("Block", FULL),
    ("VoteSummary", FULL),
    ("ViewRequest", FULL),
    ("BroadcastViewResponse", FULL),
    ("ViewResponse", FULL),
    ("Share", FULL),
    ("AskShares", FULL),
    ("KeyGeneration", FULL),
    ("Transaction", FULL),
    ("AskSnapshot", FULL),
    ("Snapshot", FULL),
    ("AskHeaders", FULL),
    ("AskEntry", FULL),
    ("AskReceipt", FULL),
    ("AskLeaves", FULL),
    ("Subscribe", FULL),
    ("Hello", FULL),
    ("AskRotation", FULL),
    ("AskEnds", FULL),
    ("Status", PLAYERS),
    ("Decided", PLAYERS),
    ("AskPart", PLAYERS),
    ("Part", PLAYERS),
    ("Chat", PLAYERS),
    ("Rotation", PLAYERS),
    ("Ends", PLAYERS),
    ("Directory", PLAYERS),
    ("Capabilities", PLAYERS),
    ("UnknownExtension", PLAYERS),
    ("Headers", LIGHT),
    ("Entry", LIGHT),
    ("Receipt", LIGHT),
    ("Leaves", LIGHT),
    ("Offer", LIGHT),
    ("Push", LIGHT),
    ("Taken", LIGHT),
    ("Included", LIGHT),
    ("Refused", LIGHT),
    ("AskGenesis", CARRIERS),
    ("Relayed", CARRIERS),
    // Only a newcomer reads it, before it runs a node.
    ("Genesis", &[]),
    ("Night", PLAYERS),
    ("AskDryRun", FULL),
    ("DryRun", LIGHT),
];

/// Returns the position of a kind in [`KINDS`].
pub(super) fn number_of(kind: &str) -> u8 {
    let position = KINDS.iter().position(|(name, _)| *name == kind);
    position.unwrap_or_else(|| panic!("add the kind {kind} to `KINDS`")) as u8
}

/// Returns the kind that any byte selects.
pub(super) const fn name_of(number: u8) -> &'static str {
    KINDS[number as usize % KINDS.len()].0
}

impl Role {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Validator => "validator",
            Self::Full => "full node",
            Self::Light => "light node",
            Self::Relay => "relay",
        }
    }

    pub(super) const fn is_full(self) -> bool {
        matches!(self, Self::Validator | Self::Full)
    }
}
