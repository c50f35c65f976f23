//! Players who apply to become validators (`docs/games.md`, A1 to A4). An application only
//! publishes a card; validators still propose and approve the change.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::GameRejection;
use crate::chain::execute::Execution;
use crate::chain::{Rejection, StateEntry, StateKey, ValidatorCard};
use crate::craps::Chips;
use crate::identity::PeerId;
use crate::time::BlockTime;
use crate::wire::List;

/// Maximum number of applicants.
pub const APPLICANTS: usize = 32;

/// The lifetime of an application: one day of block time.
pub const APPLICATION_MS: u64 = 24 * 3_600_000;

/// The applications, oldest first. Expired ones remain until the list next changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applicants(List<Applicant, APPLICANTS>);

/// A player who has applied to become a validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applicant {
    /// Its verified card.
    pub card: ValidatorCard,
    /// The block time at which the application expires.
    pub expires: BlockTime,
}

impl Applicants {
    /// The applications that have not expired at `time`, oldest first.
    pub fn current(&self, time: BlockTime) -> impl Iterator<Item = &Applicant> {
        self.0.iter().filter(move |applicant| time < applicant.expires)
    }
}

impl Applicant {
    /// The applicant's key.
    pub const fn peer(&self) -> PeerId {
        self.card.address.peer
    }
}

impl Execution<'_> {
    pub(super) fn apply_as_validator(
        &mut self,
        sender: PeerId,
        card: &ValidatorCard,
    ) -> Result<(), Rejection> {
        if card.address.peer != sender {
            return Err(GameRejection::NotYourCard.into());
        }
        if self.is_validator(&sender) {
            return Err(GameRejection::AlreadyValidator.into());
        }
        let balance = |peer: PeerId| self.writes.account(&peer).unwrap_or_default().balance;
        if balance(sender) == Chips::ZERO {
            return Err(GameRejection::NoChips.into());
        }
        let mut applicants = self.current_applicants();
        applicants.retain(|applicant| applicant.peer() != sender);
        if applicants.len() >= APPLICANTS {
            // Current balances count, so the same chips cannot hold several entries.
            let balances = applicants.iter().map(|applicant| balance(applicant.peer())).zip(0..);
            match balances.min() {
                Some((chips, poorest)) if chips < balance(sender) => applicants.remove(poorest),
                Some(_) | None => return Err(GameRejection::TooManyApplicants.into()),
            };
        }
        card.check(self.terms.proof_of_work_bits).map_err(GameRejection::BadCard)?;
        let expires = self.slot.time.plus_millis(APPLICATION_MS);
        applicants.push(Applicant { card: *card, expires });
        self.set_applicants(applicants);
        Ok(())
    }

    pub(super) fn remove_applicant(
        &mut self,
        sender: PeerId,
        applicant: PeerId,
    ) -> Result<(), Rejection> {
        if sender != applicant && !self.is_validator(&sender) {
            return Err(Rejection::NotAValidator);
        }
        let mut applicants = self.current_applicants();
        let index = applicants.iter().position(|listed| listed.peer() == applicant);
        applicants.remove(index.ok_or(GameRejection::NoApplication)?);
        self.set_applicants(applicants);
        Ok(())
    }

    /// Runs when an epoch opens: removes the applicants that have become validators.
    pub(in crate::chain) fn prune_applicants(&mut self) {
        if self.writes.entry(&StateKey::Applicants).is_some() {
            let mut applicants = self.current_applicants();
            applicants.retain(|applicant| !self.is_validator(&applicant.peer()));
            self.set_applicants(applicants);
        }
    }

    fn is_validator(&self, peer: &PeerId) -> bool {
        self.writes.reconfiguration().is_some_and(|reconfiguration| reconfiguration.has(peer))
    }

    fn current_applicants(&self) -> Vec<Applicant> {
        let entry = self.writes.entry(&StateKey::Applicants).and_then(StateEntry::applicants);
        entry
            .into_iter()
            .flat_map(|applicants| applicants.current(self.slot.time))
            .copied()
            .collect()
    }

    fn set_applicants(&mut self, applicants: Vec<Applicant>) {
        if applicants.is_empty() {
            return self.writes.remove(StateKey::Applicants);
        }
        let applicants = Applicants(List::new(applicants).expect("room is made before adding"));
        self.writes.set(StateKey::Applicants, StateEntry::Applicants(applicants));
    }
}
