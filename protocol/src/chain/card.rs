//! Validator cards: the token that a prospective validator gives to the network's creator.

use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::beacon::{Possession, SealingKey, SealingSecret};
use crate::identity::{Address, Context, Domain, Epoch, Keypair, ProofOfWork, Signature};
use crate::wire::{ArmorError, Hash, armor, encode, read_armored};

const PREFIX: &str = "card1";

/// Maximum encoded size, rounded up: two keys, proofs of work and possession, and a signature.
const CARD_BYTES: usize = 512;

/// A prospective validator's identity, with the key to which its DKG shares are encrypted. It is
/// displayed as a single token that begins with `card1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidatorCard {
    /// The identity with its proof of work.
    pub address: Address,
    /// The key that its shares are encrypted to in epoch 0.
    pub sealing: SealingKey,
    /// Proof that it knows the secret of that key.
    pub possession: Possession,
    signature: Signature,
}

/// The reason why a card is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CardError {
    /// Its proof of work has too few zero bits.
    #[error("its address has too little proof of work")]
    TooLittleWork,
    /// It does not prove knowledge of the sealing key's secret.
    #[error("its proof of possession of the sealing key is invalid")]
    Possession,
    /// Its identity did not sign it.
    #[error("its signature is invalid")]
    Signature,
}

impl ValidatorCard {
    /// Creates the card of `keypair`, whose proof of work is `proof`.
    pub fn new(keypair: &Keypair, proof: ProofOfWork) -> Self {
        let secret = SealingSecret::of(keypair);
        let peer = keypair.peer();
        let address = Address { peer, proof };
        let (sealing, possession) = (secret.public(), secret.possession(peer));
        let signed = signed_bytes(&address, &sealing, &possession);
        let signature = keypair.sign(Domain::Card, &CONTEXT, &signed);
        Self { address, sealing, possession, signature }
    }

    /// Checks the card for a network that requires `bits` of proof of work.
    pub fn check(&self, bits: u8) -> Result<(), CardError> {
        if !self.address.is_worth(bits) {
            return Err(CardError::TooLittleWork);
        }
        let signed = signed_bytes(&self.address, &self.sealing, &self.possession);
        let peer = self.address.peer;
        peer.verify(Domain::Card, &CONTEXT, &signed, &self.signature)
            .map_err(|_| CardError::Signature)?;
        self.possession.verify(self.sealing, peer).map_err(|_| CardError::Possession)
    }
}

/// Cards are signed before the network exists.
const CONTEXT: Context = Context { network: Hash([0; 32]), epoch: Epoch(0) };

fn signed_bytes(address: &Address, sealing: &SealingKey, possession: &Possession) -> Vec<u8> {
    encode(&(address, sealing, possession))
}

impl fmt::Display for ValidatorCard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&armor(PREFIX, &encode(self)))
    }
}

impl FromStr for ValidatorCard {
    type Err = ArmorError;

    fn from_str(text: &str) -> Result<Self, ArmorError> {
        read_armored(PREFIX, text, CARD_BYTES)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn a_card_is_one_word_and_a_forged_one_is_refused() {
        let keypair = Keypair::from_seed([1; 32]);
        let card = ValidatorCard::new(&keypair, ProofOfWork::mine(keypair.peer(), 4));
        assert_eq!(card.check(4), Ok(()));
        assert_eq!(card.to_string().parse(), Ok(card));
        assert_eq!(card.check(64), Err(CardError::TooLittleWork));

        let other = ValidatorCard::new(&Keypair::from_seed([2; 32]), ProofOfWork(0));
        let forged = ValidatorCard { sealing: other.sealing, ..card };
        assert_eq!(forged.check(4), Err(CardError::Signature));
        let signed = encode(&(forged.address, forged.sealing, forged.possession));
        let signature = keypair.sign(Domain::Card, &CONTEXT, &signed);
        assert_eq!(ValidatorCard { signature, ..forged }.check(4), Err(CardError::Possession));
    }
}
