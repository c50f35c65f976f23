//! Renders a ticket as a QR code of half-block characters.

use anyhow::Context as _;
use qrcode::render::unicode::Dense1x2;
use qrcode::{EcLevel, QrCode};

/// Renders a ticket, or a link to `page` with it, light on dark at two modules per character. Upper
/// case encodes most compactly; tickets and host names are case-insensitive, but paths are not.
pub(crate) fn code(page: Option<&str>, ticket: &str) -> anyhow::Result<String> {
    let mut text = ticket.to_uppercase();
    if let Some(page) = page {
        let has_path = page.matches('/').count() > 3;
        let page = if has_path { page.to_owned() } else { page.to_uppercase() };
        text = format!("{page}#{text}");
    }
    let code = QrCode::with_error_correction_level(text, EcLevel::L);
    let code = code.context("the ticket is too long for a QR code")?;
    let mut image = code.render::<Dense1x2>();
    Ok(image.dark_color(Dense1x2::Light).light_color(Dense1x2::Dark).build())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_ticket_fits_72_columns_and_36_lines() {
        let ticket = format!("ticket1{}", "a7".repeat(150));
        let code = code(None, &ticket).unwrap();
        let lines: Vec<_> = code.lines().collect();
        assert!(lines.len() <= 36 && lines.iter().all(|line| line.chars().count() <= 72));
        assert!(lines.iter().any(|line| line.contains('▀')));
    }

    #[test]
    fn oversized_ticket_is_an_error() {
        assert!(code(None, &"a".repeat(5_000)).is_err());
    }
}
