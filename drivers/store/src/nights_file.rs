//! The encoding of the file `nights`: a line with its version, and then a [`Director`] in JSON.

use bitcraps_protocol::night::director::Director;

const HEADER: &str = "bitcraps nights 1";

/// Returns the content of the file.
pub fn encode(director: &Director) -> String {
    format!("{HEADER}\n{}\n", serde_json::to_string(director).expect("the state is plain data"))
}

/// Returns `None` if `text` is damaged, or of a later release.
pub fn decode(text: &str) -> Option<Director> {
    let (_, json) = text.split_once('\n').filter(|(header, _)| header.trim_end() == HEADER)?;
    serde_json::from_str(json).ok()
}

/// Returns the file `own` with the results that only the file `lost` has.
pub(crate) fn recover(own: &[u8], lost: &[u8]) -> Option<Vec<u8>> {
    let read = |file| decode(str::from_utf8(file).ok()?);
    let mut director = read(own)?;
    director.recover(&read(lost)?);
    Some(encode(&director).into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The core's tests have the golden JSON.
    #[test]
    fn header_names_the_version() {
        let file = encode(&Director::default());
        assert!(file.starts_with("bitcraps nights 1\n{") && file.ends_with("}\n"), "{file}");
        assert_eq!(decode(&file), Some(Director::default()));
        assert_eq!(decode(&file.replace("nights 1", "nights 2")), None);
    }
}
