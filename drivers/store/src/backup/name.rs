//! The name of a backup, which identifies its place in the chain without the key.
//!
//! ```text
//! CREATED-TAGS-AFTER-NEWEST.backup
//! TAGS    8 hexadecimal digits each: header · whole file · block AFTER · block NEWEST
//! ```
//!
//! Up to 0.3.0, `TAGS` was 8 random digits. Names are not authenticated; reading compares the tags of
//! the blocks with the content.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::wire::{Hash, Hasher};
use data_encoding::HEXLOWER;

use super::{EXTENSION, Header};

/// The first bytes of a hash: enough to tell apart what differs by accident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tag([u8; 4]);

#[derive(Clone, Copy, Debug)]
pub(super) struct Tags {
    pub(super) header: Tag,
    pub(super) file: Tag,
    pub(super) base: Tag,
    pub(super) tip: Tag,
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
}

impl Tags {
    /// Parses the tags in `name`, if it has any.
    pub(super) fn of(name: &str) -> Option<Self> {
        let bytes = HEXLOWER.decode(name.rsplit('-').nth(2)?.as_bytes()).ok()?;
        let (&[header, file, base, tip], []) = bytes.as_chunks() else { return None };
        Some(Self { header: Tag(header), file: Tag(file), base: Tag(base), tip: Tag(tip) })
    }

    pub(super) fn name(self, header: &Header, newest: Height) -> String {
        let tags = HEXLOWER.encode(&[self.header.0, self.file.0, self.base.0, self.tip.0].concat());
        format!("{}-{tags}-{}-{}{EXTENSION}", header.created, header.after.0, newest.0)
    }
}

/// Returns the hasher for the tags of the header and the file.
pub(super) fn checksum() -> Hasher {
    Hash::hasher("bitcraps 2026 backup checksum")
}

/// Returns whether `name` has the form above.
pub(super) fn is_original(name: &str) -> bool {
    let fields: Vec<_> = name.strip_suffix(EXTENSION).unwrap_or_default().split('-').collect();
    fields.len() == 4 && fields.iter().all(|it| it.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Parses the height of the newest block from a backup's name or path.
pub(crate) fn newest(name: &str) -> Option<Height> {
    name.strip_suffix(EXTENSION)?.rsplit('-').next()?.parse().ok().map(Height)
}
