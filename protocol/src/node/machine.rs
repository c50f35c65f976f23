//! The methods that every role has, through which [`Node`](super::Node) reaches its role.
#![cfg_attr(not(feature = "simulation"), expect(private_interfaces, reason = "it is sealed"))]

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::iter;

use super::common::neighbours::NeighbourHeights;
use super::common::status::Status;
use super::full::Full;
use super::light::Light;
use super::relay::Relay;
use crate::chain::{SignedTransaction, TransactionId};
use crate::chat::{Line, Room};
use crate::collections::SortedMap;
use crate::consensus::halt::Halt;
use crate::event::{Action, Command, CommandError, CommandId, Endpoint, Event};
use crate::identity::{PeerId, SignatureError};
use crate::mesh::Mesh;
use crate::night::{Dossier, NightId};
use crate::time::Time;

/// What [`Node`](super::Node) calls, where the methods are documented. It is not exported, so no
/// other crate can add a role.
pub trait Machine {
    fn handle(&mut self, now: Time, event: Event);
    fn poll(&mut self) -> Option<Action>;
    fn deadline(&self) -> Option<Time>;
    fn status(&self) -> Status;
    fn mesh(&self) -> &Mesh;
    fn mesh_mut(&mut self) -> &mut Mesh;

    // The defaults are those of a relay, which has neither a player nor a chain.
    fn submit(&mut self, _: Time, _: Command) -> Result<CommandId, CommandError> {
        Err(CommandError::NoPlayer)
    }
    fn halted(&self) -> Option<&Halt> {
        None
    }
    fn neighbour_heights(&self) -> NeighbourHeights {
        NeighbourHeights::default()
    }
    fn validator_endpoints(&self) -> SortedMap<PeerId, Vec<Endpoint>> {
        SortedMap::new()
    }
    fn withdrawals(&self) -> Vec<(TransactionId, SignedTransaction)> {
        Vec::new()
    }
    fn lines(&self, _: Room) -> Items<'_, Line> {
        Box::new(iter::empty())
    }
    fn follow_night(&mut self, _: Time, _: NightId) {}
    fn night_records(&self, _: NightId) -> Option<&Dossier> {
        None
    }
    fn all_night_records(&self) -> Items<'_, Dossier> {
        Box::new(iter::empty())
    }
    fn night_records_version(&self) -> u64 {
        0
    }
    fn add_night_records(&mut self, _: Time, _: &Dossier) -> Result<(), SignatureError> {
        Ok(())
    }
}

type Items<'a, T> = Box<dyn Iterator<Item = &'a T> + 'a>;

/// Implements [`Machine`] with a role's own methods of the same names.
macro_rules! forward_to_own_methods {
    ($($role:ty),*) => {$(
        impl Machine for $role {
            fn handle(&mut self, now: Time, event: Event) {
                self.handle(now, event);
            }
            fn submit(&mut self, now: Time, command: Command) -> Result<CommandId, CommandError> {
                self.submit(now, command)
            }
            fn poll(&mut self) -> Option<Action> {
                self.poll()
            }
            fn deadline(&self) -> Option<Time> {
                self.deadline()
            }
            fn status(&self) -> Status {
                self.status()
            }
            fn halted(&self) -> Option<&Halt> {
                self.halted()
            }
            fn neighbour_heights(&self) -> NeighbourHeights {
                self.neighbour_heights()
            }
            fn validator_endpoints(&self) -> SortedMap<PeerId, Vec<Endpoint>> {
                self.validator_endpoints()
            }
            fn withdrawals(&self) -> Vec<(TransactionId, SignedTransaction)> {
                self.withdrawals()
            }
            fn lines(&self, room: Room) -> Items<'_, Line> {
                Box::new(self.lines(room))
            }
            fn follow_night(&mut self, now: Time, night: NightId) {
                self.follow_night(now, night);
            }
            fn night_records(&self, night: NightId) -> Option<&Dossier> {
                self.night_records(night)
            }
            fn all_night_records(&self) -> Items<'_, Dossier> {
                Box::new(self.all_night_records())
            }
            fn night_records_version(&self) -> u64 {
                self.night_records_version()
            }
            fn add_night_records(
                &mut self,
                now: Time,
                dossier: &Dossier,
            ) -> Result<(), SignatureError> {
                self.add_night_records(now, dossier)
            }
            fn mesh(&self) -> &Mesh {
                &self.mesh
            }
            fn mesh_mut(&mut self) -> &mut Mesh {
                &mut self.mesh
            }
        }
    )*};
}

forward_to_own_methods!(Full, Light);

impl Machine for Relay {
    fn handle(&mut self, now: Time, event: Event) {
        self.handle(now, event);
    }
    fn poll(&mut self) -> Option<Action> {
        self.poll()
    }
    fn deadline(&self) -> Option<Time> {
        self.deadline()
    }
    fn status(&self) -> Status {
        self.status()
    }
    fn mesh(&self) -> &Mesh {
        &self.mesh
    }
    fn mesh_mut(&mut self) -> &mut Mesh {
        &mut self.mesh
    }
}
