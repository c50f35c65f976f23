//! The member list for the next key of a private network.
//!
//! The list of the current key is carried over. Having an account does not make a key a member: a
//! newcomer is added only if its first chips came from a member that stays. The chain cannot tell a
//! guest from a second key, so excluding a member also excludes everybody that member brought in,
//! unless they are named. A claim of a group invitation counts only once its host has approved it,
//! if the invitation needs that.

use alloc::vec::Vec;

use crate::block::Height;
use crate::chain::game::GameOperation;
use crate::chain::{Body, Genesis, Operation, State, Transaction};
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::Block;
use crate::craps::Chips;
use crate::identity::PeerId;
use crate::keyring::{Keyring, RotationError};
use crate::ledger::{Account, Nonce};

/// An index of who first funded each account, built from consecutive final blocks.
///
/// It has at most one entry per account.
#[derive(Clone, Debug, Default)]
pub struct Sponsors {
    start: Height,
    height: Height,
    /// Accounts that already existed at `start`.
    untraced: SortedSet<PeerId>,
    origins: SortedMap<PeerId, Origin>,
    /// The keys of `origins`, sponsors before the accounts that they funded.
    order: Vec<PeerId>,
    /// The hosts whose latest invitation needs approval.
    approvers: SortedSet<PeerId>,
}

#[derive(Clone, Copy, Debug)]
struct Origin {
    sponsor: PeerId,
    height: Height,
    /// The sum of all transfers to the account.
    received: Chips,
    /// The payee, if the account's first transaction passed on its whole balance, as a ticket's
    /// does.
    forwarded_to: Option<PeerId>,
    /// Whether the account was created by a claim that `sponsor` has not approved.
    is_unapproved: bool,
    /// Whether it joined by a claim that needed no approval.
    is_self_invited: bool,
}

/// The operator's changes to the member list.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct MemberChanges {
    /// Keys to exclude, together with those that they brought in.
    pub without: SortedSet<PeerId>,
    /// Keys to include, whatever else applies.
    pub with: SortedSet<PeerId>,
    /// Keys known to belong to tickets. Redeemed tickets are recognised without this.
    pub tickets: SortedSet<PeerId>,
}

/// Why a key does or does not receive the next network key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Membership {
    /// It is a current or an incoming validator.
    Validator,
    /// It is on the current list, or had an account before there was a list.
    Listed,
    /// The operator added it.
    Added,
    /// This member brought it in since the list was made.
    InvitedBy(PeerId),
    /// The operator excluded it.
    Excluded,
    /// It was excluded from an earlier key.
    ExcludedEarlier,
    /// It may be a second key of this non-member, who funded it or used it to receive chips.
    LinkedTo(PeerId),
    /// It is the one-time key of a ticket.
    Ticket,
    /// This node lacks the history to tell, so the operator must decide.
    Undecided,
    /// It has claimed an invitation of this host, who has not approved the claim.
    Unapproved(PeerId),
}

/// A snapshot of everything that the next member list depends on.
#[derive(Clone, Debug)]
pub struct Roster {
    state: State,
    sponsors: Sponsors,
    founders: SortedSet<PeerId>,
    /// Whether the founders are inherited accounts, which include excluded members.
    is_successor: bool,
    validators: SortedSet<PeerId>,
    is_first_key: bool,
    /// Empty if this node has no list.
    listed: SortedSet<PeerId>,
    listed_at: Option<Height>,
}

impl Membership {
    /// Returns whether it receives the key.
    pub const fn is_member(self) -> bool {
        matches!(self, Self::Validator | Self::Listed | Self::Added | Self::InvitedBy(_))
    }
}

impl Sponsors {
    /// Creates an empty index that continues from `state`, the state at `height`.
    pub fn starting_at(height: Height, state: &State) -> Self {
        let approving = state.games().filter(|(_, game)| {
            game.invitation.as_ref().is_some_and(|invitation| invitation.terms.needs_approval)
        });
        Self {
            start: height,
            height,
            approvers: approving.map(|(host, _)| host).collect(),
            untraced: state.accounts().map(|(peer, _)| peer).collect(),
            ..Self::default()
        }
    }

    /// The height of the last block that was indexed.
    pub const fn height(&self) -> Height {
        self.height
    }

