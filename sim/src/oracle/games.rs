//! Hosted games: members, invitations, standings and applicants. Comments cite the rules of
//! `protocol/docs/games.md`.

use bitcraps_protocol::chain::game::{
    Applicant, Claim, Game, GameOperation, Invitation, InvitationTerms, Member, Net,
};
use bitcraps_protocol::chain::{TableId, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, Epoch, PeerId};
use bitcraps_protocol::time::BlockTime;

use super::craps::Winnings;
use super::model::Model;
use super::{Illegal, require};

const INVITED: usize = 128;
const GUESTS: usize = 32;
const WAITING: usize = 64;
const APPLICANTS: usize = 32;
const APPLICATION_MS: u64 = 86_400_000;

/// Games and members (G1 to G7).
impl Model {
    pub(super) fn operate_game(
        &mut self,
        address: &Address,
        operation: &GameOperation,
    ) -> Result<(), Illegal> {
        require(self.features.games, "these rules have no games")?;
        let sender = address.peer;
        match *operation {
            GameOperation::StartNight { table, buy_in } => self.start_night(sender, table, buy_in),
            GameOperation::Invite(terms) => self.invite(sender, terms),
            GameOperation::Revoke => self.revoke(sender),
            GameOperation::Claim(ref claim) => self.claim(address, claim),
            GameOperation::Admit { player } => {
                require(self.invitation(sender)?.waiting.contains(&player), "nobody is waiting")?;
                self.require_place(sender, &player)?;
                self.take_place(sender, player)
            }
            GameOperation::RequestRebuy { host, wanted } => {
                let member = self.game(host)?.members.get_mut(&sender).ok_or("it is no member")?;
                let before = std::mem::replace(&mut member.wants_rebuy, wanted);
                require(before != wanted, "it does not change the request")
            }
            GameOperation::Grant { player, amount } => {
                require(has_room(self.game(sender)?, &player.peer), "there is no room")?;
                self.debit(sender, amount)?;
                self.create_account(&player)?;
                self.buy_in(sender, player.peer, amount)
            }
            GameOperation::Decline { player } => {
                let game = self.game(sender)?;
                let member = game.members.get_mut(&player);
                let has_asked = member.is_some_and(|it| std::mem::take(&mut it.wants_rebuy));
                let has_waited = stop_waiting(game, &player);
                require(has_asked || has_waited, "there is no such request")
            }
            GameOperation::Forget { player } => {
                require(player != sender, "the host is to be forgotten")?;
                let game = self.game(sender)?;
                let Member { net, .. } = game.members.remove(&player).ok_or("it is no member")?;
                game.others.tonight += net.tonight;
                game.others.overall += net.overall;
                Ok(())
            }
            GameOperation::Apply { ref card } => self.apply_to_validate(sender, card),
            GameOperation::RemoveApplicant { applicant } => {
                require(sender == applicant || self.validates(&sender), "it is no validator")?;
                require(self.remove_application(&applicant), "there is no such application")
            }
        }
    }

    /// G2.
    fn start_night(&mut self, host: PeerId, table: TableId, buy_in: Chips) -> Result<(), Illegal> {
        let owner = self.tables.get(&table).ok_or("there is no such table")?.game.owner;
        require(owner.0 == host.0, "it is somebody else's table")?;
        let old = self.games.remove(&host);
        let night = old.as_ref().map_or(0, |it| it.night) + 1;
        let (invitation, mut members, others, bank) =
            old.map(|it| (it.invitation, it.members, it.others, it.bank)).unwrap_or_default();
        let reset = |net: Net| Net { tonight: 0, ..net };
        for member in members.values_mut() {
            let net = reset(member.net);
            *member = Member { wants_rebuy: false, bought_tonight: Chips(0), net, ..*member };
        }
        members.entry(host).or_default().last_night = night;
        let (started, others, bank) = (self.slot.time, reset(others), reset(bank));
        let game = Game { table, night, started, buy_in, invitation, members, others, bank };
        self.games.insert(host, game);
        Ok(())
    }

    /// Credits a buy-in and records it (G3).
    fn buy_in(&mut self, host: PeerId, player: PeerId, amount: Chips) -> Result<(), Illegal> {
        self.credit(player, amount);
        let game = self.game(host)?;
        let old = game.members.get(&player).copied().unwrap_or_default();
        let member = Member {
            is_guest: false,
            wants_rebuy: false,
            last_night: game.night,
            bought_tonight: Chips(old.bought_tonight.0.saturating_add(amount.0)),
            bought_overall: Chips(old.bought_overall.0.saturating_add(amount.0)),
            net: old.net,
        };
        game.members.insert(player, member);
        stop_waiting(game, &player);
        Ok(())
    }

    fn game(&mut self, host: PeerId) -> Result<&mut Game, Illegal> {
        self.games.get_mut(&host).ok_or("there is no such game")
    }

    /// The host of the game whose current table this is.
    pub(super) fn host_at(&self, table: TableId) -> Option<PeerId> {
        self.games.iter().find(|(_, game)| game.table == table).map(|(host, _)| *host)
    }
}

/// Invitations (I1 to I7).
impl Model {
    fn invite(&mut self, host: PeerId, terms: InvitationTerms) -> Result<(), Illegal> {
        require((1..=INVITED).contains(&terms.places.into()), "too few or too many places")?;
        require(terms.expires > self.slot.time, "it has expired already")?;
        let escrow = terms.buy_in.0.checked_mul(terms.places.into());
        let escrow = Chips(escrow.ok_or("it overdraws the account")?);
        let new = Invitation { terms, taken: 0, escrow, is_revoked: false, waiting: Vec::new() };
        if let Some(old) = self.game(host)?.invitation.replace(new) {
            self.credit(host, old.escrow);
        }
        self.debit(host, escrow)
    }

