//! Text formatting of the status, tables and transaction outcomes.

use std::fmt::Write as _;

use bitcraps_api::{
    DiceView, GatewayView, MarkView, Path, PeerView, PluginView, RouteView, SeatView, StatusView,
    TableSummary, TableView, TransactionState, TransactionView,
};
use bitcraps_protocol::night::counted;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::labels::Labels;
use super::names::short;
use super::{grouped, hosting, plain, quantity};

pub(super) const ROLLS: usize = 12;

/// The notice on a table that a node shows while it is cut off or behind.
pub(crate) const STALE: &str = "This table may be out of date.";

/// The warning shown wherever the dice key came from a trusted dealer.
pub(crate) const INSECURE: &str =
    "INSECURE: the network's creator could predict every roll; play money only";

pub(crate) fn plugin(view: &PluginView) -> String {
    let mut text = format!("plugin {}: {}", view.name, view.state);
    if view.state == "waiting" {
        text.push_str(" to restart");
    }
    if view.restarts > 0 {
        text.push_str(&format!(", restarts: {}", view.restarts));
    }
    if let Some(left) = view.left {
        text.push_str(&format!(", {} of budget left", quantity(left, "chip")));
    }
    if view.unread_since_ms.is_some() {
        text.push_str(", not reading events");
    }
    if let Some(reason) = &view.reason {
        text.push_str(&format!("; last failure: {reason}"));
    }
    text
}

pub(crate) fn status(view: &StatusView, routes: &[RouteView], labels: &Labels) -> String {
    let mut text = String::new();
    let role = match view.validator {
        Some(_) if view.validators == 1 => "the only validator".to_owned(),
        Some(index) => format!("validator {index} of {} (zero-based)", view.validators),
        None if view.light => "light node: follows headers only, and never votes".to_owned(),
        None => "player, not a validator".to_owned(),
    };
    if let Some(relay) = &view.relay {
        let role = "relay: forwards encrypted traffic that it cannot read";
        line(&mut text, "address", &view.address);
        line(&mut text, "network", short(&view.network));
        line(&mut text, "role", role);
        let relayed = format!(
            "{}, {} dropped over the rate limit",
            counted(relay.carried, "message"),
            relay.refused
        );
        line(&mut text, "relayed", &relayed);
        line(&mut text, "peers", &view.peers.len().to_string());
        view.peers.iter().for_each(|it| line(&mut text, "", &peer(it, routes, labels)));
        if !view.waiting_for.is_empty() {
            line(&mut text, "waiting", &view.waiting_for);
        }
        return text;
    }
    line(&mut text, "address", &view.address);
    line(&mut text, "network", &format!("{} ({})", view.name, short(&view.network)));
    line(&mut text, "role", &role);
    let faults = match view.tolerated_faults {
        0 => "tolerates no faults".to_owned(),
        faults => format!("tolerates {faults} faulty or dishonest"),
    };
    line(
        &mut text,
        "quorum",
        &format!("{} of {}; {faults}", view.quorum, counted(view.validators, "validator")),
    );
    let tip = format!("{}, view {}, state {}", view.height, view.view, short(&view.state_root));
    line(&mut text, "height", &tip);
    let dice = if view.insecure_dealer { INSECURE.to_owned() } else { dice_key(&view.dice) };
    line(&mut text, "dice", &dice);
    if let Some(trust) = view.trust() {
        line(&mut text, "trust", &trust.dice);
        line(&mut text, "", &trust.availability);
    }
    let linked = view.peers.iter().filter(|peer| peer.path != Path::Relayed).count();
    line(&mut text, "peers", &linked.to_string());
    for it in &view.peers {
        line(&mut text, "", &peer(it, routes, labels));
    }
    if let Some(private) = &view.private {
        line(&mut text, "private", &format!("network key {}", private.version));
        for it in &private.pending {
            let (by, needed) = (it.endorsed_by.len(), private.endorsements_needed);
            let members = it.members.iter().map(|member| labels.of(member)).collect::<Vec<_>>();
            line(&mut text, "proposed", &format!("network key {}", it.id));
            line(&mut text, "", &format!("approved by {by} of the {needed} validators required"));
            line(&mut text, "", &format!("for {}", members.join(", ")));
        }
    }
    for (name, patterns) in [("allowed", &view.allow), ("denied", &view.deny)] {
        if !patterns.is_empty() {
            line(&mut text, name, &patterns.join(", "));
        }
    }
    for (index, ban) in view.bans.iter().enumerate() {
        let name = if index == 0 { "banned" } else { "" };
        line(&mut text, name, &format!("{}, {} s left", ban.culprit, ban.seconds));
    }
    if view.waiting_transactions > 0 {
        line(&mut text, "pending", &counted(view.waiting_transactions, "transaction"));
    }
    if !view.waiting_for.is_empty() {
        line(&mut text, "waiting", &view.waiting_for);
    }
    if let Some(reason) = &view.halted {
        line(&mut text, "HALTED", reason);
    }
    text
}

