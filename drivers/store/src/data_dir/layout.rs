//! The table of a data directory's files. Backups, restores, exports, imports and successor networks
//! follow it, and tests compare it with the manual and with the files that real nodes write.

pub(crate) const NETWORK_KEYS: &str = "network-keys";
/// The place to which a restore moves those keys if it cannot read them.
pub(crate) const UNREADABLE_KEYS: &str = "network-keys.1.unreadable";
pub(crate) const GROUP_LINK: &str = "group-link";
pub(crate) const KEY_COPIES: &str = "key-copies";
pub(crate) const NIGHTS: &str = "nights";
/// Stored by 0.6.0 to 0.8.0: a copy of `nights` that turned up after the game had continued.
pub const RECOVERED_NIGHTS: &str = "nights.recovered";
/// The results that have left `nights`, newest first.
pub const EARLIER_NIGHTS: &str = "nights.earlier";
/// The hosts' signed records of tournaments, newest first.
pub const NIGHT_RECORDS: &str = "night-records";
pub(crate) const BACKUP_TARGET: &str = "game-backups.other";
/// The privacy and the date of the attached files.
pub const GAME_STATE: &str = "game-state";
/// Stored by 0.6.0 to 0.8.0: a restore has found no `.files`.
pub(crate) const PRIVACY_UNKNOWN: &str = "privacy-unknown";
/// Stored by 0.7.0 and 0.8.0: a restore has found only older ones.
pub(crate) const STALE_FILES: &str = "stale-files";
/// The folder in which a `--set-aside` gathers the files that it moves.
pub(crate) const UNFINISHED_SET_ASIDE: &str = "set-aside.unfinished";
pub(crate) const HOST_OPTIONS: &str = "host-options";
pub(crate) const HOST_RULES: &str = "host-rules.json";
/// The house rules of the game's latest night.
pub const NIGHT_RULES: &str = "night-rules.json";
/// The number of bots that `host` can run.
const BOTS: u8 = 8;

/// Every file and directory, in the order of a restore's writes.
pub const TABLE: &[Row] = &[
    Row::network(&[GAME_STATE, PRIVACY_UNKNOWN, STALE_FILES]).attached(Rule::Record),
    Row::network(&[NETWORK_KEYS]).secret().attached(Rule::HighestKey).archived(),
    Row::node(&["identity"]).secret().archived(),
    Row::network(&["genesis"]).chain().archived(),
    Row::network(&["journal"]).chain(),
    Row::network(&[GROUP_LINK, "invitations"]).secret().attached(Rule::Union).archived(),
    Row::node(&[KEY_COPIES]).secret().attached(Rule::UnionIfNewer).archived(),
    Row::node(&["key-copies.off"]).attached(Rule::Optional).archived(),
    Row::network(&["bots/*/identity"]).secret().attached(Rule::Own).archived(),
    Row::network(&[NIGHTS]).attached(Rule::WithBlocks).archived(),
    Row::network(&[EARLIER_NIGHTS, NIGHT_RECORDS]).attached(Rule::Union),
    Row::network(&["group-terms"]).attached(Rule::Newer).archived(),
    Row::network(&["timeline", "link-address", RECOVERED_NIGHTS]).attached(Rule::Newer),
    Row::network(&[HOST_RULES, NIGHT_RULES, HOST_OPTIONS]).attached(Rule::Newer),
    Row::network(&["night-rules-*.json"]),
    Row::network(&["milestone"]).attached(Rule::Own).archived(),
    Row::node(&["peers", "known-peers", "known-validators"]).attached(Rule::Newer).archived(),
    Row::node(&["via", "ticket-gateways"]).secret().attached(Rule::Newer).archived(),
    Row::node(&["port", "remove-dealers"]).attached(Rule::Newer),
    Row::directory(&["successors"]).attached(Rule::Union).archived(),
    Row::directory(&[BACKUP_TARGET]).attached(Rule::Optional),
    Row::node(&["via-roots"]).archived(),
    Row::network(&["history.redb"]).archived(),
    Row::network(&["idempotency-keys"]).secret().attached(Rule::Joined).archived(),
    Row::network(&["ticket", "group-ticket", "genesis.key", "bots", "journal.replaced-*"]).secret(),
    Row::network(&["bluetooth-ticket", UNREADABLE_KEYS]).secret(),
    Row::network(&[
        "received",
        "application",
        "light",
        "faults",
        "first-rules", // Stored by 0.7.0 and 0.8.0, and never read.
        "old-branch",
        "game-backups",
    ]),
    Row::network(&["journal.damaged-*", "history.redb.damaged"]),
    Row::directory(&["bitcraps.toml", "s3.toml", "api.token", "events.token", "gateway"]).secret(),
    Row::directory(&["identity.damaged-*", "*.unfinished", "*.unreadable"]).secret(),
    Row::directory(&["set-aside-*", "restore-source"]).secret(),
    Row::directory(&["audit", "log", "plugins", "moved"]),
    Row::directory(&["backup-target", "backup-verified"]),
    Row::directory(&["role", "lock", "lock.pid", "api.sock", "api.new", "api.pipe"]),
];

