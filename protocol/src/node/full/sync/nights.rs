//! The full node's side of the [exchange of night records](crate::node::common::nights).

use crate::collections::SortedMap;
use crate::event::{Fault, LinkId};
use crate::identity::{PeerId, SignatureError};
use crate::mesh::Lane;
use crate::night::director::Scene;
use crate::night::host::Sight;
use crate::night::{Dossier, NightId, Record};
use crate::node::common::extension::{Extension, NIGHT_RECORDS};
use crate::node::common::nights::NightMessage;
use crate::node::full::Full;
use crate::time::{BlockTime, Time};

/// The work charged for checking a record's signature.
const SIGNATURE_COST: u64 = 2;

impl Full {
    pub(in crate::node) fn follow_night(&mut self, now: Time, night: NightId) {
        let _hooks = self.hooks.enter();
        self.sync.nights.follow(night, true);
        self.exchange_nights(now);
    }

    pub(in crate::node) fn night_records(&self, night: NightId) -> Option<&Dossier> {
        self.sync.nights.dossier(night)
    }

    /// Reads the game of `host` for its machine, at the wall clock `now_ms`. The driver adds the links,
    /// whether it has pending transactions, and the scene's `bots` and `lead_ms`.
    pub fn night_sight(&self, host: PeerId, now_ms: u64) -> Option<Sight> {
        let _hooks = self.hooks.enter();
        let scene = Scene { now_ms, ..Scene::of(self.state(), self.header().time, host)? };
        let night = NightId { host, started: BlockTime(scene.started_ms) };
        let records = self.night_records(night).cloned();
        Some(Sight { scene, records, links: SortedMap::new(), has_pending: false })
    }

    pub(in crate::node) fn all_night_records(&self) -> impl Iterator<Item = &Dossier> {
        self.sync.nights.dossiers()
    }

    pub(in crate::node) const fn night_records_version(&self) -> u64 {
        self.sync.nights.version()
    }

    pub(in crate::node) fn add_night_records(
        &mut self,
        now: Time,
        dossier: &Dossier,
    ) -> Result<(), SignatureError> {
        let _hooks = self.hooks.enter();
        self.sync.nights.add(dossier)?;
        self.exchange_nights(now);
        Ok(())
    }

    /// Signs a record of this node's own game, and sends it to the peers that follow the game.
    /// Fails if the record names another host.
    pub fn publish_night_record(
        &mut self,
        now: Time,
        record: Record,
    ) -> Result<(), SignatureError> {
        let _hooks = self.hooks.enter();
        let signed = record.sign(self.signer.keypair(), self.signer.network());
        self.add_night_records(now, &Dossier::new(signed))
    }

    pub(super) fn on_night_message(&mut self, link: LinkId, message: NightMessage) {
        self.charge(link, message.signatures() * SIGNATURE_COST);
        if let NightMessage::Ask { night, held, wants_list } = message {
            let game = self.state().game(&night.host);
            let latest = game.map(|game| NightId { started: game.started, ..night });
            let answer = self.sync.nights.on_ask(self.now, link, (night, held, wants_list), latest);
            let answer = Extension::Night(answer).encode();
            self.charge_bytes(link, answer.len());
            self.send(link, Lane::Sync, true, answer);
        } else if self.sync.nights.on_records(link, message).is_err() {
            self.penalise(link, Fault::BadSignature);
        }
        self.ask_for_nights();
    }

    /// Asks every peer whose turn it is, and sends what else is due.
    pub(super) fn ask_for_nights(&mut self) {
        if self.sync.nights.is_following() {
            for link in self.links_and_circuits() {
                if self.peer_supports(link, NIGHT_RECORDS) == Some(true) {
                    self.sync.nights.ask(self.now, link);
                }
            }
        }
        for (link, message) in self.sync.nights.take_outbox() {
            self.send(link, Lane::Sync, true, Extension::Night(message).encode());
        }
    }

    fn exchange_nights(&mut self, now: Time) {
        self.now = now;
        if self.actions.is_halted() {
            self.sync.nights.take_outbox();
            return;
        }
        self.ask_for_nights();
        self.run_until_idle();
    }
}
