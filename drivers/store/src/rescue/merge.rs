//! Chooses the [states](GameState) that a restore merges, and their order. It does no I/O.

use super::facts::{BOT_KEYS, Facts};
use super::released;
use super::state::{BLANK, GameState, Privacy, Record};
use crate::backup::attachment::Attachment;
use crate::data_dir::layout::{self, GAME_STATE, GROUP_LINK, NETWORK_KEYS, PRIVACY_UNKNOWN, Rule};

/// Returns the state of the data directory.
pub(super) fn own(facts: &Facts) -> GameState {
    let mut state = GameState::new(own_record(facts), facts.files.clone(), facts.own_blocks());
    let is_setting = |(name, rule): (String, Rule)| {
        matches!(rule, Rule::Newer | Rule::WithBlocks) && facts.has(&name)
    };
    if state.date.is_none() && !layout::attached().any(is_setting) {
        state.date = Some(BLANK);
    }
    state.keeps_settings |= state.date.is_none();
    state
}

pub(super) fn own_record(facts: &Facts) -> Record {
    let mut record = Record::of(&facts.files, released::assumed_privacy(facts), facts.own_blocks());
    let is_unreadable = |name| facts.unreadable.contains_key(name);
    if is_unreadable(NETWORK_KEYS) {
        record.privacy = Some(Privacy::Private);
    } else if is_unreadable(GAME_STATE) || is_unreadable(PRIVACY_UNKNOWN) {
        record.privacy = facts.files.get(NETWORK_KEYS).map(Privacy::of_keys);
    }
    record
}

/// Merges it with the state of the backup whose blocks are restored, if any.
pub(super) fn with_basis(facts: &Facts) -> GameState {
    let mut state = own(facts);
    let Some(basis) = &facts.basis else { return state };
    if basis.is_fork {
        (state.date, state.gap) = (Some(BLANK), None);
    }
    basis.state.iter().fold(state, GameState::merge).beside(basis.date)
}

/// Merges that with all other copies, and with the secrets in a `link`.
pub(super) fn with_all(facts: &Facts, link: Option<&Attachment>) -> GameState {
    let state = facts.overdue.iter().fold(with_basis(facts), GameState::merge);
    let copies = || facts.copies.iter().map(|(_, copy)| copy);
    // The other copies may be of a branch that the game has left, so they only add what is missing.
    // A whole backup lacks settings on purpose.
    let is_whole = state.gap.is_none() && facts.basis.as_ref().is_some_and(|it| it.state.is_some());
    let settings = layout::attached().filter(|(_, rule)| {
        is_whole && matches!(rule, Rule::UnionIfNewer | Rule::Newer | Rule::WithBlocks)
    });
    let settings: Vec<_> = settings.map(|(name, _)| name).collect();
    let undated = copies().cloned().map(|mut copy| {
        copy.files.0.retain(|name, _| !settings.contains(name));
        GameState { date: None, ..copy }
    });

    // Up to 0.8.0, a game of unknown privacy could start, and printed links without a key.
    let has_run_in_doubt =
        |it: &GameState| it.privacy.is_none() && it.files.get(GROUP_LINK).is_some();
    let is_link_proof = !has_run_in_doubt(&own(facts)) && !copies().any(has_run_in_doubt);
    let bot = facts.files.get(BOT_KEYS).filter(|keys| !keys.is_empty());
    let bot = bot.map(|keys| Attachment([(NETWORK_KEYS.into(), keys.to_vec())].into()));
    let secrets = link.cloned().into_iter().chain(bot).map(|files| {
        let privacy = files.get(NETWORK_KEYS).map(Privacy::of_keys);
        let privacy = privacy.or(is_link_proof.then_some(Privacy::Public));
        GameState { privacy, files, ..GameState::default() }
    });
    undated.chain(secrets).fold(state, |state, other| state.merge(&other))
}
