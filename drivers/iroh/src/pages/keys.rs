//! A page's session for spare keys, which `page/node/key-session.js` in the web client mirrors. It
//! uses the frames of a link, but ends at the node's API and not in the core.
//!
//! ```text
//! page: "bitcraps keys 1\n" ‖ one-time X25519 key
//! node: one-time X25519 key ‖ the identity's signature of the network and both keys
//! then: JSON requests and responses in turn, encrypted with AES-256-GCM
//! ```
//!
//! The algorithms are those that browsers provide. The gateway can neither read nor change a
//! request, nor pose as the node. The page is anonymous. To a node without such sessions, the first
//! frame is an invalid handshake, so it closes the link.

use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::runtime::KeyService;
use iroh::EndpointId;
use iroh_relay::protos::relay::ClientToRelayMsg;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::agreement::{EphemeralPrivateKey, UnparsedPublicKey, X25519, agree_ephemeral};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::SystemRandom;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::datagram::Datagram;
use super::page::Queued;
use crate::keys::relay_key;

/// The start of a session's first frame.
pub(super) const HELLO: &[u8] = b"bitcraps keys 1\n";
/// The time after which a silent page loses its slot at the page endpoint.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// The time after which a busy page loses it too. A page that has more requests connects again.
const LIFETIME: Duration = Duration::from_secs(60);
/// The minimum time that a response takes, which limits a session's share of the node's CPU time.
const REQUEST_INTERVAL: Duration = Duration::from_millis(50);
/// It also keeps an error that quotes the request within one frame.
const MAX_REQUEST_BYTES: usize = 1024;

#[derive(Clone, Copy)]
enum Sender {
    Page = 0,
    Node = 1,
}

/// Responds to a page's frames until it falls silent, sends an invalid one or has had its time.
/// Always returns `None`.
pub(super) async fn serve(
    page: EndpointId,
    service: Arc<dyn KeyService>,
    mut received: mpsc::Receiver<Queued>,
    relay: &mpsc::Sender<ClientToRelayMsg>,
) -> Option<()> {
    let (hello, _) = received.recv().await?;
    let (cipher, mut frame) = accept(&hello, &*service)?;
    let started = Instant::now();
    for sequence in 0..u32::MAX {
        relay.send(Datagram::Frame { sequence, frame: &frame }.addressed_to(page)).await.ok()?;
        if started.elapsed() >= LIFETIME {
            break;
        }
        let (request, _) = timeout(IDLE_TIMEOUT, received.recv()).await.ok()??;
        let mut request = (request.len() <= MAX_REQUEST_BYTES).then(|| request.to_vec())?;
        let request =
            cipher.open_in_place(nonce(Sender::Page, sequence), Aad::empty(), &mut request);
        let response = service.respond(relay_key(page), request.ok()?);
        frame = tokio::join!(response, sleep(REQUEST_INTERVAL)).0.to_vec();
        let nonce = nonce(Sender::Node, sequence);
        cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut frame).ok()?;
    }
    None
}

/// Returns the session's cipher and the node's first frame.
fn accept(hello: &[u8], service: &dyn KeyService) -> Option<(LessSafeKey, Vec<u8>)> {
    let page: [u8; 32] = hello.strip_prefix(HELLO)?.try_into().ok()?;
    let secret = EphemeralPrivateKey::generate(&X25519, &SystemRandom::new()).ok()?;
    let own: [u8; 32] = secret.compute_public_key().ok()?.as_ref().try_into().ok()?;
    let signature = service.sign_session(&page, &own)?;
    Some((agree(secret, &page, &[hello, &own])?, [&own[..], &signature].concat()))
}

