//! Tickets: invitations encoded as one copyable string. A ticket contains the network id, node
//! addresses, and optionally a table, the key of a private network, and a one-time key that holds
//! chips or the secret of a group invitation, and routes through gateways.
//!
//! Anyone who has the ticket can claim the chips, so treat it like cash. The nodes at its
//! addresses need not be trusted: their responses are verified against the network id.

use core::fmt;
use core::str::FromStr;

use bitcraps_protocol::block::{Height, Milestone};
use bitcraps_protocol::chain::game::Claim;
use bitcraps_protocol::chain::{Nonce, Operation, TableId, Transaction, VerifiedTransaction};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, Keypair, NetworkId, PeerId, ProofOfWork};
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::wire::{ArmorError, Hash, List, Text, armor, encode, limits, read_armored};
use serde::{Deserialize, Serialize};

use crate::endpoint::is_endpoint;
use crate::gateway::Routes;
use crate::link::strip_url;

/// The maximum number of addresses in a ticket.
pub const HINTS: usize = 8;
/// The maximum length of an address, in bytes.
pub const HINT_BYTES: usize = 64;

const PREFIX: &str = "ticket1";
const TICKET_BYTES: usize = 1024;
const MILESTONE_PREFIX: &str = "ticket2";
/// The maximum size of a ticket plus an epoch number and a hash.
const MILESTONE_TICKET_BYTES: usize = TICKET_BYTES + 10 + 32;
const GROUP_PREFIX: &str = "ticket3";
/// The maximum size of a ticket plus an optional milestone and a [`GroupPass`].
const GROUP_TICKET_BYTES: usize = MILESTONE_TICKET_BYTES + 1 + 32 + 16;
const ROUTED_PREFIX: &str = "ticket4";
/// The maximum size of a group ticket plus [`Routes`].
const ROUTED_TICKET_BYTES: usize = GROUP_TICKET_BYTES + 1200;
/// The number of blocks for which a voucher payment is valid. A retry signs a new payment.
const EXPIRES_AFTER: u64 = 1000;

/// The contents of an invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    /// The id of the network.
    pub network: NetworkId,
    /// The name of the network.
    pub name: Text<{ limits::NAME_BYTES }>,
    /// The addresses of nodes, each `HOST:PORT`.
    pub hints: List<Text<HINT_BYTES>, HINTS>,
    /// The table to invite to.
    pub table: Option<TableId>,
    /// Chips for whoever claims them first.
    pub voucher: Option<Voucher>,
    /// The key of a private network. Without it, the ticket admits only a relay.
    pub key: Option<NetworkKey>,
    /// The proof of work that the network requires of an identity, in leading zero bits.
    pub work_bits: u8,
}

/// A ticket and, from epoch 1 on, the milestone at which the latest epoch began. The milestone
/// stops former validators from leading the recipient onto a fork. Displays as `ticket1…`, or as
/// `ticket2…` with a milestone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    /// The ticket.
    pub ticket: Ticket,
    /// The epoch boundary that the recipient's chain must contain.
    pub milestone: Option<Milestone>,
}

/// An invitation for a whole group to a hosted game. Displays as `ticket3…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupTicket {
    /// The invitation to the network.
    pub invitation: Invitation,
    /// The right to claim a place in the game.
    pub pass: GroupPass,
}

/// Everything that a ticket of any version can hold. Displays as `ticket4…` if it has a gateway,
/// and otherwise in the oldest version that fits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoutedTicket {
    /// The invitation to the network.
    pub invitation: Invitation,
    /// The right to claim a place in a hosted game.
    pub pass: Option<GroupPass>,
    /// The gateways, and the keys of nodes behind them.
    pub routes: Routes,
}

/// The secret with which each player of a group claims a place in a hosted game.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupPass {
    /// The game's host.
    pub host: PeerId,
    /// The source of the invitation's key. 128 bits match Ed25519's security level, and keep the QR
    /// code small.
    pub secret: [u8; 16],
}

impl GroupPass {
    /// Returns the invitation's key.
    pub fn keypair(&self) -> Keypair {
        Keypair::from_seed(Hash::of("bitcraps 2026 group invitation key", self).0)
    }

