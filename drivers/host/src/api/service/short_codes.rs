//! Offers the group link's short code, and exchanges it for the ticket.

use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Instant;

use bitcraps_api::group::GroupInvitationView;
use bitcraps_api::ticket::{GroupPass, RoutedTicket};
use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::Hash;
use serde::Deserialize;
use serde_json::json;
use subtle::ConstantTimeEq as _;

use super::{Answer, CauseCode, Code, RequestError, Service, parse};
use crate::api::ask;
use crate::api::short_code::short_forms;
use crate::api::short_code::{GuessLimit, ShortCode};
use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, lock};

const NO_CODE: &str = "no code is valid here: ask the host for a new code or a link";

#[derive(Default)]
pub(super) struct ShortCodes {
    /// Tells whether `HOST:PORT` is on the local network. Unset if no codes are offered.
    is_local: OnceLock<fn(&str) -> bool>,
    guesses: Mutex<GuessLimit>,
}

/// A page's request.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
enum CodeRequest {
    /// Succeeds if there is a code to ask the guest for, and tells whether the network is private.
    Probe {},
    /// Returns the ticket for a code.
    Redeem { code: String },
    /// Returns the code to a holder of the ticket.
    Show { ticket: String },
}

impl Service {
    /// Offers a short code whenever links lead to this node's page, and `is_local` accepts the
    /// page's `HOST:PORT`.
    pub fn offers_short_codes(&self, is_local: fn(&str) -> bool) {
        // It is set once, before the first request.
        let _ = self.short_codes.is_local.set(is_local);
    }

    /// Returns the node's multicast DNS name, which resolves while the node announces itself on the
    /// local network.
    pub fn local_name(&self) -> String {
        crate::net::lan::host_name(&self.handle.status().peer.short())
    }

    /// Handles a page's request about the short code. The caller must check that it comes directly
    /// from `source`, on the local network.
    pub(super) async fn short_code(
        &self,
        body: &[u8],
        source: IpAddr,
    ) -> Result<Answer, RequestError> {
        let (request, no_code) =
            (parse(body)?, || RequestError::new(Code::NotFound, CauseCode::NO_INVITATION, NO_CODE));
        let address = self.short_address().ok_or_else(no_code)?;
        let read = |node: &Node| node.state().game(&node.address().peer)?.invitation.clone();
        let current = ask::query(&self.handle, read).await?.ok_or_else(no_code)?;
        let pass = self.group_link.current_pass(self.handle.status().peer, Some(&current));
        let (ticket, _) = self.inviter.ticket(&self.handle, None, false).await?;
        let ticket = RoutedTicket { pass, ..ticket };
        let pass = code_source(&ticket).ok_or_else(no_code)?;
        let terms = lock(&self.timekeeper).real_terms(current.terms);
        let has_expired = self.has_expired(terms.expires.as_millis());
        match request {
            CodeRequest::Probe {} if has_expired => Err(no_code()),
            CodeRequest::Probe {} => {
                Ok(Answer::of(&json!({ "private": ticket.invitation.ticket.key.is_some() })))
            }
            CodeRequest::Redeem { code } => {
                self.check_code(&code.parse()?, &pass, source)?;
                if has_expired {
                    let message = "this code has expired: ask the host to renew the invitation";
                    return Err(RequestError::new(Code::Refused, &GameRejection::Expired, message));
                }
                Ok(Answer::of(&json!({ "ticket": ticket.to_string() })))
            }
            CodeRequest::Show { ticket } => {
                let is_current = |held: GroupPass| held.secret.ct_eq(&pass.secret).into();
                if has_expired || !parse_source(&ticket).is_some_and(is_current) {
                    return Err(no_code());
                }
                Ok(Answer::of(&short_forms(&address, &pass)))
            }
        }
    }

    /// Adds the short code to an invitation, if it has one.
    pub(super) fn with_short_code(
        &self,
        mut invitation: GroupInvitationView,
    ) -> GroupInvitationView {
        let address = self.short_address().filter(|_| !self.has_expired(invitation.expires_ms));
        let short_code = address.zip(parse_source(&invitation.ticket));
        invitation.short_code = short_code.map(|(address, pass)| short_forms(&address, &pass));
        invitation
    }

    /// Returns the page's address, if codes are offered. They are not if links lead to another
    /// page, because a browser has a separate key at each origin.
    fn short_address(&self) -> Option<String> {
        let is_local =
            self.short_codes.is_local.get().filter(|_| self.link_page.get().is_none())?;
        let page = self.current_link_page()?;
        let address = page.strip_prefix("http://")?.trim_end_matches('/');
        is_local(address).then(|| address.to_owned())
    }

    pub(super) fn has_expired(&self, expires_ms: u64) -> bool {
        let block_ms = self.handle.status().time.as_millis();
        unix_ms().max(lock(&self.timekeeper).timeline().local_ms(block_ms)) >= expires_ms
    }

    fn check_code(
        &self,
        code: &ShortCode,
        pass: &GroupPass,
        from: IpAddr,
    ) -> Result<(), RequestError> {
        let is_right = code.is_for(pass);
        if code.is_spoken() {
            lock(&self.short_codes.guesses).admit(from, is_right, Instant::now())?;
        }
        let message = "this code is wrong or out of date: check it with the host";
        if is_right {
            Ok(())
        } else {
            Err(RequestError::new(Code::Forbidden, CauseCode::WRONG_CODE, message))
        }
    }
}

fn parse_source(ticket: &str) -> Option<GroupPass> {
    code_source(&ticket.parse().ok()?)
}

/// Returns the secret from which a ticket's codes are derived. It depends on a private network's
/// key, or whoever a rotation excludes could exchange an old code for the new key.
fn code_source(ticket: &RoutedTicket) -> Option<GroupPass> {
    let pass = ticket.pass.as_ref()?;
    let mut secret = pass.secret;
    if let Some(key) = &ticket.invitation.ticket.key {
        let Hash(bytes) = Hash::of("bitcraps 2026 private short code", &(pass, key));
        secret = std::array::from_fn(|index| bytes[index]);
    }
    Some(GroupPass { host: pass.host, secret })
}

#[cfg(test)]
mod tests {
    use bitcraps_api::ticket::{GroupTicket, Invitation, Ticket};
    use bitcraps_protocol::identity::PeerId;
    use bitcraps_protocol::wire::{List, Text, decode};

    use super::*;
    use crate::api::vectors::vector;

    #[test]
    fn codes_are_as_specified() {
        let pass = GroupPass { host: PeerId(vector("key0")), secret: vector("pass_secret") };
        let code = short_forms("pi.local", &pass).code.replace('-', "");
        assert_eq!(code.as_bytes(), vector::<8>("spoken_code"));

        let key = [&[1][..], &vector::<32>("network_secret")].concat();
        let ticket = Ticket {
            network: Hash(vector("network")),
            name: Text::new("friday").unwrap(),
            hints: List::new(vec![]).unwrap(),
            table: None,
            voucher: None,
            key: Some(decode(&key, key.len()).unwrap()),
            work_bits: 0,
        };
        let ticket = GroupTicket { invitation: Invitation { ticket, milestone: None }, pass };
        assert_eq!(parse_source(&ticket.to_string()).unwrap().secret, vector("private_secret"));
    }
}
