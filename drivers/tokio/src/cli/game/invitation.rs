//! A game's group invitation: its terms, whether it needs approval, and its short code.

use bitcraps_api::group::{GroupInvitationView, ShortCodeView};
use bitcraps_tokio::api_client::Client;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::cli::output::quantity;

/// Returns the short code of the invitation that this node is known to have, if there is one.
pub(crate) async fn short_code(client: &Client) -> Option<ShortCodeView> {
    client.current_invitation().await.ok()?.short_code
}

/// Returns the choice that `--approve` or `--no-approve` makes, if either is given.
pub(crate) fn approval(approve: bool, no_approve: bool) -> Option<bool> {
    (approve || no_approve).then_some(approve)
}

/// Describes a group invitation's terms and budget.
pub(crate) fn terms(invitation: &GroupInvitationView) -> String {
    let GroupInvitationView { table, buy_in, places, budget, expires_ms, .. } = *invitation;
    let expires =
        i64::try_from(expires_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let expires = expires.unwrap_or(Timestamp::MAX).to_zoned_datetime(TimeZone::system());
    format!(
        "{} link admits up to {places} new {} to table {table} until {}{}\n\
         each gets {} once; a leaked link costs at most {}",
        if invitation.is_new_link { "this new" } else { "the" },
        if places == 1 { "player" } else { "players" },
        expires.strftime("%Y-%m-%d %H:%M"),
        if invitation.needs_approval { ", with your approval" } else { "" },
        quantity(buy_in, "chip"),
        quantity(budget, "chip")
    )
}
