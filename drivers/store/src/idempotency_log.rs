//! The log of idempotency keys as backups and restores see it: a header and lines, oldest first.
//! Only the API decodes the lines.

/// The log's name in the data directory.
pub const FILE: &str = "idempotency-keys";
/// The first line of the log, and of each copy that a restore has appended to it.
pub const HEADER: &str = "bitcraps idempotency keys 1\n";

/// Joins the distinct `copies`, each without an incomplete last write.
pub(crate) fn join<'a>(copies: impl Iterator<Item = &'a [u8]>) -> Option<Vec<u8>> {
    let mut joined = Vec::new();
    for copy in copies {
        let last = copy.split_inclusive(|byte| *byte == b'\n').next_back();
        let torn = last.filter(|line| !line.ends_with(b"\n") || line.contains(&0));
        let copy = &copy[..copy.len() - torn.map_or(0, <[u8]>::len)];
        let fits = joined.is_empty() || copy.starts_with(HEADER.as_bytes());
        if fits && memchr::memmem::find(&joined, copy).is_none() {
            joined.extend_from_slice(copy);
        }
    }
    (!joined.is_empty()).then_some(joined)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_are_joined_once_and_without_torn_lines() {
        let copies = ["a\nb\ntor", "a\n", "c\n\0\0n\n", "c\n"].map(|it| format!("{HEADER}{it}"));
        let joined = join(copies.iter().map(String::as_bytes)).unwrap();
        assert_eq!(joined, format!("{HEADER}a\nb\n{HEADER}c\n").as_bytes());
    }
}