/// Describes the dice key. The node's own summary is worded for several validators.
pub(crate) fn dice_key(view: &DiceView) -> String {
    match (view.members, view.usable_shares) {
        (1, 1) => "in use: the only validator makes every roll".to_owned(),
        _ => view.state.clone(),
    }
}

/// Formats the state of each gateway, with the node's own address there.
pub(crate) fn gateways(views: &[GatewayView]) -> String {
    let mut text = String::new();
    for view in views {
        let state = match &view.problem {
            Some(problem) => format!("{}; {}", problem.reason, problem.next),
            None if view.connected => "connected".to_owned(),
            None => "connecting".to_owned(),
        };
        line(&mut text, "gateway", &format!("{}: {state}", view.gateway));
        line(&mut text, "", &format!("this node is {}", view.endpoint));
    }
    text
}

/// Formats a peer with its transport and round-trip time.
fn peer(view: &PeerView, routes: &[RouteView], labels: &Labels) -> String {
    let role = view.validator.map_or(String::new(), |index| format!(", validator {index}"));
    let way = match view.path {
        Path::Tcp => format!("at {}, tcp", view.endpoint),
        Path::Ble => format!("at {}, ble", view.endpoint),
        Path::Relayed => "relayed".to_owned(),
        Path::Other => match routes.iter().find(|route| route.is_of(view)) {
            Some(route) if route.is_direct() => "direct, over iroh".to_owned(),
            Some(_) => {
                let gateway = view.endpoint.split_once('@').map_or("", |(_, gateway)| gateway);
                format!("relayed by the gateway {gateway}")
            }
            None => format!("at {}", view.endpoint),
        },
    };
    let tenths = view.round_trip_us.map(|micros| micros.div_ceil(100));
    let time = tenths.map_or(String::new(), |it| format!(", {}.{} ms", it / 10, it % 10));
    let points = match view.points {
        0 => String::new(),
        points => format!(", {points} penalty points (banned at 100)"),
    };
    format!("{} {way}{time}{role}{points}", labels.of(&view.peer))
}

pub(crate) fn tables(tables: &[TableSummary]) -> String {
    if tables.is_empty() {
        return "no open tables; open one with: bitcraps table open NAME BANK".into();
    }
    let lines = tables.iter().map(|table| {
        let state = hosting::state(table).map_or(String::new(), |state| format!("  ({state})"));
        let puck = table.point.map_or("come-out".into(), |point| format!("point {point}"));
        format!(
            "{:>4}  {} bank {:>12}  {} seated  roll {}  {puck}{state}",
            table.id,
            super::padded(&table.name, 20),
            grouped(table.bank),
            table.seats,
            table.round,
        )
    });
    let warning = tables.iter().any(|table| table.insecure_dealer);
    let warning = warning.then(|| format!("dice are {INSECURE}"));
    lines.chain(warning).collect::<Vec<_>>().join("\n")
}