    /// Returns the operation by which `player` claims a place.
    pub fn claim(&self, network: NetworkId, player: PeerId) -> Operation {
        Claim::sign(&self.keypair(), network, self.host, player).into()
    }
}

impl fmt::Debug for GroupPass {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "GroupPass({})", self.host.short())
    }
}

/// A one-time key whose account holds chips.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voucher {
    /// The Ed25519 seed of the key.
    pub seed: [u8; 32],
    /// The key's proof of work.
    pub proof: ProofOfWork,
    /// The chips that the inviter paid to it.
    pub amount: Chips,
}

impl Voucher {
    /// Returns the one-time key.
    pub fn keypair(&self) -> Keypair {
        Keypair::from_seed(self.seed)
    }

    /// Returns the address of the account that holds the chips.
    pub fn address(&self) -> Address {
        Address { peer: self.keypair().peer(), proof: self.proof }
    }

    /// Signs a transfer of the whole balance to `to`. `account` is the voucher's account, and
    /// `height` the latest block height.
    pub fn payment(
        &self,
        account: Account,
        height: Height,
        to: Address,
        network: NetworkId,
    ) -> VerifiedTransaction {
        let payment = Transaction {
            sender: self.address(),
            nonce: Nonce(account.nonce.0.saturating_add(1)),
            expires: Height(height.0.saturating_add(EXPIRES_AFTER)),
            operation: Operation::Transfer { to, amount: account.balance },
        };
        payment.sign(&self.keypair(), network)
    }
}

impl fmt::Debug for Voucher {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Voucher({} chips)", self.amount.0)
    }
}

impl fmt::Display for Ticket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&armor(PREFIX, &encode(self)))
    }
}

impl Ticket {
    fn check(self) -> Result<Self, ArmorError> {
        let is_valid = self.hints.iter().all(|hint| is_endpoint(hint));
        if is_valid { Ok(self) } else { Err(ArmorError::Content) }
    }
}

impl FromStr for Ticket {
    type Err = ArmorError;

    /// Parses a ticket of any epoch and discards its milestone; [`Invitation`] retains it.
    fn from_str(text: &str) -> Result<Self, ArmorError> {
        text.parse::<Invitation>().map(|invitation| invitation.ticket)
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { ticket, milestone } = self;
        match milestone {
            Some(milestone) => {
                formatter.write_str(&armor(MILESTONE_PREFIX, &encode(&(ticket, milestone))))
            }
            None => ticket.fmt(formatter),
        }
    }
}

impl FromStr for Invitation {
    type Err = ArmorError;

    /// Parses a ticket of any version and discards its pass and routes; [`RoutedTicket`] retains
    /// them.
    fn from_str(text: &str) -> Result<Self, ArmorError> {
        text.parse::<RoutedTicket>().map(|routed| routed.invitation)
    }
}

impl fmt::Display for GroupTicket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { invitation: Invitation { ticket, milestone }, pass } = self;
        formatter.write_str(&armor(GROUP_PREFIX, &encode(&(ticket, milestone, pass))))
    }
}

impl FromStr for GroupTicket {
    type Err = ArmorError;

    fn from_str(text: &str) -> Result<Self, ArmorError> {
        match text.parse() {
            Ok(RoutedTicket { invitation, pass: Some(pass), .. }) => Ok(Self { invitation, pass }),
            Ok(_) | Err(ArmorError::Prefix(_)) => Err(ArmorError::Prefix(GROUP_PREFIX)),
            Err(error) => Err(error),
        }
    }
}

impl fmt::Display for RoutedTicket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { invitation, pass, routes } = self;
        let Invitation { ticket, milestone } = invitation;
        let text = match pass {
            _ if !routes.is_empty() => {
                armor(ROUTED_PREFIX, &encode(&(ticket, milestone, pass, routes)))
            }
            Some(pass) => armor(GROUP_PREFIX, &encode(&(ticket, milestone, pass))),
            None => return invitation.fmt(formatter),
        };
        formatter.write_str(&text)
    }
}

impl FromStr for RoutedTicket {
    type Err = ArmorError;