/// Files that are treated alike.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Row {
    /// Their paths in the data directory, in which `*` stands for any text.
    pub names: &'static [&'static str],
    /// The owner of their content.
    pub scope: Scope,
    /// Whether they can hold a key or a token.
    pub is_secret: bool,
    /// Their place in a backup.
    pub saved: Saved,
    /// Whether they are exported even if they are not attached. Exports of releases up to 0.8.0 have
    /// them as entries of the archive.
    pub(crate) is_archived: bool,
}

/// The owner of a file's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The network: the file means nothing in another.
    Network,
    /// The node, which takes the file along to a successor network.
    Node,
    /// This data directory.
    Directory,
}

/// The place of a file in a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Saved {
    /// It is not backed up.
    No,
    /// It is rebuilt from the blocks.
    Chain,
    /// It is in the attachment.
    Attached(Rule),
}

/// The copy of a file that wins in a restore. Except for `Optional`, a missing file always returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// None: the restore writes a new one, which describes the merged files.
    Record,
    /// The one with the newest network key, so that no excluded member is readmitted.
    HighestKey,
    /// The lines of all copies.
    Union,
    /// The lines of both if the backup is newer. Otherwise a missing line was removed on purpose.
    UnionIfNewer,
    /// That of the restored backup, if the data directory is older or on another branch.
    Newer,
    /// Like `Newer`, but the backup's also wins if the directory's age is unknown.
    WithBlocks,
    /// Like `Newer`, but a directory that is up to date lacks the file on purpose.
    Optional,
    /// The data directory's.
    Own,
    /// All copies, one after the other, unless the data directory is up to date.
    Joined,
}

impl Saved {
    pub(crate) const fn is_attached(self) -> bool {
        matches!(self, Self::Attached(_))
    }
}

impl Row {
    const fn network(names: &'static [&'static str]) -> Self {
        Self {
            names,
            scope: Scope::Network,
            is_secret: false,
            saved: Saved::No,
            is_archived: false,
        }
    }

    const fn node(names: &'static [&'static str]) -> Self {
        Self { scope: Scope::Node, ..Self::network(names) }
    }

    const fn directory(names: &'static [&'static str]) -> Self {
        Self { scope: Scope::Directory, ..Self::network(names) }
    }

    const fn secret(self) -> Self {
        Self { is_secret: true, ..self }
    }

    const fn chain(self) -> Self {
        Self { saved: Saved::Chain, ..self }
    }

    const fn attached(self, rule: Rule) -> Self {
        Self { saved: Saved::Attached(rule), ..self }
    }

    const fn archived(self) -> Self {
        Self { is_archived: true, ..self }
    }

    /// Returns whether `game export` moves the files. An export includes a whole backup.
    pub fn is_exported(&self) -> bool {
        self.is_archived || self.saved != Saved::No
    }

    /// Returns the paths of a row that is attached or archived, where `*` is a bot's number.
    fn paths(&self) -> impl Iterator<Item = String> + use<> {
        self.names.iter().flat_map(|name| {
            let count = if name.contains('*') { BOTS } else { 1 };
            (1..=count).map(move |number| name.replace('*', &number.to_string()))
        })
    }
}

/// Returns the row of `path`, which is relative to the data directory.
pub fn find(path: &str) -> Option<&'static Row> {
    let is_match = |name: &&str| match name.split_once('*') {
        Some((start, end)) => path.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => *name == path,
    };
    TABLE.iter().find(|row| row.names.iter().any(is_match))
}

/// Returns the names without a `*` that belong to `scope`.
pub fn names(scope: Scope) -> impl Iterator<Item = &'static str> {
    let rows = TABLE.iter().filter(move |row| row.scope == scope);
    rows.flat_map(|row| row.names).copied().filter(|name| !name.contains('*'))
}

/// Returns the paths of the files in a backup's attachment, with their rules.
pub(crate) fn attached() -> impl Iterator<Item = (String, Rule)> {
    let of_row = |row: &Row| match row.saved {
        Saved::Attached(rule) => Some(row.paths().map(move |path| (path, rule))),
        Saved::No | Saved::Chain => None,
    };
    TABLE.iter().filter_map(of_row).flatten()
}

/// Returns the names of an export's entries, each with the path of its file.
pub(crate) fn archived() -> impl Iterator<Item = (String, String)> {
    let paths = TABLE.iter().filter(|row| row.is_archived).flat_map(Row::paths);
    paths.map(|path| (path.replace("bots/", "bot-").replace("/identity", ""), path))
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::collections::SortedSet;

    use super::*;

    #[test]
    fn every_name_has_one_row() {
        for row in TABLE {
            for name in row.names {
                assert_eq!(find(&name.replace('*', "3")).unwrap().names, row.names);
            }
        }
        assert!(find("nights2").is_none());
    }

    #[test]
    fn archive_has_the_entries_that_release_0_5_accepts() {
        let released = "identity genesis network-keys key-copies key-copies.off group-link \
            group-terms nights invitations idempotency-keys milestone successors peers known-peers \
            known-validators via via-roots ticket-gateways history.redb bot-1 bot-2 bot-3 bot-4 \
            bot-5 bot-6 bot-7 bot-8";
        let entries: SortedSet<_> = archived().map(|(entry, _)| entry).collect();
        assert_eq!(entries, released.split(' ').map(str::to_owned).collect());
    }
}
