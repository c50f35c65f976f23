#![no_std]
#![deny(clippy::float_arithmetic)]
#![cfg_attr(
    not(feature = "simulation"),
    allow(
        dead_code,
        unreachable_pub,
        reason = "the internal machines have methods for simulations"
    )
)]
//! The BitCraps protocol as a deterministic, sans-IO state machine: consensus, dice, ledger, craps
//! and mesh.
//!
//! A [`Node`](node::Node) has no sockets, clocks, threads, files or entropy sources; the crate is
//! `no_std`. A *driver* performs the I/O: it feeds the node [`Event`](event::Event)s and executes
//! its [`Action`](event::Action)s.
//!
//! ```text
//!            Event                                  Action
//!  links ──► LinkUp/LinkDown/Received/Sent ─┐  ┌─► Send / Close / Dial
//!  disk  ──► Persisted / Loaded ────────────┤  ├─► Persist / Load
//!  time  ──► Tick / WallClock ──────────────┴► Node ┤
//!  player ─► submit(Command) ────────────────►      └─► Notify(Notice)
//! ```
//!
//! This is a minimal driver for a network of one validator. Records are durable immediately, and
//! time skips to the next deadline.
//!
//! ```
//! use bitcraps_protocol::chain::{Genesis, ValidatorCard, rules};
//! use bitcraps_protocol::event::{Action, Event};
//! use bitcraps_protocol::identity::{Keypair, ProofOfWork};
//! use bitcraps_protocol::node::{Node, Setup};
//! use bitcraps_protocol::time::{BlockTime, Time};
//! use bitcraps_protocol::wire::Text;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let keypair = Keypair::from_seed([1; 32]);
//! let bits = 8;
//! let proof = ProofOfWork::mine(keypair.peer(), bits);
//! let cards = vec![ValidatorCard::new(&keypair, proof)];
//! let name = Text::new("alone")?;
//! let genesis = Genesis::new(name, cards, vec![], BlockTime(1_800_000_000_000), bits)?;
//!
//! let mut now = Time::ZERO;
//! let mut node = Node::new(Setup::new(genesis, keypair, proof, [2; 32]), now, [])?;
//! while node.status().height.0 < 3 {
//!     if let Some(action) = node.poll() {
//!         if let Action::Persist { position, .. } = action {
//!             node.handle(now, Event::Persisted { position });
//!         }
//!     } else {
//!         now = node.deadline().ok_or("the node has halted")?;
//!         node.handle(now, Event::Tick);
//!     }
//! }
//! assert_eq!(node.state().rules(), rules::NEWEST);
//! # Ok(())
//! # }
//! ```
//!
//! # Driving a node
//!
//! Pass each event to `handle(now, event)`, execute the actions from `poll()` until there are none,
//! and send `Event::Tick` at `deadline()`. After `handle(now, _)`, any deadline is later than
//! `now`. The same seed and the same timed events always produce the same actions, on any platform.
//!
//! A real driver must also store the journal, load records, dial peers and supply the wall clock.
//! These files of the package show how:
//!
//! * `docs/driver.md` lists a driver's obligations. Read it before you run a validator.
//! * `examples/embed.rs` plays a roll with four validators in memory.
//! * `examples/light.rs` plays on a light node, and restarts a validator from its journal.
//! * `examples/udp.rs` is a driver for UDP sockets.
//!
//! The crates `bitcraps-tokio` and `bitcraps-smol` are complete drivers. A driver with threads can
//! move signature checks and snapshots off the node's thread: see
//! [`Config::jobs`](node::Config::jobs).
//!
//! # Main types
//!
//! Each of these has an example.
//!
//! | to | use |
//! |---|---|
//! | define a network | [`Genesis`](chain::Genesis) |
//! | validate, or play with the whole state | [`Node`](node::Node) |
//! | play with only headers and proofs | [`Node`](node::Node)`<`[`Light`](node::Light)`>` |
//! | forward a private network's messages | [`Node`](node::Node)`<`[`Relay`](node::Relay)`>` |
//! | store a node's votes and blocks | [`JournalFile`](journal::JournalFile) |
//! | verify a roll offline | [`Receipt`](receipt::Receipt) |
//! | run a game night, or verify its winner | [`night`] |
//! | play craps without a network | [`Table`](craps::Table) |
//!
//! [`event`] defines everything that a driver exchanges with a node, and
//! [`Operation`](chain::Operation) what a player can do. [`seat`] builds a player's view of a
//! table. [`diagnostic`] explains failed views and stalls.
//!
//! # Errors
//!
//! Misbehaviour by a peer is a [`Fault`](event::Fault) and is penalised. An invalid command from
//! the local player is a [`CommandError`](event::CommandError) and changes nothing. Internal
//! invariants are checked with `assert!`, in release builds too.
//!
//! Match on variants and causes, such as [`HaltCause`](node::HaltCause), and not on messages.
//!
//! # Stability
//!
//! The manual's section on compatibility (`bitcraps manual upgrading`) covers the items that the
//! guides show. Any other item of any BitCraps crate can change in any release.
//!
//! Some of those variants and fields have unusual names. Searching these docs for the standard
//! term finds them: `Checkpoint` finds [`Label::Base`](event::Label::Base), for example.
//!
//! # Internals
//!
//! The rest of this page is for contributors and auditors.
//!
//! * [`node`] assembles the state machines into nodes.
//! * [`consensus`] verifies votes in `ballot.rs`, counts them in `round.rs`, casts them in
//!   `voting.rs`, and sends them once they are durable in the [`journal`]. `amnesia.rs` recovers a
//!   validator that has lost its journal.
//! * Validator and rule changes are in `chain/reconfiguration.rs`. `chain/epochs.rs`,
//!   `consensus/epochs.rs` and `node/full/epochs/` implement the epoch changes specified in
//!   `docs/epochs.md`.
//! * Balances change through the methods of [`ledger`]. Their callers are `chain/execute.rs`
//!   (transfers, bets, banks and payouts), `chain/tables.rs` (refunds from tables),
//!   `chain/game/invitation.rs` (escrow and buy-ins) and `chain/game/members.rs` (rebuys). Within a
//!   table, `craps/table/` and `craps/settle.rs` move chips to and from its bank and its bets.
//! * The dice come from [`beacon`], a threshold coin whose shares are sent with the finalize votes.
//!   `craps/dice.rs` maps its bytes to two dice.
//! * A [`receipt`] proves to anyone the result of a roll, and that it was fair.
//! * [`light`] verifies headers and proofs for light nodes.
//! * `session` encrypts a link. [`mesh`] broadcasts messages, and `mesh::direct` routes them to
//!   one peer over several hops. [`chat`] carries messages between players.
//! * [`keyring`] holds the keys that seal the messages of a private network.
//! * [`collections`] has the ordered map and set that all modules use.
//! * [`wire`] defines encodings and limits; [`identity`] defines keys, proofs of work and
//!   signatures.
//! * `hooks` lets a simulator alter a node. Without the feature `simulation`, each `flaw!(Name)` in
//!   the rules is the literal `false`, and each `hooks::` function does the plain work.
//! * `cluster` runs whole nodes in memory, for the simulator, the tests and the sandbox.
//! * `self_check` helps components to check themselves in tests and simulations.
//!
//! A node's internal state machines (`Consensus`, `Mesh`, `Beacon`, `Chain`, `Session`) can be
//! driven individually, as the simulator and the benchmarks do. They are public only with the
//! feature `simulation`. The first three have `handle`, `poll` and `deadline`, as a node does.
//! `Session::handle` returns its results, and `Chain` has ordinary methods.
//!
//! # Layers
//!
//! Each module uses only modules on lower lines of this table, apart from test models that use
//! `testing` or `cluster`. The `layers` test of `bitcraps-host` checks this.
//!
//! ```text
//! fuzzing
//! testing
//! cluster    simulation
//! node
//! event
//! diagnostic light        night
//! chat       job          journal  receipt  seat
//! chain      observation
//! consensus  ledger
//! beacon     craps        keyring  mesh  record
//! block      hooks        link_map self_check session
//! identity   link
//! choices    multiples    outputs  rng  time  wire
//! collections
//! ```
//!
//! [`craps`] can therefore be reviewed without networking, and [`consensus`] without money: it
//! shares only the types in [`block`] with the chain. Only [`node`] knows all the state machines.
//! [`event`] re-exports `link` and `record`.

