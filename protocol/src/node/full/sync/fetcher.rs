//! Downloads a snapshot when the node is far behind, and verifies peers' offers, across epochs too.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;

use super::SnapshotConfig;
use crate::block::{BlockHash, Closing, Header, Height};
use crate::chain::download::{self, Download};
use crate::chain::{Offer, is_closing_header};
use crate::collections::SortedSet;
use crate::consensus::branches::DISTRUST_TIMEOUT;
use crate::consensus::{Certified, Consensus, Decided, ValidatorSet};
use crate::event::{Fault, LinkId};
use crate::identity::{Context, Epoch, NetworkId};
use crate::time::Time;

/// The maximum number of doublings of the interval at which a download looks for more sources.
const MAX_REFRESH_DOUBLINGS: u32 = 4;
/// The number of links up to which all are asked for offers.
const MANY_LINKS: usize = 64;

#[derive(Clone, Debug)]
pub(super) struct Fetcher {
    config: SnapshotConfig,
    network: NetworkId,
    download: Option<Download>,
    progress: Progress,
}

/// The offers and epoch ends collected for one download. Offers are bounded by the number of links.
#[derive(Clone, Debug, Default)]
struct Progress {
    /// Links with an outstanding request for an offer.
    requested: SortedSet<LinkId>,
    /// Offers whose blocks are proved final.
    verified: Vec<Certified>,
    /// Offers from later epochs, whose validators are not known yet.
    deferred: Vec<(LinkId, Certified)>,
    /// The verified ends of the current epoch and the following ones.
    ends: Vec<Decided>,
    /// When the download began.
    started: Time,
    /// When to request offers again, and how many times they have been requested.
    request_at: Time,
    attempts: u32,
    /// When to ask the remaining links while the download has sources, and how often that interval
    /// has doubled.
    refresh_at: Time,
    refreshes: u32,
}

impl Fetcher {
    pub(super) fn new(config: SnapshotConfig, network: NetworkId) -> Self {
        Self { config, network, download: None, progress: Progress::default() }
    }

    /// Starts a download if the node needs a state, and stops it if not. Returns whether one
    /// stopped.
    pub(super) fn update(&mut self, now: Time, consensus: &Consensus) -> bool {
        let gap = consensus.finalized_elsewhere().0.saturating_sub(consensus.finalized().height.0);
        let is_needed = gap > self.config.threshold || consensus.needs_state();
        if is_needed && self.download.is_none() {
            self.download = Some(Download::new(self.config.patience));
            self.progress.started = now;
            self.progress.request_at = now;
        }
        let stops = !is_needed && self.download.take().is_some();
        if stops {
            self.progress = Progress::default();
        }
        stops
    }

    /// Passes an input to the download, if there is one. Returns its outputs, and whether consensus
    /// should wait for it instead of fetching blocks.
    pub(super) fn handle(
        &mut self,
        now: Time,
        input: download::Input,
    ) -> Option<(Vec<download::Output>, bool)> {
        let download = self.download.as_mut()?;
        download.handle(now, input);
        let outputs = core::iter::from_fn(|| download.poll()).collect();
        // A slow download may outlast the snapshot, so blocks are then fetched as well.
        let Progress { attempts, request_at, .. } = self.progress;
        let is_quick = attempts == 1 && now < request_at + self.config.patience;
        Some((outputs, download.has_sources() && is_quick))
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let download = self.download.as_ref()?;
        if download.has_sources() { download.deadline() } else { Some(self.progress.request_at) }
    }

    pub(super) const fn is_active(&self) -> bool {
        self.download.is_some()
    }

    pub(super) fn has_sources(&self) -> bool {
        self.download.as_ref().is_some_and(Download::has_sources)
    }

    pub(super) fn has_timed_out(&self, now: Time) -> bool {
        self.download.as_ref().is_some_and(|download| download.deadline_passed(now))
    }

    /// Whether to request offers. Any neighbour can keep a download active by claiming a great
    /// height, so this runs for every event and must not depend on the number of links.
    pub(super) fn is_request_due(&self, now: Time) -> bool {
        let Progress { request_at, refresh_at, .. } = self.progress;
        let Some(download) = &self.download else { return false };
        let due = if download.has_sources() { refresh_at } else { request_at };
        due <= now
    }

    /// Selects the links to request offers from. Among many, only peers that claim to be far enough
    /// ahead are asked, or one false claim would make every node ask every other.
    pub(super) fn candidates(&self, consensus: &Consensus, mut links: Vec<LinkId>) -> Vec<LinkId> {
        if links.len() > MANY_LINKS && !consensus.needs_state() {
            let height = Height(consensus.finalized().height.0 + self.config.threshold / 4);
            links.retain(|link| consensus.claims_height(*link, height));
        }
        links
    }

    /// Starts a request for offers. Returns the links to send it to: those that are not sources.
    /// Otherwise one slow source would keep out peers that connect later or have timed out once.
    pub(super) fn request_offers(&mut self, now: Time, mut links: Vec<LinkId>) -> Vec<LinkId> {
        let Some(download) = &self.download else { return Vec::new() };
        let progress = &mut self.progress;
        if download.has_sources() {
            progress.refreshes = (progress.refreshes + 1).min(MAX_REFRESH_DOUBLINGS);
        } else {
            progress.request_at = now + self.config.patience;
            progress.attempts += 1;
        }
        progress.refresh_at = now + self.config.patience * (2 << progress.refreshes);
        links.retain(|link| !download.is_source(*link));
        progress.verified.retain(|offer| download.is_offered(offer.header.hash()));
        progress.deferred.clear();
        progress.requested = links.iter().copied().collect();
        links
    }

