//! Describes unreachable peers and validators.

use bitcraps_api::{AwayView, ConditionView, UnreachableView};
use bitcraps_tokio::api_client::Client;
use jiff::{Timestamp, ZonedDateTime};

use super::labels::Labels;
use super::{abstention, grouped};

/// Ends the one-line description of a network without a quorum.
const IF_LOST: &str = "If they are gone for good, see `bitcraps network successor --help`.";

/// Replaces that for a light node, which sees only its own links.
const MAY_PLAY_ON: &str = "This light node cannot tell whether they play on without it.";

/// The suggested fix for a light node that receives no blocks.
pub(crate) const LIGHT_ADVICE: &str = "check this machine's connection, and ask a player with a \
    full node for its `status`. If the validators have moved, restart with --peers HOST:PORT";

/// The suggested fix for founders who do not reach each other.
pub(crate) const FOUNDING_ADVICE: &str = "start the other validators, with --peers HOST:PORT. If \
    the network is new, all need the same genesis file, from a single `network new`";

/// Whether the node is a validator without a block, as in a new network.
pub(crate) const fn is_founding(view: &ConditionView) -> bool {
    view.status.height == 0 && view.status.validator.is_some() && view.status.abstains.is_none()
}

/// Formats one line per unreachable peer.
pub(crate) fn unreachable(view: &ConditionView) -> Vec<String> {
    let now = ZonedDateTime::now();
    let line = |it: &UnreachableView| {
        format!("{} since {}: {}", it.endpoint, local_time(it.since_ms, &now), it.reason)
    };
    view.unreachable.iter().map(line).collect()
}

/// The suggested fix for a validator that [`silent`] lists.
pub(crate) const SILENT_ADVICE: &str = "run `doctor` on its machine: it may be catching \
    up, abstaining, or on a network that drops large packets";

/// Formats one line per validator that is connected but does not vote.
pub(crate) async fn silent(client: &Client, view: &ConditionView) -> Vec<String> {
    let labels = Labels::fetch(client, view.silent.iter().map(|it| &it.peer)).await;
    let now = ZonedDateTime::now();
    let line = |it: &AwayView| {
        let (name, since) = (labels.of(&it.peer), local_time(it.since_ms, &now));
        format!("validator {name} is connected, but has not voted since {since}")
    };
    view.silent.iter().map(line).collect()
}

/// Describes what blocks progress: the labels of the unreachable validators if there is no quorum,
/// otherwise the node's own explanation.
pub(crate) async fn waiting_for_whom(client: &Client, view: &ConditionView) -> String {
    if view.status.waiting_for.is_empty() { String::new() } else { obstacle(client, view).await }
}

/// Like [`waiting_for_whom`], but names missing validators even if the node is idle.
pub(crate) async fn obstacle(client: &Client, view: &ConditionView) -> String {
    let away: Vec<_> = view.away.iter().map(|away| &away.peer).collect();
    sentence(view, &Labels::fetch(client, away).await, &ZonedDateTime::now())
}

fn sentence(view: &ConditionView, labels: &Labels, now: &ZonedDateTime) -> String {
    let status = &view.status;
    let here = usize::from(status.validators).saturating_sub(view.away.len());
    let needed = usize::from(status.quorum).saturating_sub(here);
    // This node's own problems take priority.
    let own_trouble = status.halted.is_some() || status.abstains.is_some();
    let is_left_out = status.private.as_ref().is_some_and(|private| private.left_out);
    if needed == 0 || own_trouble || is_left_out {
        return abstention::abstention(&status.waiting_for, view);
    }
    let name = |away: &AwayView| {
        format!(
            "{} (not reachable since {})",
            labels.of(&away.peer),
            local_time(away.since_ms, now)
        )
    };
    let names: Vec<String> = view.away.iter().map(name).collect();
    let any = if needed < names.len() { format!("{needed} of: ") } else { String::new() };
    let next = if status.light {
        MAY_PLAY_ON
    } else if is_founding(view) {
        "This node has no block yet."
    } else {
        IF_LOST
    };
    format!("Waiting for {any}{}. {next}", names.join(", "))
}

/// Returns by how many the voting validators exceed the quorum; negative if they fall short.
pub(crate) fn spare_votes(view: &ConditionView) -> i64 {
    let status = &view.status;
    let missing = view.away.len() + view.silent.len() + usize::from(status.abstains.is_some());
    let voting = usize::from(status.validators).saturating_sub(missing);
    i64::try_from(voting).unwrap_or(i64::MAX) - i64::from(status.quorum)
}

