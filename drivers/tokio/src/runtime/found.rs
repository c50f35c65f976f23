//! Lets the validators of a new network find one another: each offers its card on the listener for
//! health, and makes the genesis once it has the cards of all. The same cards give the same genesis.
//!
//! Whoever answers at the addresses becomes a validator, so this is for networks on which nobody else
//! can answer there, such as those of containers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bitcraps_host::Identity;
use bitcraps_host::identity::Passphrase;
use bitcraps_host::launch::LaunchError;
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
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
use crate::config::Config;
use crate::data_dir::DataDir;
use crate::task::blocking;
use crate::tcp::{Limits, connect};

/// Where a node offers its card.
pub(crate) const PATH: &str = "/founding";
/// Chips for each validator to start with, as `network new` has them.
const CHIPS: Chips = Chips(1_000_000);
/// How long one node may take to answer, and how often all are asked.
const PATIENCE: Duration = Duration::from_secs(5);
const EVERY: Duration = Duration::from_millis(500);
/// Bytes of the longest answer: a genesis of 100 validators in hexadecimal.
const ANSWER_BYTES: usize = 256 * 1024;

/// What a node offers to those with which it founds a network.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Offer {
    /// Its card, once it has an identity.
    card: Option<String>,
    /// The genesis in hexadecimal, once it has one.
    genesis: Option<String>,
}

/// The offer that the listener shows.
pub(crate) type Shown = Arc<Mutex<Offer>>;

/// Founds the network of `config` with the others, or joins it if they have it already.
pub(crate) async fn found(
    config: &Config,
    passphrase: Option<&Passphrase>,
    shown: &Shown,
) -> Result<(), RunError> {
    let home = DataDir::new(&config.data_dir.value);
    let show = |change: &dyn Fn(&mut Offer)| {
        change(&mut shown.lock().unwrap_or_else(PoisonError::into_inner));
    };
    if !home.has_genesis() {
        let (directory, passphrase) = (home.clone(), passphrase.cloned());
        let load = move || {
            let bits = ProofOfWork::DEFAULT_BITS;
            Identity::load_or_create(directory.directory(), bits, passphrase.as_ref())
        };
        let (identity, _) = blocking(load).await.map_err(LaunchError::from)?;
        let card = ValidatorCard::new(&identity.keypair, identity.proof).to_string();
        show(&|offer| offer.card = Some(card.clone()));
        let genesis = gather(&config.found.value).await;
        home.adopt(&genesis)?;
    }
    let genesis = HEXLOWER.encode(&home.genesis()?.encode());
    show(&|offer| offer.genesis = Some(genesis.clone()));
    Ok(())
}

/// Asks the others until they have a genesis, or until all cards are there.
async fn gather(places: &[String]) -> Genesis {
    let mut said = 0;
    loop {
        let mut offers = Vec::new();
        for place in places {
            match timeout(PATIENCE, ask(place)).await {
                Ok(Ok(offer)) => offers.push(offer),
                Ok(Err(error)) => tracing::debug!(place, error, "no card yet"),
                Err(_) => tracing::debug!(place, "no answer"),
            }
        }
        if let Some(genesis) = agreed(&offers, places.len()) {
            return genesis;
        }
        let cards = offers.iter().filter(|offer| offer.card.is_some()).count();
        if cards != said {
            said = cards;
            tracing::info!(cards, of = places.len(), "waiting for the other founders");
        }
        sleep(EVERY).await;
    }
}

/// The genesis that more than half of them have, or that follows from all their cards.
fn agreed(offers: &[Offer], founders: usize) -> Option<Genesis> {
    let mut known = BTreeMap::<&str, usize>::new();
    for genesis in offers.iter().filter_map(|offer| offer.genesis.as_deref()) {
        *known.entry(genesis).or_default() += 1;
    }
    let read = |text: &str| Genesis::decode(&HEXLOWER.decode(text.as_bytes()).ok()?).ok();
    let common = known.into_iter().find(|(_, count)| 2 * count > founders);
    if let Some(genesis) = common.and_then(|(text, _)| read(text)) {
        return genesis.check().is_ok().then_some(genesis);
    }
    let cards = offers.iter().filter_map(|offer| offer.card.as_ref()?.parse().ok());
    let cards: BTreeMap<_, ValidatorCard> = cards.map(|card| (peer_of(&card), card)).collect();
    if cards.len() < founders {
        return None;
    }
    let cards: Vec<ValidatorCard> = cards.into_values().collect();
    let chips = cards.iter().map(|card| (card.address, CHIPS)).collect();
    let name = Text::new("bitcraps").ok()?;
    // The validators agree on the time with their first block.
    Genesis::new(name, cards, chips, BlockTime(0), ProofOfWork::DEFAULT_BITS).ok()
}

fn peer_of(card: &ValidatorCard) -> [u8; 32] {
    card.address.peer.0
}

async fn ask(place: &str) -> Result<Offer, String> {
    let failed = |error: &dyn std::fmt::Display| error.to_string();
    let stream = connect(place, &Limits::default()).await.map_err(|error| failed(&error))?;
    let shaken = http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = shaken.map_err(|error| failed(&error))?;
    // Ends with the connection; its error reaches us through the answer.
    tokio::spawn(connection);
    let request = Request::get(PATH).header(HOST, place).body(Empty::<Bytes>::new());
    let answer = sender.send_request(request.map_err(|error| failed(&error))?).await;
    let body = Limited::new(answer.map_err(|error| failed(&error))?.into_body(), ANSWER_BYTES);
    let body = body.collect().await.map_err(|error| failed(&error))?.to_bytes();
    serde_json::from_slice(&body).map_err(|error| failed(&error))
}

/// What the listener answers; nothing if the node founds no network.
pub(crate) fn answer(shown: &Shown) -> Offer {
    shown.lock().unwrap_or_else(PoisonError::into_inner).clone()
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
    fn the_same_cards_found_the_same_network_and_latecomers_join_it() {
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