    /// Indexes a final block. Returns `false` and changes nothing if it is not the next one.
    pub fn note(&mut self, block: &Block) -> bool {
        if block.header.height != self.height.next() {
            return false;
        }
        self.height = block.header.height;
        let body = Body::of(&block.header, &block.body);
        for signed in body.iter().flat_map(|body| body.transactions.iter()) {
            let Ok(Transaction { sender, nonce, operation, .. }) = signed.read() else { continue };
            if let Operation::Transfer { to, amount }
            | Operation::Game(GameOperation::Grant { player: to, amount }) = operation
                && to.peer != sender.peer
            {
                self.note_transfer(sender.peer, nonce, to.peer, amount);
            }
            if let Operation::Game(operation) = operation {
                self.note_game(sender.peer, &operation);
            }
        }
        true
    }

    fn note_game(&mut self, sender: PeerId, operation: &GameOperation) {
        match operation {
            GameOperation::Invite(terms) if terms.needs_approval => {
                self.approvers.insert(sender);
            }
            GameOperation::Invite(_) => {
                self.approvers.remove(&sender);
            }
            GameOperation::Claim(claim) => self.note_claim(claim.host, sender),
            GameOperation::Admit { player } => self.note_approval(sender, *player),
            GameOperation::Grant { player, .. } => self.note_approval(sender, player.peer),
            GameOperation::StartNight { .. }
            | GameOperation::Revoke
            | GameOperation::RequestRebuy { .. }
            | GameOperation::Decline { .. }
            | GameOperation::Forget { .. }
            | GameOperation::Apply { .. }
            | GameOperation::RemoveApplicant { .. } => {}
        }
    }

    fn note_claim(&mut self, host: PeerId, player: PeerId) {
        let is_new = !self.origins.contains_key(&player);
        // The host sponsors whoever holds its link. No nonce of the host is involved.
        self.note_transfer(host, Nonce(0), player, Chips::ZERO);
        if !self.approvers.contains(&host) {
            self.origins
                .entry(player)
                .and_modify(|origin| origin.is_self_invited |= is_new || origin.is_unapproved);
            self.note_approval(host, player);
        } else if is_new {
            self.origins.entry(player).and_modify(|origin| origin.is_unapproved = true);
        }
    }

    /// Dates a waiting player from its approval, because a rotation may have left it out meanwhile.
    fn note_approval(&mut self, host: PeerId, player: PeerId) {
        if let Some(origin) = self.origins.get_mut(&player)
            && origin.is_unapproved
            && origin.sponsor == host
        {
            (origin.is_unapproved, origin.height) = (false, self.height);
        }
    }

    fn note_transfer(&mut self, from: PeerId, nonce: Nonce, to: PeerId, amount: Chips) {
        if let Some(origin) = self.origins.get_mut(&from)
            && nonce == Nonce(1)
            && amount >= origin.received
        {
            origin.forwarded_to = Some(to);
        }
        if let Some(origin) = self.origins.get_mut(&to) {
            origin.received = Chips(origin.received.0.saturating_add(amount.0));
        } else if !self.untraced.contains(&to) {
            let origin = Origin {
                sponsor: from,
                height: self.height,
                received: amount,
                forwarded_to: None,
                is_unapproved: false,
                is_self_invited: false,
            };
            self.origins.insert(to, origin);
            self.order.push(to);
        }
    }
}

impl Roster {
    pub(super) fn new(
        keyring: &Keyring,
        sponsors: &Sponsors,
        genesis: &Genesis,
        state: &State,
        validators: SortedSet<PeerId>,
    ) -> Result<Self, RotationError> {
        let key = keyring.key().ok_or(RotationError::NotPrivate)?;
        Ok(Self {
            state: state.clone(),
            sponsors: sponsors.clone(),
            founders: genesis.accounts().map(|(peer, _)| peer).collect(),
            is_successor: genesis.inheritance().is_some(),
            validators,
            is_first_key: key.version() == 0,
            listed: keyring.members().into_iter().flatten().collect(),
            listed_at: key.listed_at(),
        })
    }

    /// The finalized state that the roster was created from.
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// The height of that state.
    pub const fn height(&self) -> Height {
        self.sponsors.height
    }

    /// Whether the origin of every account is known. A node indexes only the blocks since the
    /// snapshot that it started from.
    pub fn is_traced(&self) -> bool {
        self.sponsors.untraced.is_subset(&self.founders)
    }

    /// Uses an index that the driver built from older blocks, if it reaches
    /// [`height`](Self::height).
    pub fn trace(&mut self, sponsors: &Sponsors) {
        if sponsors.height >= self.height() {
            self.sponsors = sponsors.clone();
        }
    }