/// Formats a table, with at most `seat_lines` lines for its seats. `name` labels a player's key.
pub(crate) fn table(
    view: &TableView,
    name: impl Fn(&str) -> String,
    seat_lines: usize,
    waiting_for: &str,
) -> String {
    let mut text = String::new();
    let puck = view.point.map_or("come-out".into(), |point| format!("point {point}"));
    let state = if view.rolling { ", the dice are in the air" } else { "" };
    line(&mut text, "table", &format!("{} \"{}\"", view.id, view.name));
    line(&mut text, "roll", &format!("{}, {puck}{state}", view.round));
    let bank = format!(
        "{}, owned by {}, {} reserved for bets",
        grouped(view.bank),
        name(&view.owner),
        grouped(view.reserved)
    );
    line(&mut text, "bank", &bank);
    if view.insecure_dealer {
        line(&mut text, "dice", INSECURE);
    }
    let shooter = view.shooter.as_deref().map_or("nobody".into(), &name);
    line(&mut text, "shooter", &shooter);
    let seats = view.seats.len();
    let shown = if seats > seat_lines { seat_lines.saturating_sub(1) } else { seats };
    for (index, seat) in view.seats.iter().take(shown).enumerate() {
        let label = if index == 0 { "seats" } else { "" };
        line(&mut text, label, &seat_line(view, seat, &name(&seat.player)));
    }
    if shown < seats {
        line(&mut text, "", &format!("and {} more", seats - shown));
    }
    let newest = view.history.len().saturating_sub(ROLLS);
    let rolls = view.history[newest..].iter().map(|[first, second]| format!("{first}-{second}"));
    let rolls: Vec<_> = rolls.collect();
    if !rolls.is_empty() {
        line(&mut text, "rolled", &rolls.join("  "));
    }
    if !waiting_for.is_empty() {
        line(&mut text, "waiting", waiting_for);
    }
    text
}

pub(crate) fn transaction(view: &TransactionView) -> String {
    match &view.state {
        TransactionState::Final { height, table, dice } => {
            let mut text = format!("final in block {height}");
            if let Some(table) = table {
                write!(text, ": table {table}").expect("writing to a string cannot fail");
            }
            if let Some(dice) = dice {
                text = format!("{}   ({text})", dice_text(*dice));
            }
            text
        }
        TransactionState::Failed { reason } => format!("failed: {reason}"),
        TransactionState::Waiting { .. } | TransactionState::Unknown => view.id.clone(),
    }
}

/// Formats a seat with its bets; `name` is the player's display name.
pub(super) fn seat_line(table: &TableView, seat: &SeatView, name: &str) -> String {
    let ready = if seat.ready { ", ready" } else { "" };
    let leaving = if seat.leaving { ", leaving" } else { "" };
    let bets = table.bets.iter().filter(|bet| bet.player == seat.player).map(|bet| {
        let off = if bet.working { "" } else { " (off)" };
        format!("{} {}{off}", bet.bet, grouped(bet.amount))
    });
    format!("{name}{ready}{leaving}: {}", bets.collect::<Vec<_>>().join(", "))
}

pub(crate) fn dice_text([first, second]: [u8; 2]) -> String {
    format!("{first}-{second} = {}", first + second)
}

pub(crate) fn mark(marked: &MarkView) -> String {
    format!("marked: {} {}", plain(&marked.validator.called), marked.what)
}

pub(super) fn line(text: &mut String, label: &str, value: &str) {
    writeln!(text, "{label:<9} {value}").expect("writing to a string cannot fail");
}

/// Formats a Unix time as the local date and time.
pub(crate) fn local_time(unix_ms: u64) -> String {
    let time = i64::try_from(unix_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let time = time.unwrap_or(Timestamp::MAX).to_zoned_datetime(TimeZone::system());
    time.strftime("%F %H:%M").to_string()
}
