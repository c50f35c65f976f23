//! Bootstraps a new network: each validator publishes its card on its monitor listener, and builds
//! the genesis once it has all cards. The same cards give the same genesis.
//!
//! Any node that answers at the configured addresses becomes a validator, so use this only on
//! trusted networks, such as a private container network.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bitcraps_host::config::Settings;
use bitcraps_host::launch::LaunchError;
use bitcraps_host::net::tcp::Limits;
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::identity::Passphrase;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::Request;
use hyper::client::conn::http1;
use hyper::header::HOST;
use hyper_util::rt::TokioIo;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::RunError;
use crate::task::blocking;
use crate::tcp::connect;

/// The HTTP path at which a node publishes its card.
pub(crate) const PATH: &str = "/founding";
/// Each validator's initial chips; the same default as `network new`.
const CHIPS: Chips = Chips(1_000_000);
/// The timeout for one request, and the polling interval.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum response size, enough for a genesis of 100 validators in hexadecimal.
const MAX_RESPONSE_BYTES: usize = 256 * 1024;

/// The data that a node publishes to the other founders.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Offer {
    /// Its card, once it has an identity.
    card: Option<String>,
    /// The genesis in hexadecimal, once it has one.
    genesis: Option<String>,
}

/// The offer, shared with the monitor listener.
pub(crate) type SharedOffer = Arc<Mutex<Offer>>;

/// Bootstraps the network of `config` with the other founders, or joins it if it already exists.
pub(crate) async fn found(
    config: &Settings,
    passphrase: Option<&Passphrase>,
    shared: &SharedOffer,
) -> Result<(), RunError> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let update = |change: &dyn Fn(&mut Offer)| {
        change(&mut shared.lock().unwrap_or_else(PoisonError::into_inner));
    };
    if !data_dir.has_genesis() {
        let (directory, passphrase) = (data_dir.clone(), passphrase.cloned());
        let load = move || {
            let bits = ProofOfWork::DEFAULT_BITS;
            Identity::load_or_create(directory.directory(), bits, passphrase.as_ref())
        };
        let (identity, _) = blocking(load).await.map_err(LaunchError::from)?;
        let card = ValidatorCard::new(&identity.keypair, identity.proof).to_string();
        update(&|offer| offer.card = Some(card.clone()));
        let genesis = gather(&config.found.value).await;
        data_dir.adopt(&genesis)?;
    }
    let genesis = HEXLOWER.encode(&data_dir.genesis()?.encode());
    update(&|offer| offer.genesis = Some(genesis.clone()));
    Ok(())
}

/// Polls the founders until a majority has a genesis or all cards are known.
async fn gather(founders: &[String]) -> Genesis {
    let mut logged = 0;
    loop {
        let mut offers = Vec::new();
        for place in founders {
            match timeout(REQUEST_TIMEOUT, fetch_offer(place)).await {
                Ok(Ok(offer)) => offers.push(offer),
                Ok(Err(error)) => tracing::debug!(place, error = error.to_string(), "no card yet"),
                Err(_) => tracing::debug!(place, "request timed out"),
            }
        }
        if let Some(genesis) = agreed(&offers, founders.len()) {
            return genesis;
        }
        let cards = offers.iter().filter(|offer| offer.card.is_some()).count();
        if cards != logged {
            logged = cards;
            tracing::info!(cards, of = founders.len(), "waiting for the other founders");
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the genesis that a majority has, or the one built from all cards.
fn agreed(offers: &[Offer], founders: usize) -> Option<Genesis> {
    let mut known = SortedMap::<&str, usize>::new();
    for genesis in offers.iter().filter_map(|offer| offer.genesis.as_deref()) {
        *known.entry(genesis).or_default() += 1;
    }
    let read = |text: &str| Genesis::decode(&HEXLOWER.decode(text.as_bytes()).ok()?).ok();
    let common = known.into_iter().find(|(_, count)| 2 * count > founders);
    if let Some(genesis) = common.and_then(|(text, _)| read(text)) {
        return genesis.check().is_ok().then_some(genesis);
    }
    let cards = offers.iter().filter_map(|offer| offer.card.as_ref()?.parse().ok());
    let cards: SortedMap<_, _> =
        cards.map(|card: ValidatorCard| (card.address.peer.0, card)).collect();
    if cards.len() < founders {
        return None;
    }
    let cards: Vec<ValidatorCard> = cards.into_values().collect();
    let chips = cards.iter().map(|card| (card.address, CHIPS)).collect();
    let name = Text::new("bitcraps").ok()?;
    // The validators agree on the time with their first block.
    Genesis::new(name, cards, chips, BlockTime(0), ProofOfWork::DEFAULT_BITS).ok()
}

async fn fetch_offer(founder: &str) -> Result<Offer, Box<dyn std::error::Error + Send + Sync>> {
    let stream = connect(founder, &Limits::default()).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // Drives the connection; its errors surface through the response.
    tokio::spawn(connection);
    let request = Request::get(PATH).header(HOST, founder).body(Empty::<Bytes>::new())?;
    let body = Limited::new(sender.send_request(request).await?.into_body(), MAX_RESPONSE_BYTES);
    Ok(serde_json::from_slice(&body.collect().await?.to_bytes())?)
}

/// Returns the current offer.
pub(crate) fn answer(shared: &SharedOffer) -> Offer {
    shared.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offers(count: usize) -> Vec<Offer> {
        let card = |_| {
            let identity = Identity::generate(ProofOfWork::DEFAULT_BITS).unwrap();
            ValidatorCard::new(&identity.keypair, identity.proof).to_string()
        };
        (0..count).map(card).map(|card| Offer { card: Some(card), genesis: None }).collect()
    }

    #[test]
    fn same_cards_give_the_same_genesis_and_late_nodes_adopt_it() {
        let mut offers = offers(3);
        assert_eq!(agreed(&offers[..2], 3), None, "a card is missing");
        let genesis = agreed(&offers, 3).unwrap();
        offers.reverse();
        assert_eq!(agreed(&offers, 3).unwrap().network(), genesis.network());

        let encoded = HEXLOWER.encode(&genesis.encode());
        offers[0].genesis = Some(encoded.clone());
        offers[1].genesis = Some(encoded);
        offers[2] = Offer::default();
        assert_eq!(agreed(&offers, 3).unwrap().network(), genesis.network());
        offers[1].genesis = None;
        assert_eq!(agreed(&offers, 3), None, "one alone proves nothing");
    }
}
