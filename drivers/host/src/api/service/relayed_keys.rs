//! The requests about key copies that pages send through a gateway.

use std::pin::Pin;
use std::sync::{Arc, Weak};

use bitcraps_api::gateway::RelayKey;
use bitcraps_protocol::identity::{Keypair, NetworkId};
use bytes::Bytes;
use ed25519_dalek::{Signer as _, SigningKey};

use super::{Answer, Body, Service};
use crate::api::key_copies::Source;
use crate::runtime::KeyService;

/// The domain separation tag, in the form of the core's and unlike any of them.
const DOMAIN: &[u8] = b"bitcraps/1/key-requests\0";

/// Proves to a page that a session ends at this node's identity.
pub(super) struct SessionSigner {
    key: SigningKey,
    network: NetworkId,
}

impl SessionSigner {
    pub(super) fn new(keypair: &Keypair, network: NetworkId) -> Self {
        Self { key: SigningKey::from_bytes(&keypair.seed()), network }
    }

    fn sign(&self, page: &[u8; 32], node: &[u8; 32]) -> [u8; 64] {
        self.key.sign(&[DOMAIN, &self.network.0, page, node].concat()).to_bytes()
    }
}

impl Service {
    /// Also accepts requests for [key copies](Self::keeps_key_copies) through the node's gateways.
    pub fn serves_key_copies_at_gateways(self: &Arc<Self>) {
        let service: Weak<Self> = Arc::downgrade(self);
        self.handle.gateways().set_key_service(service);
    }
}

impl KeyService for Service {
    fn sign_session(&self, page: &[u8; 32], node: &[u8; 32]) -> Option<[u8; 64]> {
        Some(self.keys.get()?.signer.sign(page, node))
    }

    fn respond<'a>(
        &'a self,
        page: RelayKey,
        request: &'a [u8],
    ) -> Pin<Box<dyn Future<Output = Bytes> + Send + 'a>> {
        Box::pin(async move {
            let source = Source::Relayed(page);
            let admit = || self.admit_key_request(source);
            let answer = self.answer_key_request(source, None, request, admit).await;
            match answer.unwrap_or_else(Answer::from).body {
                Body::Json(json) => json,
                Body::Metrics(_) | Body::Lines(_) => unreachable!("key requests yield JSON"),
            }
        })
    }
}
