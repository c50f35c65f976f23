//! Checks the light nodes' pending transactions against their index and the mempool.

use super::LightClients;
use crate::chain::Chain;
use crate::mesh::Rate;
use crate::self_check::{Checked, OpenLinks, at_most, counted, ensure};

const MAX_PENDING: usize = 64;

impl LightClients {
    pub(crate) fn self_check(&self, chain: &Chain, open: &OpenLinks) -> Checked {
        open.include("a light node's entry", self.links())?;
        let mut pending = 0;
        for (link, client) in &self.clients {
            at_most("pending transactions of a light node", client.pending.len(), MAX_PENDING)?;
            at_most("refused senders of a light node", client.refused.len(), MAX_PENDING)?;
            at_most("deferred queries of a light node", client.deferred.len(), 128)?;
            client.refusals.self_check("a link's refusals", Rate { burst: 16, per_second: 12 })?;
            for id in client.pending.keys() {
                let is_indexed = self.submitters.contains(&(*id, *link));
                ensure!(is_indexed, "a light node will not be told its transaction's result");
                let is_pending = chain.contains(id);
                ensure!(
                    is_pending,
                    "a light node is charged for a transaction that is not pending"
                );
            }
            pending += client.pending.len();
        }
        counted("pending transactions of light nodes", self.submitters.len(), pending)?;
        self.refusals.self_check("all refusals", Rate { burst: 64, per_second: 48 })
    }
}