fn agree(secret: EphemeralPrivateKey, other: &[u8], info: &[&[u8]]) -> Option<LessSafeKey> {
    let extract = |shared: &[u8]| Salt::new(HKDF_SHA256, &[]).extract(shared);
    let shared = agree_ephemeral(secret, &UnparsedPublicKey::new(&X25519, other), extract).ok()?;
    Some(LessSafeKey::new(UnboundKey::from(shared.expand(info, &AES_256_GCM).ok()?)))
}

/// Returns the nonce of a request or its response. Requests are numbered from 0.
fn nonce(sender: Sender, number: u32) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..4].copy_from_slice(&number.to_le_bytes());
    nonce[4] = sender as u8;
    Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;

    use bitcraps_api::gateway::RelayKey;
    use bytes::Bytes;
    use iroh::SecretKey;
    use tokio::sync::Semaphore;

    use super::*;

    struct Echo;

    impl KeyService for Echo {
        fn sign_session(&self, page: &[u8; 32], node: &[u8; 32]) -> Option<[u8; 64]> {
            [*page, *node].as_flattened().try_into().ok()
        }

        fn respond<'a>(
            &'a self,
            _: RelayKey,
            request: &'a [u8],
        ) -> Pin<Box<dyn Future<Output = Bytes> + Send + 'a>> {
            Box::pin(async { Bytes::copy_from_slice(request) })
        }
    }

    /// Sends `(number, text)` requests in one session, and returns the responses until it ends.
    async fn responses(requests: &[(u32, &[u8])]) -> Vec<Vec<u8>> {
        let ((queue, received), (relay, mut sent)) = (mpsc::channel(1), mpsc::channel(1));
        let page = SecretKey::from_bytes(&[1; 32]).public();
        tokio::spawn(async move { serve(page, Arc::new(Echo), received, &relay).await });
        let mut exchange = async |frame: Vec<u8>| {
            let room = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
            queue.send((frame.into(), room)).await.ok()?;
            let ClientToRelayMsg::Datagrams { datagrams, .. } = sent.recv().await? else {
                panic!()
            };
            Some(datagrams.contents[5..].to_vec())
        };
        let secret = EphemeralPrivateKey::generate(&X25519, &SystemRandom::new()).unwrap();
        let own = secret.compute_public_key().unwrap();
        let hello = [HELLO, own.as_ref()].concat();
        let reply = exchange(hello.clone()).await.unwrap();
        let (node, signed) = reply.split_at(32);
        assert_eq!(signed, [own.as_ref(), node].concat());
        let cipher = agree(secret, node, &[&hello, node]).unwrap();
        let mut all = Vec::new();
        for &(number, text) in requests {
            let mut frame = text.to_vec();
            let (request, response) = (nonce(Sender::Page, number), nonce(Sender::Node, number));
            cipher.seal_in_place_append_tag(request, Aad::empty(), &mut frame).unwrap();
            let Some(mut frame) = exchange(frame).await else { break };
            all.push(cipher.open_in_place(response, Aad::empty(), &mut frame).unwrap().to_vec());
        }
        all
    }

    #[tokio::test]
    async fn replayed_or_oversized_request_ends_the_session() {
        assert_eq!(responses(&[(0, b"a"), (1, b"b"), (1, b"b"), (2, b"c")]).await, [b"a", b"b"]);
        assert_eq!(responses(&[(0, b"a"), (1, &[0; MAX_REQUEST_BYTES])]).await, [b"a"]);
    }

    #[tokio::test(start_paused = true)]
    async fn busy_session_ends_after_its_lifetime() {
        let requests: Vec<_> = (0..2000).map(|number| (number, &b"a"[..])).collect();
        let answered = u32::try_from(responses(&requests).await.len()).unwrap();
        assert!((LIFETIME / 2..=LIFETIME).contains(&(REQUEST_INTERVAL * answered)), "{answered}");
    }

    #[test]
    fn short_or_low_order_key_is_refused() {
        for key in [&[9; 31][..], &[0; 32]] {
            assert!(accept(&[HELLO, key].concat(), &Echo).is_none());
        }
    }
}