    /// Determines the membership of every account, listed member and named key.
    pub fn plan(&self, changes: &MemberChanges) -> SortedMap<PeerId, Membership> {
        let Sponsors { untraced, origins, order, .. } = &self.sponsors;
        // An earlier release listed every account, so its list is no older than the newest of them.
        let newest = || self.listed.iter().filter_map(|peer| Some(origins.get(peer)?.height)).max();
        let mut planner = Planner {
            roster: self,
            changes,
            cutoff: self.listed_at.or_else(newest).unwrap_or(Height(0)),
            holders: self.holders(changes),
            invited: self.invited(),
            plan: SortedMap::new(),
        };
        let named = changes.with.iter().chain(&changes.without);
        let others = untraced.iter().chain(&self.listed).chain(&self.validators).chain(named);
        for peer in others.filter(|peer| !origins.contains_key(peer)).chain(order) {
            planner.plan.insert(*peer, planner.decide(peer));
        }
        planner.plan
    }

    /// The accounts that a member has brought in since the current list was made.
    ///
    /// No operator reviews these. So they omit those that an excluded member can create alone: by
    /// an open group link, or from a key that looks like somebody else's redeemed ticket.
    pub(super) fn latecomers(&self) -> SortedSet<PeerId> {
        let origins = &self.sponsors.origins;
        let doubtful = origins.iter().filter(|(peer, origin)| {
            let redeemer = origins.get(&origin.sponsor).and_then(|sponsor| sponsor.forwarded_to);
            origin.is_self_invited
                || redeemer.is_some_and(|redeemer| redeemer != **peer)
                    && !self.listed.contains(&origin.sponsor)
        });
        let without =
            doubtful.map(|(peer, _)| *peer).filter(|peer| !self.listed.contains(peer)).collect();
        let mut plan = self.plan(&MemberChanges { without, ..MemberChanges::default() });
        plan.retain(|_, membership| matches!(membership, Membership::InvitedBy(_)));
        plan.into_keys().collect()
    }

    /// The invited members of all games; `None` if no game has had an invitation.
    fn invited(&self) -> Option<SortedSet<PeerId>> {
        let games = || self.state.games().map(|(_, game)| game);
        let members = games().flat_map(|game| &game.members);
        let invited = members.filter(|(_, member)| !member.is_guest).map(|(peer, _)| *peer);
        games().any(|game| game.invitation.is_some()).then(|| invited.collect())
    }

    /// The keys through which excluded members received their first chips, each with that member.
    fn holders(&self, changes: &MemberChanges) -> SortedMap<PeerId, PeerId> {
        let origins = &self.sponsors.origins;
        let mut holders = SortedMap::new();
        for excluded in changes.without.difference(&changes.with) {
            let mut payee = *excluded;
            while let Some(&Origin { sponsor, .. }) = origins.get(&payee)
                && let Some(origin) = origins.get(&sponsor)
                && (origin.forwarded_to == Some(payee) || changes.tickets.contains(&sponsor))
                && holders.insert(sponsor, *excluded).is_none()
            {
                payee = sponsor;
            }
        }
        holders
    }
}

/// One run of [`Roster::plan`], which decides on sponsors before their guests.
struct Planner<'a> {
    roster: &'a Roster,
    changes: &'a MemberChanges,
    /// Unlisted accounts up to this height were left out on purpose.
    cutoff: Height,
    holders: SortedMap<PeerId, PeerId>,
    invited: Option<SortedSet<PeerId>>,
    plan: SortedMap<PeerId, Membership>,
}

