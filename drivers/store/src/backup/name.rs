//! The name of a backup or a history file, which gives its place in the chain without the key.
//!
//! ```text
//! CREATED-TAGS-AFTER-NEWEST.backup or .history
//! TAGS    in hexadecimal: network and key 4 · whole file 4 · block AFTER 4 · block NEWEST 4
//!         · serial number 4 · branch 4 · flags 1
//! ```
//!
//! In names stored by 0.4.0 to 0.8.0, `TAGS` has only the first four fields, with the header in the
//! first; in those stored by 0.3.0 and earlier, it is 8 random digits. Names are not authenticated;
//! reading compares the tags of the blocks with the content.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::wire::{Hash, Hasher};
use data_encoding::HEXLOWER;

use super::{Backup, EXTENSION, HISTORY_EXTENSION, Header};
use crate::journal::Origin;

const SCHEDULED: u8 = 1;
const HAS_GAPS: u8 = 2;

/// The first bytes of a hash: enough to tell apart what differs by accident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tag([u8; 4]);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tags {
    /// The tag of the origin, or without a `stamp`, of the header.
    pub(super) owner: Tag,
    pub(super) file: Tag,
    pub(super) base: Tag,
    pub(super) tip: Tag,
    pub(super) stamp: Option<Stamp>,
}

/// The facts that order a target's files without a clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Stamp {
    /// One more than that of any backup in the target at the time; 0 for a copy made elsewhere.
    pub(super) serial: u32,
    /// The same in all files whose blocks are known to be of one branch. Releases up to 0.8.0 count
    /// as 0.
    pub(super) branch: u32,
    /// Whether the schedule has made it, and not the operator.
    pub(super) is_scheduled: bool,
    /// Whether it lacks some blocks between its first and its last.
    pub(super) has_gaps: bool,
}

impl From<Hash> for Tag {
    fn from(Hash([a, b, c, d, ..]): Hash) -> Self {
        Self([a, b, c, d])
    }
}

impl Tag {
    pub(super) fn of_header(header: &Header) -> Self {
        Hash::from(checksum().update(&header.encode())).into()
    }

    pub(super) fn of_origin(Origin { network, peer }: Origin) -> Self {
        Hash::from(checksum().update(&network.0).update(&peer.0)).into()
    }
}

impl Tags {
    /// Parses the tags in `name`, if it has any.
    pub(super) fn of(name: &str) -> Option<Self> {
        let bytes = HEXLOWER.decode(fields(name)?[1].as_bytes()).ok()?;
        let (tags, stamp) = match bytes.as_chunks() {
            (tags @ [_, _, _, _], []) => (tags, None),
            ([tags @ .., serial, branch], [flags]) => {
                let stamp = Stamp {
                    serial: u32::from_be_bytes(*serial),
                    branch: u32::from_be_bytes(*branch),
                    is_scheduled: flags & SCHEDULED != 0,
                    has_gaps: flags & HAS_GAPS != 0,
                };
                (tags, Some(stamp))
            }
            _ => return None,
        };
        let [owner, file, base, tip] = <[_; 4]>::try_from(tags).ok()?.map(Tag);
        Some(Self { owner, file, base, tip, stamp })
    }

    pub(super) fn name(self, header: &Header, newest: Height, extension: &str) -> String {
        let mut bytes = [self.owner.0, self.file.0, self.base.0, self.tip.0].concat();
        if let Some(Stamp { serial, branch, is_scheduled, has_gaps }) = self.stamp {
            bytes.extend([serial, branch].map(u32::to_be_bytes).as_flattened());
            bytes.push((u8::from(is_scheduled) * SCHEDULED) | (u8::from(has_gaps) * HAS_GAPS));
        }
        let tags = HEXLOWER.encode(&bytes);
        format!("{}-{tags}-{}-{}{extension}", header.created, header.after.0, newest.0)
    }
}

impl Backup {
    /// Describes the file `name` without reading it, if the name shows the tag of its `origin`. Its
    /// size is then unknown.
    pub(super) fn of_name(name: &str, origin: Origin, owner: Tag) -> Option<Self> {
        let tags = Tags::of(name).filter(|tags| tags.stamp.is_some() && tags.owner == owner)?;
        let [created, _, after, newest] = fields(name)?.map(|field| field.parse().ok());
        let (created, after, newest) = (created?, Height(after?), Height(newest?));
        Some(Self { name: name.into(), origin, created, after, newest, bytes: 0, tags: Some(tags) })
    }
}

/// Returns the hasher for the tags of the origin, the header and the file.
pub(super) fn checksum() -> Hasher {
    Hash::hasher("bitcraps 2026 backup checksum")
}

/// Returns whether `name` has the form above.
pub(super) fn is_original(name: &str) -> bool {
    let is_hexadecimal = |field: &&str| field.bytes().all(|byte| byte.is_ascii_hexdigit());
    let name = name.rsplit(['/', '\\']).next().unwrap_or(name);
    name.matches('-').count() == 3 && fields(name).is_some_and(|it| it.iter().all(is_hexadecimal))
}

/// Parses the height of the newest block from a backup's name or path.
pub(crate) fn newest(name: &str) -> Option<Height> {
    stem(name)?.rsplit('-').next()?.parse().ok().map(Height)
}

fn stem(name: &str) -> Option<&str> {
    name.strip_suffix(EXTENSION).or_else(|| name.strip_suffix(HISTORY_EXTENSION))
}

/// Returns the last four fields of a name or a path. The operator may have put a word before them.
fn fields(name: &str) -> Option<[&str; 4]> {
    let mut fields = stem(name)?.rsplit(['-', '/', '\\']);
    let [newest, after, tags, created] = [(); 4].map(|()| fields.next());
    Some([created?, tags?, after?, newest?])
}
