//! Transactions, chat, direct messages, night records and key rotations.

use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::chain::{SignedTransaction, TableId, Transaction};
use bitcraps_protocol::chat::SignedLine;
use bitcraps_protocol::identity::{Address, Epoch, PeerId, Signature};
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::night::{self, Dossier};
use bitcraps_protocol::wire::{decode, encode};
use serde::Serialize;

use super::{Validity, Verdict, recode};
use crate::oracle::crypto::{has_work, hash, split_signature, unwrap_signed};
use crate::oracle::require;

/// The size limit of the longest kind of transaction, an accusation.
const TRANSACTION_BYTES: usize = 24 << 10;

/// A network key's version, a one-time key, and each member's ciphertext and tag.
type Rotation = (u32, [u8; 32], Vec<(PeerId, [u8; 32], [u8; 16])>);

impl Validity {
    pub(super) fn transaction(&self, signed: &SignedTransaction) -> Verdict {
        let (bytes, signature) = unwrap_signed(signed);
        let Transaction { sender, .. } =
            decode(&bytes, TRANSACTION_BYTES).map_err(|_| "a transaction is malformed")?;
        let is_signed =
            self.verifier.verify(&sender.peer, "transaction", Epoch(0), &bytes, &signature);
        require(is_signed, "a transaction's signature is invalid")
    }

    pub(super) fn line(&self, line: &SignedLine) -> Verdict {
        let ((bytes, signature), (_, author)): (_, (TableId, PeerId)) =
            (split_signature(line), recode(line));
        let is_signed = self.verifier.verify(&author, "chat", Epoch(0), &bytes, &signature);
        require(is_signed, "a line's signature is invalid")
    }

    pub(super) fn letter(&self, letter: &impl Serialize) -> Verdict {
        let (_hops, author): (u8, Address) = recode(letter);
        require(has_work(&author, self.work_bits), "a direct message's author has done no work")?;
        let (bytes, signature) = split_signature(letter);
        let is_signed =
            self.verifier.verify(&author.peer, "letter", Epoch(0), &bytes[1..], &signature);
        require(is_signed, "a direct message's signature is invalid")
    }

    pub(super) fn dossier(&self, dossier: &Dossier) -> Verdict {
        type Signed = night::SignedRecord;
        let (latest, superseded, conflict): (Signed, Option<Signed>, Option<[Signed; 2]>) =
            recode(dossier);
        let night = latest.record().night;
        for signed in [latest].into_iter().chain(superseded).chain(conflict.into_iter().flatten()) {
            require(signed.record().night == night, "a dossier has records of two nights")?;
            let (bytes, signature) = split_signature(&signed);
            let is_signed =
                self.verifier.verify(&night.host, "night-record", Epoch(0), &bytes, &signature);
            require(is_signed, "a night record's signature is invalid")?;
        }
        Ok(())
    }

    /// Checks the keys that a member stores. Their rotation needs f + 1 endorsements.
    pub(crate) fn stored_keys(&self, keys: &StoredKeys) -> Verdict {
        let needed = |validators: usize| (validators - 1) / 3 + 1;
        keys.rotation.iter().try_for_each(|endorsed| self.rotation(endorsed, needed))
    }

    /// Checks that a rotation has the endorsements that are `needed` among the validators.
    pub(super) fn rotation(
        &self,
        endorsed: &impl Serialize,
        needed: fn(usize) -> usize,
    ) -> Verdict {
        let (mut rotation, endorsements): (Rotation, Vec<(ValidatorIndex, Signature)>) =
            recode(endorsed);
        let copies = &mut rotation.2;
        if matches!(&copies[..], [.., supplement, repeated] if supplement == repeated) {
            copies.truncate(copies.len() - 2);
        }
        let is_ordered = copies.is_sorted_by(|one, next| one.0 < next.0)
            && endorsements.is_sorted_by(|one, next| one.0 < next.0);
        require(is_ordered, "a rotation's members or endorsers repeat or are out of order")?;
        let id = encode(&hash("network key rotation id", &rotation));
        self.in_any_epoch(|epoch| {
            let is_enough = endorsements.len() >= needed(self.validators(epoch).len());
            require(is_enough, "a rotation has too few endorsements")?;
            endorsements.iter().try_for_each(|(index, Signature(signature))| {
                let signer = self.validator(epoch, *index)?;
                let is_signed = self.verifier.verify(signer, "rotation", epoch, &id, signature);
                require(is_signed, "an endorsement's signature is invalid")
            })
        })
    }
}
