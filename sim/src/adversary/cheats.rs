//! Transactions at and beyond the limits of the rules. Nothing here decides what is legal: the
//! caller tries each one on its own executor, which has the same bugs as those of the honest nodes.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{
    Accusation, Change, Nonce, Operation, SignedTransaction, StateEntry, StateKey, TableId,
    Transaction, ValidatorCard,
};
use bitcraps_protocol::consensus::{Evidence, Statement, Vote};
use bitcraps_protocol::craps::{Bet, Chips, Limit, Player, Round, Rules, Table};
use bitcraps_protocol::identity::{Address, Context, Epoch, Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Draft, Packet};
use bitcraps_protocol::wire::{Hash, List, Text, encode, limits};

use super::fields::{mutate, mutate_where};
use super::forge::vote_of;
use super::games::has_games;
use super::mutants::sign_bytes;
use super::{Hostile, pick, tables};

/// Blocks after which an ordinary transaction of a cheat expires.
const LIFETIME: u64 = 40;

/// A rules version that no network has, so a change to it never equals an honest owner's.
const UNKNOWN_RULES: u32 = 1_000;

/// Bets with tight limits at a hostile table, and one for the beginning of a hand.
const LIMITED_BETS: [&str; 4] = ["dont_pass", "place:6", "any7", "fire"];

/// An account whose key a hostile node has.
#[derive(Clone, Debug)]
pub(super) struct Actor {
    pub(super) keypair: Keypair,
    pub(super) address: Address,
}

/// The context in which a hostile node generates transactions.
pub(super) struct Cheats {
    /// The node's own account, then its accomplice.
    pub(super) actors: [Actor; 2],
    pub(super) context: Context,
    pub(super) proof_of_work_bits: u8,
    /// The cards of the other validators.
    pub(super) victims: Vec<ValidatorCard>,
    /// Recent votes of other validators, with their signers.
    votes: Vec<(PeerId, Vote)>,
    /// Recent transactions and key generation records.
    pub(super) seen: Vec<Packet>,
    bets: Vec<Bet>,
}

impl Actor {
    pub(super) fn new(keypair: Keypair, proof_of_work_bits: u8) -> Self {
        let peer = keypair.peer();
        let address = Address { peer, proof: ProofOfWork::mine(peer, proof_of_work_bits) };
        Self { keypair, address }
    }

    pub(super) const fn player(&self) -> Player {
        Player(self.address.peer.0)
    }

    pub(super) fn account(&self, draft: &Draft<'_>) -> Option<Account> {
        match draft.entry(&StateKey::Account(self.address.peer))? {
            StateEntry::Account(account) => Some(*account),
            _ => None,
        }
    }

    /// Returns a transaction with the next nonce.
    pub(super) fn transaction(&self, draft: &Draft<'_>, operation: Operation) -> Transaction {
        let nonce = Nonce(self.account(draft).map_or(0, |account| account.nonce.0) + 1);
        let expires = Height(draft.slot().height.0 + LIFETIME);
        Transaction { sender: self.address, nonce, expires, operation }
    }
}

impl Hostile {
    pub(super) fn cheats(&self) -> Cheats {
        let (node, own) = (&self.inner[0], self.inner[0].address());
        let cards =
            node.state().reconfiguration().map_or(&node.genesis().validators[..], |it| &it.cards);
        let signer = |vote: Vote| Some((self.forger.validators.peer(vote.voter)?, vote));
        let votes = self.history.iter().filter_map(vote_of).filter_map(signer);
        let is_entry =
            |it: &&Packet| matches!(it, Packet::Transaction(_) | Packet::KeyGeneration(_));
        let seen = self.history.iter().chain(self.samples.iter()).filter(is_entry);
        let keypair = self.forger.keypair.clone();
        Cheats {
            actors: [Actor { keypair, address: own }, self.accomplice.clone()],
            context: self.forger.context,
            proof_of_work_bits: node.genesis().proof_of_work_bits,
            victims: cards.iter().filter(|card| card.address.peer != own.peer).copied().collect(),
            votes: votes.filter(|(peer, _)| *peer != own.peer).collect(),
            seen: seen.cloned().collect(),
            bets: Bet::all().collect(),
        }
    }
}

impl Cheats {
    /// Signs a transaction with the key of `actor`.
    pub(super) fn sign(
        &self,
        actor: &Actor,
        transaction: &Transaction,
    ) -> Option<SignedTransaction> {
        sign_bytes(encode(transaction), &actor.keypair, self.context.network)
    }

