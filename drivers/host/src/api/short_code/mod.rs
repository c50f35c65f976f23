//! Short codes, such as `K7HM-3XPD`, which a page on the local network exchanges for the group
//! ticket.
//!
//! Each group link has two: a spoken code that is short enough to read aloud, and a longer one for
//! its QR code. Both are hashes of the link's secrets, so nothing is stored and a new link has new
//! codes. Only the spoken code is short enough to need a [`GuessLimit`].

mod guesses;
pub(super) mod radio;

use std::str::FromStr;

use bitcraps_api::RequestError;
use bitcraps_api::group::ShortCodeView;
use bitcraps_api::ticket::GroupPass;
use bitcraps_protocol::wire::Hash;
use subtle::ConstantTimeEq as _;

pub(super) use self::guesses::GuessLimit;

/// Letters and digits without the look-alikes `0OQ`, `1IL`, `2Z`, `5S`, `8B`, `G` and `UV`.
const ALPHABET: &[u8] = b"34679ACDEFHJKMNPRTWXY";
/// 35 bits.
const SPOKEN_SYMBOLS: usize = 8;
/// 70 bits. With any IPv4 address and port, the URL fits a QR code of version 3.
const SCANNED_SYMBOLS: usize = 16;

/// Returns the short forms of the link with `pass`, for the page at `address`.
pub(super) fn short_forms(address: &str, pass: &GroupPass) -> ShortCodeView {
    let ShortCode(spoken) = ShortCode::of(pass, SPOKEN_SYMBOLS);
    let ShortCode(scanned) = ShortCode::of(pass, SCANNED_SYMBOLS);
    let (first, second) = spoken.split_at(SPOKEN_SYMBOLS / 2);
    let code = format!("{first}-{second}");
    ShortCodeView {
        address: address.to_owned(),
        link: format!("http://{address}/{code}"),
        qr_link: format!("http://{address}/{scanned}"),
        code,
    }
}

/// A spoken or scanned code, in upper case and without separators.
pub(super) struct ShortCode(String);

impl ShortCode {
    fn of(pass: &GroupPass, symbols: usize) -> Self {
        let Hash(bytes) = Hash::of("bitcraps 2026 short code", &(pass, symbols as u8));
        let mut number = u128::from_be_bytes(std::array::from_fn(|index| bytes[index]));
        let base = ALPHABET.len() as u128;
        let next = |_| {
            let symbol = ALPHABET[(number % base) as usize];
            number /= base;
            char::from(symbol)
        };
        Self((0..symbols).map(next).collect())
    }

    pub(super) fn is_spoken(&self) -> bool {
        self.0.len() == SPOKEN_SYMBOLS
    }

    /// Whether this is a code of `pass`, in constant time.
    pub(super) fn is_for(&self, pass: &GroupPass) -> bool {
        Self::of(pass, self.0.len()).0.as_bytes().ct_eq(self.0.as_bytes()).into()
    }
}

impl FromStr for ShortCode {
    type Err = RequestError;

    /// Ignores case, spaces and punctuation. Of a short link, it reads the last path segment.
    fn from_str(text: &str) -> Result<Self, RequestError> {
        let text = text.trim().trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        let code: String =
            text.to_uppercase().chars().filter(|symbol| symbol.is_alphanumeric()).collect();
        let is_known = |symbol: &char| u8::try_from(*symbol).is_ok_and(|b| ALPHABET.contains(&b));
        let message = if ![SPOKEN_SYMBOLS, SCANNED_SYMBOLS].contains(&code.chars().count()) {
            "a code has eight letters and digits, such as K7HM-3XPD".into()
        } else if let Some(symbol) = code.chars().find(|symbol| !is_known(symbol)) {
            format!("codes never contain \"{symbol}\": check the code with the host")
        } else {
            return Ok(Self(code));
        };
        Err(RequestError::invalid(message))
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::identity::PeerId;

    use super::*;

    const PASS: GroupPass = GroupPass { host: PeerId([1; 32]), secret: [2; 16] };

    /// Printed QR codes must survive an upgrade.
    #[test]
    fn codes_of_a_link_never_change() {
        let view = short_forms("pi.local", &PASS);
        assert_eq!(
            [view.link, view.qr_link],
            ["http://pi.local/RDWN-X6R9", "http://pi.local/4HENRD6M63DCEM93"]
        );
    }

    #[test]
    fn typed_forms_match_only_their_own_link() {
        let ShortCodeView { code, link, qr_link, .. } = short_forms("pi.local", &PASS);
        let other = GroupPass { secret: [3; 16], ..PASS };
        let separated = ["", " ", " \u{2013} "].map(|dash| code.replace('-', dash));
        let others = [format!(" {}.\n", code.to_lowercase()), link + "/", qr_link];
        for typed in separated.into_iter().chain(others) {
            let parsed: ShortCode = typed.parse().unwrap();
            assert!(parsed.is_for(&PASS) && !parsed.is_for(&other), "{typed}");
        }
    }

    #[test]
    fn other_lengths_and_look_alikes_are_refused() {
        for typed in ["", "K7HM-3XP", "K7HM-3XPDA", "K7HM-3XP0", "K7HM-3XPÄ", "K7HM-3XÄ"] {
            assert!(typed.parse::<ShortCode>().is_err(), "{typed}");
        }
    }
}