impl Planner<'_> {
    fn decide(&self, peer: &PeerId) -> Membership {
        if self.changes.with.contains(peer) {
            Membership::Added
        } else if self.changes.without.contains(peer) {
            Membership::Excluded
        } else if self.roster.validators.contains(peer) {
            Membership::Validator
        } else if self.changes.tickets.contains(peer) {
            Membership::Ticket
        } else {
            match self.roster.sponsors.origins.get(peer) {
                Some(origin) => self.decide_traced(peer, origin),
                None => self.decide_untraced(peer),
            }
        }
    }

    fn decide_untraced(&self, peer: &PeerId) -> Membership {
        let Roster { state, listed, founders, is_first_key, .. } = self.roster;
        let is_founder = founders.contains(peer);
        let redeemed = Account { nonce: Nonce(1), ..Account::default() };
        let is_invited = self.invited.as_ref().is_some_and(|invited| invited.contains(peer));
        // Without history, a player who has lost everything looks like an unapproved claim.
        let may_be_unapproved = !is_founder
            && !is_invited
            && self.invited.is_some()
            && state.account(peer).is_none_or(|account| account.balance == Chips::ZERO);
        // Without history, any redeemed ticket may be that of a member who is being excluded.
        let is_exempt = is_founder || self.is_vetted(peer) && self.changes.without.is_empty();
        // A claim of a buy-in of zero leaves the same account as a redeemed ticket.
        if !is_exempt && !is_invited && state.account(peer) == Some(redeemed) {
            Membership::Ticket
        } else if listed.contains(peer)
            || *is_first_key
                && !(is_founder && self.roster.is_successor)
                && (is_founder || self.changes.without.is_empty() && !may_be_unapproved)
        {
            Membership::Listed
        } else if !listed.is_empty() && (is_founder || self.roster.sponsors.start <= self.cutoff) {
            Membership::ExcludedEarlier
        } else {
            Membership::Undecided
        }
    }

    fn decide_traced(&self, peer: &PeerId, origin: &Origin) -> Membership {
        let Roster { sponsors, listed, listed_at, is_first_key, .. } = self.roster;
        let has_ticket = self.plan.get(&origin.sponsor) == Some(&Membership::Ticket);
        if !has_ticket && origin.forwarded_to.is_some_and(|payee| self.is_ticket(peer, &payee)) {
            return Membership::Ticket;
        }
        if let Some(holder) = self.holders.get(peer).or_else(|| self.holders.get(&origin.sponsor)) {
            return Membership::LinkedTo(*holder);
        }
        let ticket = if has_ticket { sponsors.origins.get(&origin.sponsor) } else { None };
        let (inviter, invited_at) = match ticket {
            // Both the issuer and the redeemer hold a redeemed ticket's key.
            Some(Origin { sponsor, forwarded_to: Some(holder), .. }) if holder != peer => {
                let issuer_stays = self.plan.get(sponsor).is_some_and(|issuer| issuer.is_member());
                (if issuer_stays { *holder } else { *sponsor }, origin.height)
            }
            Some(ticket) => (ticket.sponsor, ticket.height),
            None => (origin.sponsor, origin.height),
        };
        let of_inviter = self.plan.get(&inviter).copied().unwrap_or(Membership::Undecided);
        let source = if let Membership::LinkedTo(source) = of_inviter { source } else { inviter };
        let is_excluded = self.plan.get(&source) == Some(&Membership::Excluded);
        if listed.contains(peer) {
            // If its inviter was excluded before, the operator has already chosen to keep it.
            let was_kept = listed_at.is_some() && !listed.contains(&source);
            return if is_excluded && !was_kept {
                Membership::LinkedTo(source)
            } else {
                Membership::Listed
            };
        }
        if origin.is_unapproved {
            return Membership::Unapproved(origin.sponsor);
        }
        let is_new = invited_at > self.cutoff;
        // Without a height in the key, only an unlisted ticket proves that an account is newer.
        let is_dated = *is_first_key || listed_at.is_some() || has_ticket && !listed.is_empty();
        if !is_new && !listed.is_empty() {
            Membership::ExcludedEarlier
        } else if of_inviter.is_member() && is_new && is_dated {
            Membership::InvitedBy(inviter)
        } else if of_inviter.is_member()
            || of_inviter == Membership::Undecided
            || of_inviter == Membership::Ticket && !sponsors.origins.contains_key(&inviter)
        {
            Membership::Undecided
        } else {
            Membership::LinkedTo(source)
        }
    }

    /// Whether an account whose first transaction paid its whole balance to `payee` counts as a
    /// redeemed ticket. A listed one does only if the payee is or was excluded: it may have been
    /// listed as an unused ticket.
    fn is_ticket(&self, peer: &PeerId, payee: &PeerId) -> bool {
        let Roster { sponsors, listed, .. } = self.roster;
        let is_new = sponsors.origins.get(payee).is_some_and(|origin| origin.height > self.cutoff);
        let is_payee_welcome =
            !self.changes.without.contains(payee) && (is_new || listed.contains(payee));
        !(self.is_vetted(peer) && is_payee_welcome)
    }

    /// Whether it is on a list that omits redeemed tickets, which lists from earlier releases
    /// include.
    fn is_vetted(&self, peer: &PeerId) -> bool {
        self.roster.listed_at.is_some() && self.roster.listed.contains(peer)
    }
}