extern crate alloc;
#[cfg(any(test, feature = "fuzzing", feature = "simulation"))]
extern crate std;

/// Defines or imports a part of a node that a driver does not need. It is public only with the
/// feature `simulation`.
macro_rules! internal {
    (use $($tree:tt)*) => {
        #[cfg(feature = "simulation")]
        pub use $($tree)*
        #[cfg(not(feature = "simulation"))]
        #[allow(unused_imports, reason = "a simulation uses more of them")]
        pub(crate) use $($tree)*
    };
    ($(#[$attribute:meta])* $keyword:ident $($item:tt)*) => {
        #[cfg(feature = "simulation")]
        $(#[$attribute])*
        pub $keyword $($item)*
        #[cfg(not(feature = "simulation"))]
        $(#[$attribute])*
        pub(crate) $keyword $($item)*
    };
}

pub mod beacon;
pub mod block;
pub mod chain;
pub mod chat;
#[cfg(any(test, feature = "fuzzing"))]
mod choices;
#[cfg(any(test, feature = "cluster"))]
#[doc(hidden)]
pub mod cluster;
pub mod collections;
pub mod consensus;
#[cfg(test)]
mod cpu_time;
pub mod craps;
pub mod diagnostic;
pub mod event;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod hooks;
pub mod identity;
mod job;
pub mod journal;
pub mod keyring;
pub mod ledger;
pub mod light;
mod link;
mod link_map;
pub mod mesh;
mod multiples;
pub mod night;
pub mod node;
#[cfg(feature = "simulation")]
mod observation;
mod outputs;
pub mod receipt;
mod record;
pub mod rng;
pub mod seat;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
#[cfg(feature = "simulation")]
pub mod session;
#[cfg(not(feature = "simulation"))]
mod session;
#[cfg(feature = "simulation")]
pub mod simulation;
#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
pub mod time;
pub mod wire;