/// Explains a network without a quorum and the ways out; empty while there is a quorum.
pub(crate) fn advice(view: &ConditionView) -> String {
    let status = &view.status;
    let here = usize::from(status.validators).saturating_sub(view.away.len());
    let is_left_out = status.private.as_ref().is_some_and(|private| private.left_out);
    let mut reasons = view.life.iter().flat_map(|life| &life.reasons);
    if reasons.clone().any(|reason| reason.part == "isolation") {
        return String::new();
    }
    // Blocks can reach a player from validators that it does not see.
    let is_served = status.validator.is_none() && reasons.all(|reason| reason.part != "blocks");
    let is_cut_off = status.light && status.peers.is_empty();
    let has_blocks = here >= usize::from(status.quorum) || is_served && !is_cut_off;
    if has_blocks || status.halted.is_some() || is_left_out {
        return String::new();
    }
    if status.light {
        let cause =
            if is_cut_off { "reaches no peer" } else { "gets no new blocks from its peers" };
        return format!(
            "this light node {cause}, so its figures are those of block {}\n  {LIGHT_ADVICE}\n",
            grouped(status.height)
        );
    }
    if is_founding(view) {
        let (all, needed) = (status.validators, status.quorum);
        return format!(
            "this node reaches {here} of {all} validators, and {needed} are needed: \
             {FOUNDING_ADVICE}\n"
        );
    }
    format!(
        "this node reaches {here} of {} validators, and {} are needed: nothing becomes final, and \
         all chips stay as of block {}\n  \
         if they are offline: check the connection and start them; play then resumes\n  \
         if they run, but this node lacks their addresses: restart it with --peers HOST:PORT\n  \
         if a machine is lost: restore its key elsewhere from its 24 words, with `key import`\n  \
         if their keys are lost: this network cannot continue. Carry all balances over to a new \
         one: bitcraps network successor --help\n",
        status.validators,
        status.quorum,
        grouped(status.height)
    )
}

/// Formats a local time, with the date unless it is today.
pub(super) fn local_time(unix_ms: u64, now: &ZonedDateTime) -> String {
    let at = i64::try_from(unix_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let Some(at) = at else { return "an unknown time".into() };
    let at = at.to_zoned_datetime(now.time_zone().clone());
    let format = if at.date() == now.date() { "%H:%M" } else { "%H:%M on %-d %B %Y" };
    at.strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;
    use serde_json::json;

    use super::*;

    /// The condition of a node that reaches all validators except those in `away`.
    fn condition(quorum: u16, away: &[(u16, &str, u64)]) -> ConditionView {
        let away = away.iter().map(|(validator, peer, since_ms)| {
            json!({"validator": validator, "peer": peer, "since_ms": since_ms})
        });
        let dice = json!({"version": 0, "members": 4, "usable_shares": 4, "state": ""});
        let view = json!({
            "address": "", "peer": "", "network": "", "name": "", "validator": 0, "validators": 4,
            "quorum": quorum, "tolerated_faults": 1, "epoch": 0, "view": 9, "height": 8,
            "block": "", "state_root": "", "time_ms": 0, "peers": [], "waiting_transactions": 1,
            "insecure_dealer": false, "dice_threshold": 2, "dice": dice, "waiting_for": "votes",
            "abstains": null, "halted": null, "away": away.collect::<Vec<_>>(),
        });
        serde_json::from_value(view).unwrap()
    }

    #[test]
    fn unreachable_validators_are_listed_only_without_a_quorum() {
        let now = Timestamp::from_second(1_800_000_000).unwrap().to_zoned_datetime(TimeZone::UTC);
        let (at, yesterday) = (1_799_999_000_000, 1_799_900_000_000);
        let (anna, bert) = ((1, "aaaaaaaa11", at), (2, "bbbbbbbb22", yesterday));
        assert_eq!(
            sentence(&condition(3, &[anna]), &Labels::default(), &now),
            "votes",
            "three are enough"
        );
        assert_eq!(
            sentence(&condition(4, &[anna]), &Labels::default(), &now),
            format!("Waiting for aaaaaaaa (not reachable since 07:43). {IF_LOST}")
        );
        assert_eq!(
            sentence(&condition(3, &[anna, bert]), &Labels::default(), &now),
            format!(
                "Waiting for 1 of: aaaaaaaa (not reachable since 07:43), bbbbbbbb (not reachable since \
             04:13 on 14 January 2027). {IF_LOST}"
            )
        );
        assert_eq!(advice(&condition(3, &[anna])), "");
        assert!(advice(&condition(3, &[anna, bert])).starts_with("this node reaches 2 of 4"));
        let mut distant_player = condition(3, &[anna, bert]);
        distant_player.status.validator = None;
        assert_eq!(advice(&distant_player), "");
    }

    #[test]
    fn light_node_without_peers_does_not_say_that_the_network_has_stopped() {
        let now = Timestamp::from_second(1_800_000_000).unwrap().to_zoned_datetime(TimeZone::UTC);
        let mut view = condition(3, &[0, 1, 2, 3].map(|index| (index, "aaaaaaaa11", 0)));
        (view.status.light, view.status.validator) = (true, None);
        assert!(sentence(&view, &Labels::default(), &now).ends_with(MAY_PLAY_ON));
        assert_eq!(
            advice(&view),
            format!(
                "this light node reaches no peer, so its figures are those of block 8\n  \
                 {LIGHT_ADVICE}\n"
            )
        );
    }
}
