//! Checks the sizes of the archive's games, and that it holds none without a reason.

use super::{Archive, MAX_BYTES};
use crate::identity::PeerId;
use crate::night::NightId;
use crate::self_check::{Checked, at_most, counted, ensure};

const RELAYED_NIGHTS: usize = 2;

impl Archive {
    pub(crate) fn self_check(&self, is_followed: impl Fn(&PeerId) -> bool) -> Checked {
        let mut kept_bytes = 0;
        for (host, game) in &self.games {
            for (started, (dossier, _)) in &game.nights {
                let night = NightId { host: *host, started: *started };
                ensure!(dossier.night() == night, "a dossier is filed under another night");
            }
            let sizes = || game.nights.values().map(|(_, bytes)| *bytes);
            counted("bytes of a game's records", game.bytes, sizes().sum())?;
            if game.is_kept {
                // The nights that were held for peers count only from the next change on.
                kept_bytes += sizes().rev().skip(RELAYED_NIGHTS).sum::<usize>();
            } else {
                ensure!(is_followed(host), "records outlive the peers' interest in their game");
                at_most(
                    "nights of a game that only peers follow",
                    game.nights.len(),
                    RELAYED_NIGHTS,
                )?;
            }
        }
        // Tests lower the limit.
        at_most("bytes of night records", kept_bytes, MAX_BYTES.min(8 << 20))
    }
}