    /// Signs a transaction; occasionally with a changed field, or a wrong nonce, expiry, sender or
    /// signature.
    pub(super) fn distort(
        &self,
        draft: &Draft<'_>,
        actor: &Actor,
        mut transaction: Transaction,
        rng: &mut Rng,
    ) -> Option<SignedTransaction> {
        let (height, used) =
            (draft.slot().height.0, actor.account(draft).unwrap_or_default().nonce);
        match rng.below(48) {
            0 => transaction.nonce = used,
            1 => transaction.nonce = Nonce(rng.below(used.0)),
            2 => transaction.nonce = Nonce(used.0 + limits::NONCE_GAP + 1),
            3 => transaction.expires = Height(height - 1),
            4 => transaction.expires = Height(height),
            5 => transaction.expires = Height(height + limits::EXPIRY_BLOCKS + 1),
            6 => return self.theft(draft, actor, rng),
            7 => return sign_bytes(encode(&transaction), &actor.keypair, Hash(rng.bytes32())),
            8 => return mutate(&self.sign(actor, &transaction)?, rng).map(|(signed, _)| signed),
            9 => return self.replay(rng),
            10 => {
                let stranger = Actor::new(Keypair::from_seed(rng.bytes32()), 0);
                transaction.sender = stranger.address;
                return self.sign(&stranger, &transaction);
            }
            20 if rng.below(8) == 0 => {
                let bytes = vec![0; limits::ACCUSATION_BYTES + 1];
                return sign_bytes(bytes, &actor.keypair, self.context.network);
            }
            11..20 if may_mutate(&transaction.operation) => {
                transaction.operation = mutate(&transaction.operation, rng)?.0;
            }
            _ => {}
        }
        self.sign(actor, &transaction)
    }

    /// Whether a transaction creates an account. In a private network an account of unknown origin
    /// blocks key rotations until an operator decides about it, and simulated operators do not.
    pub(super) fn sponsors_stranger(&self, draft: &Draft<'_>, signed: &SignedTransaction) -> bool {
        let Ok(Transaction { sender, operation, .. }) = signed.read() else { return false };
        let to = match operation {
            Operation::Transfer { to, .. }
            | Operation::Game(GameOperation::Grant { player: to, .. }) => to,
            Operation::Game(GameOperation::Claim(_)) => sender,
            _ => return false,
        };
        to.is_worth(self.proof_of_work_bits) && draft.entry(&StateKey::Account(to.peer)).is_none()
    }

    /// Returns a transfer from an honest account, signed by `thief`.
    fn theft(&self, draft: &Draft<'_>, thief: &Actor, rng: &mut Rng) -> Option<SignedTransaction> {
        let victim = Actor { address: pick(&self.victims, rng)?.address, ..thief.clone() };
        let operation = Operation::Transfer { to: thief.address, amount: Chips(7) };
        self.sign(thief, &victim.transaction(draft, operation))
    }

    /// Returns a transaction that was seen before, as it is or with a damaged signature.
    fn replay(&self, rng: &mut Rng) -> Option<SignedTransaction> {
        let Packet::Transaction(signed) = pick(&self.seen, rng)? else { return None };
        if rng.below(2) == 0 {
            return Some(signed.clone());
        }
        mutate_where(signed, |path| path.contains(&"signature"), rng).map(|(signed, _)| signed)
    }

    /// Returns an operation, most often at `table`.
    pub(super) fn operation(
        &self,
        draft: &Draft<'_>,
        actor: &Actor,
        table: Option<TableId>,
        rng: &mut Rng,
    ) -> Option<Operation> {
        if has_games(draft) && rng.below(4) == 0 {
            return Some(self.in_game(draft, actor, rng));
        }
        let balance = actor.account(draft).unwrap_or_default().balance;
        let too_much = Chips(balance.0 + 1);
        let has_reconfiguration = draft.entry(&StateKey::Reconfiguration).is_some();
        let game = table.and_then(|id| Some((id, table_at(draft, id)?)));
        Some(match (rng.below(16), game) {
            (0, _) => match rng.below(4) {
                0 => open_table(Chips(0), rng),
                1 => open_table(too_much, rng),
                _ => {
                    let valid = open_table(Chips(50), rng);
                    // Payouts have many more fields than the limits on time, seats and bets.
                    let depth = [3, 4, usize::MAX][rng.below(3) as usize];
                    mutate_where(
                        &valid,
                        |path| path.contains(&"rules") && path.len() <= depth,
                        rng,
                    )?
                    .0
                }
            },
            (1, _) => self.governance(draft, actor, rng)?,
            (2..=5, _) if has_reconfiguration => self.governance(draft, actor, rng)?,
            (6.., Some((id, table))) => self.at_table(id, table, actor, balance, rng)?,
            _ => {
                let to = pick(&self.actors, rng)?.address;
                match rng.below(5) {
                    0 => Operation::Transfer { to: self.unworthy(rng)?, amount: Chips(1) },
                    1 => Operation::Transfer { to, amount: Chips(0) },
                    2 => Operation::Transfer { to, amount: too_much },
                    _ => Operation::Transfer { to, amount: Chips(1 + rng.below(9)) },
                }
            }
        })
    }

