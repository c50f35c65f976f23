//! Tells players what the dice are waiting for while no table can roll.

use std::time::Duration;

use bitcraps_api::ConditionView;
use bitcraps_tokio::api_client::Client;

use super::absence;
use super::labels::Labels;

/// The time after which a roll that is due counts as late.
pub(crate) const LATE_AFTER: Duration = Duration::from_secs(5);
/// A light node's message. The wait is the validators' policy, of which it gets no proof.
pub(crate) const LATE: &str =
    "The roll is late. New dice can take a minute or two if a validator is off.";

/// Describes the wait in one line. Without a quorum there is none, because time will not end it.
pub(crate) async fn describe(client: &Client, view: &ConditionView) -> Option<String> {
    let wait = view.dice_wait.as_ref().filter(|_| absence::spare_votes(view) >= 0)?;
    let mut absent = view.away.iter().chain(&view.silent);
    let who = match wait.validators[..] {
        [] => "the validators".to_owned(),
        [index] => match absent.find(|it| it.validator == index) {
            Some(it) => {
                format!("{}'s computer", Labels::fetch(client, [&it.peer]).await.of(&it.peer))
            }
            None => format!("validator {index}"),
        },
        ref several => format!("{} validators", several.len()),
    };
    let left = wait.remaining_ms.map(|ms| format!(" At most {} s more.", ms.div_ceil(1000)));
    let left = left.unwrap_or_default();
    Some(match wait.cause.as_str() {
        "key_generation" => format!("New dice are being made. Waiting for {who}.{left}"),
        _ => format!("The new dice wait for a check by {who}.{left}"),
    })
}
