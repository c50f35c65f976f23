//! The stream links between the machines, and from the page to a validator.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bitcraps_protocol::event::{Direction, Endpoint, Event, LinkId, LinkKind};
use bytes::Bytes;

use super::{COPY, Report, Task, VALIDATORS, World};
use crate::Output;

const MTU: u32 = 65_535;
/// Each link between validators has a one-way delay in this range.
const LINK_DELAY_MS: (u64, u64) = (30, 50);

#[derive(Clone, Copy)]
pub(super) struct Link {
    dialler: End,
    listener: usize,
    delay: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Machine(usize),
    /// With the page's own id for the link.
    Page(LinkId),
}

impl World {
    /// Opens a link from the page, unless the validator is unreachable.
    pub(crate) fn accept(&mut self, link: LinkId, validator: usize) {
        let dialler = End::Page(link);
        let output = if validator < VALIDATORS && self.may_link(dialler, validator) {
            self.open(Link { dialler, listener: validator, delay: Duration::ZERO });
            Output::Opened { link }
        } else {
            Output::Close { link }
        };
        self.reports.push_back(Report::Page(output));
    }

    pub(crate) fn receive(&mut self, page_link: LinkId, frame: Bytes) {
        let Some((link, Link { listener, .. })) = self.find(page_link) else { return };
        self.schedule(Duration::ZERO, Task::Deliver(listener, Event::Received { link, frame }));
    }

    pub(crate) fn hang_up(&mut self, page_link: LinkId) {
        if let Some((link, _)) = self.find(page_link) {
            self.close(link, Some(End::Page(page_link)));
        }
    }

    pub(super) fn close_links_of(&mut self, machine: usize) {
        self.close_where(|_, link| {
            link.listener == machine || link.dialler == End::Machine(machine)
        });
    }

    fn close_where(&mut self, is_broken: impl Fn(&Self, &Link) -> bool) {
        let broken = self.links.iter().filter(|(_, link)| is_broken(self, link));
        for link in broken.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.close(link, None);
        }
    }

    fn find(&self, page_link: LinkId) -> Option<(LinkId, Link)> {
        let found = self.links.iter().find(|(_, link)| link.dialler == End::Page(page_link));
        found.map(|(id, link)| (*id, *link))
    }

    /// Closes the links that must not exist, and opens those that are missing between machines.
    pub(super) fn rewire(&mut self) {
        self.close_where(|world, link| !world.may_link(link.dialler, link.listener));
        for listener in 0..self.machines.len() {
            for dialler in (0..listener).map(End::Machine) {
                let joins = |link: &Link| (link.dialler, link.listener) == (dialler, listener);
                if self.may_link(dialler, listener) && !self.links.values().any(joins) {
                    let (least, most) = LINK_DELAY_MS;
                    let delay = Duration::from_millis(least + self.rng.below(most - least + 1));
                    self.open(Link { dialler, listener, delay });
                }
            }
        }
    }

    /// Whether two ends can reach each other. Of two machines, the listener has the higher index.
    fn may_link(&self, dialler: End, listener: usize) -> bool {
        let is_up = |it: usize| self.machines[it].node.is_some() && !self.machines[it].is_cut_off;
        let End::Machine(dialler) = dialler else { return is_up(listener) };
        let original = self.machines[COPY].validator;
        let is_routed = self.witness.is_none_or(|witness| match listener {
            COPY => dialler != witness && dialler != original,
            _ => [dialler, listener].contains(&witness) || ![dialler, listener].contains(&original),
        });
        is_routed && is_up(dialler) && is_up(listener)
    }

    fn open(&mut self, link: Link) {
        self.counter += 1;
        let id = LinkId(self.counter);
        self.links.insert(id, link);
        let listener = End::Machine(link.listener);
        let sides = [
            (listener, link.dialler, Direction::Inbound),
            (link.dialler, listener, Direction::Outbound),
        ];
        for (end, remote, direction) in sides {
            let End::Machine(machine) = end else { continue };
            let address = match remote {
                End::Machine(other) => other as u8,
                End::Page(_) => u8::MAX,
            };
            let endpoint =
                Endpoint { transport: Endpoint::FIRST_CUSTOM, bytes: vec![address].into() };
            let up =
                Event::LinkUp { link: id, kind: LinkKind::Stream, mtu: MTU, direction, endpoint };
            self.schedule(Duration::ZERO, Task::Deliver(machine, up));
        }
    }

    /// Returns the completion, unless the link is gone.
    pub(super) fn send(&mut self, from: usize, link: LinkId, frame: Bytes) -> Option<Event> {
        let Link { dialler, listener, delay } = *self.links.get(&link)?;
        match if from == listener { dialler } else { End::Machine(listener) } {
            End::Machine(to) => {
                self.schedule(delay, Task::Deliver(to, Event::Received { link, frame }))
            }
            End::Page(link) => self.reports.push_back(Report::Page(Output::Send { link, frame })),
        }
        Some(Event::Sent { link })
    }

    /// Closes a link. Frames in flight arrive if one of its ends closed it, and are otherwise lost.
    pub(super) fn close(&mut self, link: LinkId, by: Option<End>) {
        let Some(Link { dialler, listener, delay }) = self.links.remove(&link) else { return };
        let delay = if by.is_some() { delay } else { Duration::ZERO };
        for end in [dialler, End::Machine(listener)].into_iter().filter(|end| Some(*end) != by) {
            match end {
                End::Machine(to) => {
                    self.schedule(delay, Task::Deliver(to, Event::LinkDown { link }))
                }
                End::Page(link) => self.reports.push_back(Report::Page(Output::Close { link })),
            }
        }
    }
}