    /// Completes the request to `link`. Returns `false` if there is none, as after the download
    /// ends.
    pub(super) fn take_request(&mut self, link: LinkId) -> bool {
        self.progress.requested.remove(&link)
    }

    /// Holds an offer from a later epoch until that epoch's validators are known.
    pub(super) fn defer(&mut self, link: LinkId, certified: Certified) {
        self.progress.deferred.push((link, certified));
    }

    /// Drops the offer of a closed link, which would otherwise become a source that times out.
    pub(super) fn remove_link(&mut self, link: LinkId) {
        self.progress.deferred.retain(|(from, _)| *from != link);
    }

    pub(super) const fn has_deferred(&self) -> bool {
        !self.progress.deferred.is_empty()
    }

    /// Returns the last epoch whose validators are known, and the deferred offers up to it.
    pub(super) fn take_verifiable(&mut self, current: Epoch) -> (Epoch, Vec<(LinkId, Certified)>) {
        let epoch = self.last_closing().map_or(current, |closing| closing.epoch);
        let offers =
            self.progress.deferred.extract_if(.., |(_, offer)| offer.header.epoch <= epoch);
        (epoch, offers.collect())
    }

    /// Verifies and appends the ends that continue the known sequence.
    pub(super) fn add_ends(
        &mut self,
        consensus: &Consensus,
        ends: &[Decided],
    ) -> Result<(), Fault> {
        for end in ends {
            let (validators, context) = match self.last_closing() {
                Some(closing) => self.validators_after(closing),
                None => (consensus.validators().clone(), self.context(consensus.epoch())),
            };
            if end.block.header.epoch == context.epoch {
                end.verify_end(&validators, &context).ok_or(Fault::BadCertificate)?;
                self.progress.ends.push(end.clone());
            }
        }
        Ok(())
    }

    /// Discards the deferred offers and the ends, which were relative to the epoch that has ended.
    pub(super) fn end_epoch(&mut self) {
        self.progress.deferred.clear();
        self.progress.ends.clear();
    }

    /// Whether an offer from a later epoch may be of a branch that its validators have abandoned.
    /// They are waited for only for a while, since they may have no snapshot.
    pub(super) fn distrusts(
        &self,
        now: Time,
        consensus: &Consensus,
        link: LinkId,
        header: &Header,
    ) -> bool {
        if now >= self.progress.started + DISTRUST_TIMEOUT {
            return false;
        }
        let Some(closing) = self.closing_before(header.epoch) else { return false };
        let (validators, _) = self.validators_after(closing);
        consensus.distrusts_later(link, &validators, header.view)
    }

    /// Verifies an offer from an epoch with known validators. Returns it if it is worth
    /// downloading.
    pub(super) fn verify(
        &mut self,
        consensus: &Consensus,
        certified: Certified,
    ) -> Result<Option<Offer>, Fault> {
        let (header, ends) = (certified.header, &self.progress.ends);
        let is_known = self.progress.verified.contains(&certified);
        let is_final = || match self.closing_before(header.epoch) {
            Some(closing) => {
                let (validators, context) = self.validators_after(closing);
                certified.is_by(&validators, &context)
            }
            None => consensus.is_final(&certified),
        };
        // A quorum signs closing blocks too, but no chain continues from one.
        let mut all_ends = ends.iter().chain(consensus.ended().map(|ended| &ended.end));
        let previous = all_ends.find(|end| end.block.header.epoch.0 + 1 == header.epoch.0);
        if is_closing_header(&header, previous) || !is_known && !is_final() {
            return Err(Fault::BadCertificate);
        }
        // Anyone can claim to be far ahead. A state that saves only a few blocks is not downloaded
        // while those blocks are available.
        let min_gain = if consensus.needs_state() { 0 } else { self.config.threshold / 4 };
        if header.height.0 <= consensus.finalized().height.0 + min_gain {
            return Ok(None);
        }
        if !is_known {
            self.progress.verified.push(certified);
        }
        Ok(Some(Offer {
            block: header.hash(),
            height: header.height,
            root: header.commitments.state,
        }))
    }

    /// Ends a complete download. Returns the certificate of `block` and the verified epoch ends.
    pub(super) fn finish(&mut self, block: BlockHash) -> Option<(Certified, Vec<Decided>)> {
        self.download = None;
        let Progress { verified, ends, .. } = core::mem::take(&mut self.progress);
        Some((verified.into_iter().find(|offer| offer.header.hash() == block)?, ends))
    }

    /// The verified end that names the validators of `epoch`, if that is a later one.
    fn closing_before(&self, epoch: Epoch) -> Option<Closing> {
        self.progress.ends.iter().filter_map(Decided::as_end).find(|closing| closing.epoch == epoch)
    }

    fn last_closing(&self) -> Option<Closing> {
        self.progress.ends.last().and_then(Decided::as_end)
    }

    fn validators_after(&self, closing: Closing) -> (ValidatorSet, Context) {
        let context = self.context(closing.epoch);
        let validators = ValidatorSet::new(closing.validators.into_vec(), &context);
        (validators, context)
    }

    const fn context(&self, epoch: Epoch) -> Context {
        Context { network: self.network, epoch }
    }
}