    fn from_str(text: &str) -> Result<Self, ArmorError> {
        let text = strip_url(text);
        let is_absent = |read: &Result<_, _>| matches!(read, Err(ArmorError::Prefix(_)));
        let mut read = read_armored(ROUTED_PREFIX, text, ROUTED_TICKET_BYTES);
        if is_absent(&read) {
            read = read_armored(GROUP_PREFIX, text, GROUP_TICKET_BYTES).map(
                |(ticket, milestone, pass)| (ticket, milestone, Some(pass), Routes::default()),
            );
        }
        if is_absent(&read) {
            read = read_armored(MILESTONE_PREFIX, text, MILESTONE_TICKET_BYTES)
                .map(|(ticket, milestone)| (ticket, Some(milestone), None, Routes::default()));
        }
        if is_absent(&read) {
            read = read_armored(PREFIX, text, TICKET_BYTES)
                .map(|ticket| (ticket, None, None, Routes::default()));
        }
        let (ticket, milestone, pass, routes) = read?;
        let invitation = Invitation { ticket: Ticket::check(ticket)?, milestone };
        Ok(Self { invitation, pass, routes })
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString as _};
    use alloc::{format, vec};

    use bitcraps_protocol::identity::Epoch;
    use bitcraps_protocol::rng::Rng;
    use proptest::prelude::*;

    use super::*;
    use crate::gateway::{
        HOST_BYTES, NodeKeys, RelayKey, TICKET_GATEWAYS, TICKET_NODES, TOKEN_BYTES,
    };

    fn ticket() -> Ticket {
        Ticket {
            network: Hash([7; 32]),
            name: Text::new("friends").unwrap(),
            hints: List::new(vec![Text::new("192.0.2.1:7711").unwrap()]).unwrap(),
            table: Some(TableId(3)),
            voucher: Some(Voucher { seed: [9; 32], proof: ProofOfWork(5), amount: Chips(100) }),
            key: Some(NetworkKey::first(&mut Rng::new([1; 32]))),
            work_bits: 16,
        }
    }

    fn with_milestone() -> Invitation {
        let milestone = Milestone { epoch: Epoch(300), closing: Hash([4; 32]) };
        Invitation { ticket: ticket(), milestone: Some(milestone) }
    }

    #[test]
    fn parses_pasted_tickets_of_both_versions() {
        for (invitation, prefix) in [
            (Invitation { milestone: None, ..with_milestone() }, "ticket1"),
            (with_milestone(), "ticket2"),
        ] {
            let text = invitation.to_string();
            assert!(text.starts_with(prefix), "{text}");
            let (start, end) = text.split_at(40);
            for pasted in [
                text.clone(),
                text.to_uppercase(),
                format!("http://192.0.2.1:7713/#{text}"),
                format!("Come and play: \"{start}\n> {end}\"."),
            ] {
                assert_eq!(pasted.parse(), Ok(invitation.clone()), "{pasted}");
            }
            let incomplete = text[..text.len() - 60].parse::<Invitation>();
            assert!(matches!(incomplete, Err(ArmorError::Incomplete { .. })), "{incomplete:?}");
        }
        assert_eq!(with_milestone().to_string().parse(), Ok(ticket()));
        assert_eq!("craps1".parse::<Invitation>(), Err(ArmorError::Prefix("ticket1")));
        assert_eq!(ticket().to_string(), with_milestone().ticket.to_string());
    }

    #[test]
    fn group_ticket_parses_as_every_kind_of_ticket() {
        let pass = GroupPass { host: PeerId([5; 32]), secret: [171; 16] };
        assert_eq!(format!("{pass:?}"), "GroupPass(05050505)");
        for invitation in [Invitation { milestone: None, ..with_milestone() }, with_milestone()] {
            let group = GroupTicket { invitation: invitation.clone(), pass: pass.clone() };
            let link = format!("HTTP://192.0.2.1:7713/#{}", group.to_string().to_uppercase());
            assert_eq!(link.parse(), Ok(group));
            assert_eq!(link.parse(), Ok(ticket()));
            let cut = link[..link.len() - 20].parse::<Invitation>();
            assert!(matches!(cut, Err(ArmorError::Incomplete { .. })), "{cut:?}");
            let single = invitation.to_string().parse::<GroupTicket>();
            assert_eq!(single, Err(ArmorError::Prefix("ticket3")));
            assert_eq!(link.parse(), Ok(invitation));
        }
    }