    fn revoke(&mut self, host: PeerId) -> Result<(), Illegal> {
        let invitation = self.invitation(host)?;
        require(!invitation.is_revoked, "the invitation is revoked")?;
        let refund = invitation.escrow;
        (invitation.is_revoked, invitation.escrow) = (true, Chips(0));
        invitation.waiting.clear();
        self.credit(host, refund);
        Ok(())
    }

    /// I3 to I5.
    fn claim(&mut self, sender: &Address, claim: &Claim) -> Result<(), Illegal> {
        let (host, player, now) = (claim.host, sender.peer, self.slot.time);
        require(!is_invited(self.game(host)?, &player), "the sender is a member already")?;
        self.require_place(host, &player)?;
        let signed = [host.0, player.0].concat();
        let is_signed =
            self.verifier.verify(&claim.key, "invitation", Epoch(0), &signed, &claim.signature.0);
        require(is_signed, "the invitation's key did not sign it")?;
        self.create_account(sender)?;
        let Invitation { terms, is_revoked, waiting, .. } = self.invitation(host)?;
        require(terms.key == claim.key, "the invitation has another key")?;
        require(!*is_revoked, "the invitation is revoked")?;
        require(!waiting.contains(&player), "the sender is waiting already")?;
        require(now < terms.expires, "the invitation has expired")?;
        if !terms.needs_approval {
            return self.take_place(host, player);
        }
        waiting.push(player);
        require(waiting.len() <= WAITING, "too many players are waiting")
    }

    fn require_place(&mut self, host: PeerId, player: &PeerId) -> Result<(), Illegal> {
        require(has_room(self.game(host)?, player), "there is no room")?;
        let invitation = self.invitation(host)?;
        require(invitation.taken < invitation.terms.places, "all places are taken")
    }

    fn take_place(&mut self, host: PeerId, player: PeerId) -> Result<(), Illegal> {
        let invitation = self.invitation(host)?;
        let amount = invitation.terms.buy_in;
        invitation.taken += 1;
        invitation.escrow.0 -= amount.0;
        self.buy_in(host, player, amount)
    }

    /// I7.
    pub(super) fn require_may_sit(&self, table: TableId, player: &PeerId) -> Result<(), Illegal> {
        let is_barred = self.host_at(table).map(|host| &self.games[&host]).is_some_and(|game| {
            game.invitation.as_ref().is_some_and(|it| it.terms.needs_approval)
                && !is_invited(game, player)
        });
        require(!is_barred, "the table is for members only")
    }

    fn invitation(&mut self, host: PeerId) -> Result<&mut Invitation, Illegal> {
        self.game(host)?.invitation.as_mut().ok_or("there is no invitation")
    }
}

/// Standings (T1 to T4).
impl Model {
    /// Records a settlement: the net result of each player with a decided bet, and the bank's.
    pub(super) fn record_standings(
        &mut self,
        table: TableId,
        Winnings { players, bank }: &Winnings,
    ) {
        let Some(game) = self.host_at(table).and_then(|it| self.games.get_mut(&it)) else { return };
        add(&mut game.bank, *bank);
        for (player, net) in players {
            let peer = PeerId(player.0);
            if game.members.values().filter(|it| it.is_guest).count() < GUESTS {
                game.members.entry(peer).or_insert(Member { is_guest: true, ..Member::default() });
            }
            match game.members.get_mut(&peer) {
                Some(member) => {
                    member.last_night = game.night;
                    add(&mut member.net, *net);
                }
                None => add(&mut game.others, *net),
            }
        }
    }
}

/// Applicants (A1 to A4).
impl Model {
    fn apply_to_validate(&mut self, sender: PeerId, card: &ValidatorCard) -> Result<(), Illegal> {
        require(card.address.peer == sender, "it is somebody else's card")?;
        require(!self.validates(&sender), "the sender is a validator")?;
        require(self.is_valid_card(card), "the card is invalid")?;
        self.remove_application(&sender);
        let balance = |peer: &PeerId| self.accounts.get(peer).map_or(0, |it| it.balance.0);
        require(balance(&sender) > 0, "the sender has no chips")?;
        if self.applicants.len() == APPLICANTS {
            let peers = self.applicants.iter().map(|it| it.card.address.peer);
            let poorest = peers.min_by_key(balance).expect("the list is full");
            require(balance(&poorest) < balance(&sender), "there are too many applicants")?;
            self.remove_application(&poorest);
        }
        let expires = BlockTime(self.slot.time.0 + APPLICATION_MS);
        self.applicants.push(Applicant { card: *card, expires });
        Ok(())
    }

    /// Removes the expired applications and that of `peer`. Returns whether it had a current one.
    pub(super) fn remove_application(&mut self, peer: &PeerId) -> bool {
        self.applicants.retain(|it| it.expires > self.slot.time);
        self.applicants.extract_if(.., |it| it.card.address.peer == *peer).count() > 0
    }
}

fn is_invited(game: &Game, player: &PeerId) -> bool {
    game.members.get(player).is_some_and(|member| !member.is_guest)
}

/// G1.
fn has_room(game: &Game, player: &PeerId) -> bool {
    is_invited(game, player) || game.members.values().filter(|it| !it.is_guest).count() < INVITED
}

/// Returns whether the player was waiting.
fn stop_waiting(game: &mut Game, player: &PeerId) -> bool {
    let invitation = game.invitation.as_mut();
    invitation.is_some_and(|it| it.waiting.extract_if(.., |it| it == player).count() > 0)
}

const fn add(net: &mut Net, chips: i128) {
    net.tonight += chips;
    net.overall += chips;
}