    /// Returns an address with too little proof of work.
    fn unworthy(&self, rng: &mut Rng) -> Option<Address> {
        let peer = PeerId(rng.bytes32());
        let mut addresses = (0..64).map(|proof| Address { peer, proof: ProofOfWork(proof) });
        addresses.find(|address| !address.is_worth(self.proof_of_work_bits))
    }

    fn at_table(
        &self,
        id: TableId,
        table: &Table,
        actor: &Actor,
        balance: Chips,
        rng: &mut Rng,
    ) -> Option<Operation> {
        let (player, now) = (actor.player(), table.round().0);
        let round = Round(if rng.below(12) == 0 { now - 1 + 2 * rng.below(2) } else { now });
        if table.is_hosted() && rng.below(4) == 0 {
            return pick(&tables::operations((id, table), player, balance, rng), rng).cloned();
        }
        let is_own = rng.below(6) > 0;
        let up: Vec<_> = table.bets().filter(|(of, ..)| (*of == player) == is_own).collect();
        let up = pick(&up, rng).copied();
        Some(match (rng.below(24), up) {
            (0, _) => Operation::Sit { table: id },
            (1, _) if rng.below(2) == 0 => Operation::Stand { table: id },
            (1, _) => Operation::CloseTable { table: id },
            (2, _) => {
                let amount = Chips(*pick(&[0, 3, balance.0 + 1], rng)?);
                Operation::Fund { table: id, amount }
            }
            (3 | 4, _) => {
                let free = table.drawable().0;
                Operation::Draw { table: id, amount: Chips(*pick(&[0, 1, free + 1], rng)?) }
            }
            (5, _) => Operation::Ready { table: id, round },
            (6, _) => Operation::PassDice { table: id, round },
            (7 | 8, _) => Operation::Roll { table: id, round },
            (9 | 10, Some((_, bet, _))) => {
                Operation::SetWorking { table: id, round, bet, on: rng.below(2) == 0 }
            }
            (11..15, Some((_, bet, stake))) => {
                let amounts = [None, None, Some(0), Some(1), Some(stake.0 - 1), Some(stake.0 + 1)];
                let amount = pick(&amounts, rng)?.map(Chips);
                Operation::TakeDown { table: id, round, bet, amount }
            }
            _ => {
                let is_up = |flat: Bet| table.is_working(player, flat).is_some();
                let odds = self.bets.iter().copied().filter(|bet| bet.flat().is_some());
                let (open, others): (Vec<Bet>, Vec<Bet>) =
                    odds.partition(|bet| bet.flat().is_some_and(is_up));
                let bet = match (rng.below(8), up, pick(&open, rng)) {
                    (0, ..) => Bet::Pass,
                    (1, Some((_, bet, _)), _) => bet,
                    (2..5, _, Some(odds)) if table.point().is_some() => *odds,
                    // Odds need a flat bet first.
                    (2..5, ..) if table.point().is_some() => {
                        let flats = others.iter().filter_map(|odds| odds.flat());
                        let is_open = |flat: &Bet| table.choice_of(player, *flat, Chips(0)).is_ok();
                        *pick(&flats.filter(is_open).collect::<Vec<_>>(), rng)?
                    }
                    (5, ..) => pick(&LIMITED_BETS, rng)?.parse().expect("the key of a bet"),
                    _ => *pick(&self.bets, rng)?,
                };
                let amount = match table.choice_of(player, bet, balance) {
                    Err(_) => Chips(*pick(&[1, 30, 60], rng)?),
                    Ok(choice) => Chips(match rng.below(9) {
                        8 => u64::MAX,
                        0 => choice.minimum.0.saturating_sub(choice.unit.0),
                        1 => choice.minimum.0 + 1,
                        2..5 => choice.maximum.0 + choice.unit.0,
                        _ => choice.minimum.0,
                    }),
                };
                Operation::Bet { table: id, round, bet, amount }
            }
        })
    }

    /// Returns an operation about names or validators.
    fn governance(&self, draft: &Draft<'_>, actor: &Actor, rng: &mut Rng) -> Option<Operation> {
        let victim = *pick(&self.victims, rng)?;
        Some(match rng.below(8) {
            0 => Operation::SetName { name: Text::new("cheat").ok()? },
            1 | 2 => Operation::Propose { change: Box::new(self.change(victim, rng)?) },
            3 | 4 => {
                let proposers = self.victims.iter().map(|card| card.address.peer);
                let proposals = proposers.chain([self.actors[0].address.peer]).filter_map(|peer| {
                    match draft.entry(&StateKey::Proposal(peer))? {
                        StateEntry::Proposal(proposal) => Some((peer, proposal.change.hash())),
                        _ => None,
                    }
                });
                let none = (victim.address.peer, Hash::default());
                let (proposer, change) =
                    *pick(&proposals.collect::<Vec<_>>(), rng).unwrap_or(&none);
                match has_games(draft) && rng.below(3) == 0 {
                    true => Operation::WithdrawApproval { proposer, change },
                    false => Operation::Approve { proposer, change },
                }
            }
            _ => self.accusation(actor, rng)?,
        })
    }

