//! A text buffer on the stack for bet names and ratios. A table's encoding contains hundreds of
//! them, and `core::fmt` would take most of its time.

/// Enough for the longest bet name.
const CAPACITY: usize = 24;

#[derive(Default)]
pub(super) struct ShortText {
    bytes: [u8; CAPACITY],
    len: usize,
}

impl ShortText {
    #[inline]
    pub(super) fn push(&mut self, text: &str) -> &mut Self {
        let end = self.len + text.len();
        self.bytes[self.len..end].copy_from_slice(text.as_bytes());
        self.len = end;
        self
    }

    /// Appends a number in decimal.
    pub(super) fn push_number(&mut self, number: u32) -> &mut Self {
        let end = self.len + number.max(1).ilog10() as usize + 1;
        let mut rest = number;
        for digit in self.bytes[self.len..end].iter_mut().rev() {
            *digit = b'0' + (rest % 10) as u8;
            rest /= 10;
        }
        self.len = end;
        self
    }

    pub(super) fn as_str(&self) -> &str {
        str::from_utf8(&self.bytes[..self.len]).expect("only strings and digits are appended")
    }
}
