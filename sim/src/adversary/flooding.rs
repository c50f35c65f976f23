//! Floods of transactions from puppets: accounts with one chip each, which a hostile validator funds.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Nonce, Operation, Transaction};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, limits};

use super::Hostile;

/// The number of puppets. Together they can send more than the checks allow to stay pending.
pub(super) const PUPPETS: u64 = 48;

/// Number of puppets that send valid transactions.
pub(crate) const PAYING_PUPPETS: u64 = 4;

/// Maximum number of floods per process, which keeps a run short.
const FLOODS: u64 = 2 * PUPPETS;

/// Every node relays a flood over many links, so larger networks get fewer.
fn max_floods(validators: usize) -> u64 {
    (FLOODS * 50 / (validators as u64).pow(2).max(1)).clamp(1, FLOODS)
}

/// Returns the key of a puppet. All hostile validators share them.
pub(crate) fn puppet(index: u64) -> Keypair {
    Keypair::from_seed(Hash::of("bitcraps-sim 2026 puppet", &index).0)
}

impl Hostile {
    /// Has the next of the first `puppets` pay itself `amount` as often as its nonces allow. More than
    /// one chip can never be executed.
    pub(super) fn flood(&mut self, now: Time, puppets: u64, amount: Chips) {
        if self.floods >= max_floods(self.forger.validators.len()) {
            return;
        }
        let keypair = puppet(self.floods % puppets);
        let Some(account) = self.inner[0].state().account(&keypair.peer()) else {
            return self.fund_puppets(now);
        };
        let sender = self.address_of(&keypair);
        for nonce in (1..=limits::NONCE_GAP).map(|step| Nonce(account.nonce.0 + step)) {
            self.send_transfer(now, (&keypair, sender), nonce, sender, amount);
        }
        self.floods += 1;
        self.followed("flooded transactions");
    }

    fn fund_puppets(&mut self, now: Time) {
        let Some(first) = self.next_nonce() else { return };
        let (keypair, sender) = (self.forger.keypair.clone(), self.inner[0].address());
        let state = self.inner[0].state();
        let unfunded = (0..PUPPETS).map(puppet).filter(|it| state.account(&it.peer()).is_none());
        let unfunded: Vec<Address> = unfunded.map(|it| self.address_of(&it)).collect();
        for (to, nonce) in unfunded.into_iter().zip(first.0..) {
            self.send_transfer(now, (&keypair, sender), Nonce(nonce), to, Chips(1));
        }
        self.followed("funded puppets");
    }

    fn send_transfer(
        &mut self,
        now: Time,
        (keypair, sender): (&Keypair, Address),
        nonce: Nonce,
        to: Address,
        amount: Chips,
    ) {
        // The same transfer gives the same bytes, so sending it again conflicts with nothing.
        let (expires, operation) =
            (Height(limits::EXPIRY_BLOCKS), Operation::Transfer { to, amount });
        let signed = Transaction { sender, nonce, expires, operation }
            .sign(keypair, self.forger.context.network);
        let (to, packet) = (
            To::Everybody { attempt: Attempt::default() },
            Packet::Transaction(signed.signed().clone()),
        );
        self.inner[0].release(now, Outgoing::new(to, &packet));
    }

    fn address_of(&self, keypair: &Keypair) -> Address {
        let (peer, bits) = (keypair.peer(), self.inner[0].genesis().proof_of_work_bits);
        Address { peer, proof: ProofOfWork::mine(peer, bits) }
    }
}