    #[test]
    fn routes_can_be_added_to_every_kind_of_ticket() {
        let gateway = format!("{}:65535?token={}", "a".repeat(HOST_BYTES), "T".repeat(TOKEN_BYTES));
        let node = NodeKeys { link: RelayKey([1; 32]), page: Some(RelayKey([2; 32])) };
        let largest = Routes {
            gateways: List::new(vec![gateway.parse().unwrap(); TICKET_GATEWAYS]).unwrap(),
            nodes: List::new(vec![node; TICKET_NODES]).unwrap(),
        };
        assert!(encode(&largest).len() < ROUTED_TICKET_BYTES - GROUP_TICKET_BYTES);
        let pass = GroupPass { host: PeerId([5; 32]), secret: [171; 16] };
        let first = Invitation { milestone: None, ..with_milestone() };
        for (invitation, pass, prefix) in [
            (first, None, "ticket1"),
            (with_milestone(), None, "ticket2"),
            (with_milestone(), Some(pass), "ticket3"),
        ] {
            let local = RoutedTicket { invitation, pass, routes: Routes::default() };
            assert_eq!(&local.to_string()[..7], prefix);
            assert_eq!(local.to_string().parse(), Ok(local.clone()));
            let routed = RoutedTicket { routes: largest.clone(), ..local.clone() };
            let link = format!("https://example.org/#{routed}");
            assert_eq!(link.parse(), Ok(routed));
            assert_eq!(link.parse::<GroupTicket>().ok().map(|group| group.pass), local.pass);
            assert_eq!(link.parse(), Ok(local.invitation));
        }
    }

    proptest! {
        #[test]
        fn ticket_round_trips(
            network: [u8; 32], seed: [u8; 32], proof: u64, amount: u64, with_voucher: bool,
            name in "[a-z ]{0,64}", ports in prop::collection::vec(1u16.., 0..=HINTS),
            table in prop::option::of(any::<u32>()),
        ) {
            let hints = ports.iter().map(|port| Text::new(format!("a.example:{port}")).unwrap());
            let voucher = Voucher { seed, proof: ProofOfWork(proof), amount: Chips(amount) };
            let ticket = Ticket {
                network: Hash(network),
                name: Text::new(name).unwrap(),
                hints: List::new(hints.collect()).unwrap(),
                table: table.map(TableId),
                voucher: with_voucher.then_some(voucher),
                key: with_voucher.then(|| NetworkKey::first(&mut Rng::new(seed))),
                work_bits: 16,
            };
            let text = ticket.to_string();
            prop_assert!(text.len() < 1500 && text.chars().all(|c| c.is_ascii_alphanumeric()));
            prop_assert_eq!(text.parse(), Ok(ticket.clone()));
            prop_assert_eq!(text.to_uppercase().parse(), Ok(ticket.clone()));
            prop_assert_eq!(format!("http://192.0.2.1:7713/#{text}").parse(), Ok(ticket));
        }
    }

    #[test]
    fn modified_or_truncated_tickets_are_rejected() {
        let text = ticket().to_string();
        for position in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[position] = if changed[position] == b'a' { b'b' } else { b'a' };
            let changed = String::from_utf8(changed).unwrap();
            assert!(changed.parse::<Ticket>().is_err(), "{changed}");
            assert!(text[..position].parse::<Ticket>().is_err());
        }
    }

    #[test]
    fn invalid_hints_are_rejected() {
        let hints = List::new(vec![Text::new("not an endpoint").unwrap()]).unwrap();
        let text = Ticket { hints, ..ticket() }.to_string();
        assert_eq!(text.parse::<Ticket>(), Err(ArmorError::Content));
    }

    #[test]
    fn debug_output_hides_the_voucher_seed() {
        assert!(format!("{:?}", ticket()).contains("Voucher(100 chips)"));
    }
}
