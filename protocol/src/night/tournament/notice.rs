//! The chat message with a tournament's terms and scores (`docs/formats.md`, Night notices).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::super::term::{parse_key, parse_number};
use super::{Score, Standing, Terms, Tournament};
use crate::chat::TEXT_BYTES;

const PREFIX: &str = "[places] tournament of ";
/// The number of players that fit with keys that are too long to imitate. About 20 fit with short ones.
const LONG_KEY_PLAYERS: usize = 12;

impl Tournament {
    /// Returns the message, with as many players as fit, best first.
    pub(in crate::night) fn notice(&self) -> String {
        let Self { chips, stakes: [first, second, third], come_outs, played, .. } = self;
        let mut notice = format!(
            "{PREFIX}{chips}, stakes {first} {second} {third}, rounds of {come_outs}, played {played}"
        );
        let best = self.standings();
        let digits = if best.len() <= LONG_KEY_PLAYERS { 16 } else { 8 };
        for Standing { key, result: Score { score, missed, mut skipped }, .. } in best {
            // The message has no other way to say that a player gets no place.
            if self.banned.contains(&key) {
                skipped = self.length();
            }
            let part = format!("; {key:.digits$} {score} {missed} {skipped}");
            if notice.len() + part.len() > TEXT_BYTES {
                break;
            }
            notice.push_str(&part);
        }
        notice
    }

    pub(in crate::night) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.strip_prefix(PREFIX)?.split("; ");
        let (chips, rest) = parts.next()?.split_once(", stakes ")?;
        let (stakes, rest) = rest.split_once(", rounds of ")?;
        let (come_outs, played) = rest.split_once(", played ")?;
        let stakes: Vec<_> = stakes.split(' ').map(parse_number).collect::<Option<_>>()?;
        let terms = Terms {
            chips: parse_number(chips)?,
            stakes: stakes.try_into().ok()?,
            come_outs: parse_number(come_outs).filter(|count| *count > 0)?,
            first_roll: 0,
            is_fair: false,
        };
        Some(Self {
            played: parse_number(played)?,
            next_roll: None,
            scores: parts.map(parse_score).collect::<Option<_>>()?,
            ..Self::on(terms)
        })
    }
}

fn parse_score(text: &str) -> Option<(String, Score)> {
    let [key, score, missed, skipped] = text.split(' ').collect::<Vec<_>>().try_into().ok()?;
    let score = Score {
        score: parse_number(score)?,
        missed: parse_number(missed)?,
        skipped: parse_number(skipped)?,
    };
    Some((parse_key(key)?, score))
}