    /// Returns a change that is invalid, or that no honest validator approves.
    fn change(&self, victim: ValidatorCard, rng: &mut Rng) -> Option<Change> {
        let [own, accomplice] = &self.actors;
        let card = ValidatorCard::new(&accomplice.keypair, accomplice.address.proof);
        let everybody = self.victims.iter().map(|it| it.address.peer).chain([own.address.peer]);
        let (leave, join, rules) = match rng.below(7) {
            0 => (vec![accomplice.address.peer], vec![], UNKNOWN_RULES),
            1 => (vec![], vec![victim], UNKNOWN_RULES),
            2 => (vec![], vec![mutate(&card, rng)?.0], UNKNOWN_RULES),
            3 => (everybody.collect(), vec![], UNKNOWN_RULES),
            4 => (vec![], vec![], 1 + rng.below(2) as u32),
            5 => (vec![], vec![card], UNKNOWN_RULES),
            _ => (vec![victim.address.peer], vec![], UNKNOWN_RULES),
        };
        let (leave, join) = (List::new(leave).ok()?, List::new(join).ok()?);
        Some(Change { leave, join, rules: Some(rules) })
    }

    /// Returns an accusation with evidence that proves nothing.
    fn accusation(&self, actor: &Actor, rng: &mut Rng) -> Option<Operation> {
        let (mut validator, first) = *pick(&self.votes, rng)?;
        let signed = |block: u8, epoch: Epoch| {
            let statement = Statement::Finalize { view: first.view(), block: Hash([block; 32]) };
            let context = Context { epoch, ..self.context };
            statement.sign(first.voter, &actor.keypair, &context).into_inner()
        };
        let votes = |epoch, first, second| Accusation::Votes {
            epoch,
            votes: Evidence { first, second }.into(),
        };
        let epoch = self.context.epoch;
        let accusation = match rng.below(7) {
            0 => votes(epoch, first, signed(1, epoch)),
            1 => votes(epoch, signed(1, epoch), first),
            2 => {
                // Real contradictions of the accuser, in an epoch that does not count.
                let other = Epoch(epoch.0.checked_sub(2).unwrap_or(epoch.0 + 1));
                validator = actor.address.peer;
                votes(other, signed(1, other), signed(2, other))
            }
            3 | 4 => {
                let Packet::KeyGeneration(deal) = pick(&self.seen, rng)?.clone() else {
                    return None;
                };
                let author = usize::from(deal.read().ok()?.author.0);
                let by = self.votes.iter().find(|(_, vote)| usize::from(vote.voter.0) == author);
                validator = by?.0;
                match rng.below(2) {
                    0 => Accusation::BadDeal { deal },
                    _ => Accusation::TwoDeals { first: deal.clone(), second: deal },
                }
            }
            _ => {
                let same: Vec<_> = self.votes.iter().filter(|(by, _)| *by == validator).collect();
                votes(epoch, first, pick(&same, rng)?.1)
            }
        };
        Some(Operation::Accuse { validator, accusation: Box::new(accusation) })
    }
}

/// Whether every mutant of an operation keeps the faulty validators below their bound. A changed
/// proposal could remove a marked validator, which needs no approvals.
pub(super) const fn may_mutate(operation: &Operation) -> bool {
    !matches!(operation, Operation::Propose { .. })
}

pub(super) fn table_at<'a>(draft: &'a Draft<'_>, id: TableId) -> Option<&'a Table> {
    match draft.entry(&StateKey::Table(id))? {
        StateEntry::Table(entry) => Some(&entry.table),
        _ => None,
    }
}

/// Opens a table whose limits are easy to reach.
pub(super) fn open_table(bank: Chips, rng: &mut Rng) -> Operation {
    let mut rules = Rules {
        crapless: rng.below(4) == 0,
        window_ms: 200 * rng.below(2),
        shooter_ms: Rules::MIN_SHOOTER_MILLIS,
        max_seats: 1 + rng.below(4) as u16,
        max_bets: 2 + rng.below(6) as u16,
        ..Rules::default()
    };
    let tight = Limit { min: Chips(5), max: Chips(60), ..rules.limits.line };
    (rules.limits.line, rules.limits.place) = (tight, tight);
    rules.limits.props =
        Limit { max_win: Chips(90), max_win_of_all: Chips(90), ..rules.limits.line };
    rules.limits.props.min = Chips(1);
    Operation::OpenTable { name: Text::new("rigged").expect("a short name"), rules, bank }
}
