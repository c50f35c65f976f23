//! Joining over Bluetooth: a guest's search on this machine's radio, and a node's offer.

use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_btleplug::join::{Credential, Found, JoinError, Search, find};
use bitcraps_btleplug::system::System;
use bitcraps_host::api::{RadioCode, RadioOffer, Service};
use bitcraps_host::config::Settings;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::task::blocking;

/// The longest delay until the offer follows a change of the link.
const OFFER_INTERVAL: Duration = Duration::from_secs(2);

/// Exchanges a code for its ticket and genesis, within two minutes. `report` gets lines of progress.
pub async fn redeem_code(
    config: &Settings,
    code: RadioCode,
    report: fn(&str),
) -> Result<(RoutedTicket, Genesis), RequestError> {
    let found = search(config, Credential::Code(code), report).await.map_err(request_error)?;
    Ok((found.ticket, found.genesis))
}

/// Fetches a ticket's genesis, within two minutes. `report` gets lines of progress.
pub async fn fetch_genesis(
    config: &Settings,
    ticket: &RoutedTicket,
    report: fn(&str),
) -> Result<Genesis, RequestError> {
    let credential = Credential::Ticket(Box::new(ticket.clone()));
    Ok(search(config, credential, report).await.map_err(request_error)?.genesis)
}

async fn search(
    config: &Settings,
    credential: Credential,
    report: fn(&str),
) -> Result<Found, JoinError> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| JoinError::Radio(error.to_string()))?;
    let search = Search::new(Time::ZERO, credential, config.frame.value, Rng::new(seed));
    let system = System { adapters: config.adapters.value.clone() };
    blocking(move || find(system, search, |progress| report(&progress.to_string()))).await
}

fn request_error(error: JoinError) -> RequestError {
    let message = error.to_string();
    match error {
        JoinError::WrongSecret => {
            RequestError::new(Code::Forbidden, CauseCode::WRONG_CODE, message)
        }
        JoinError::Expired => RequestError::new(Code::Refused, &GameRejection::Expired, message),
        JoinError::NoOffer => RequestError::new(Code::NotFound, CauseCode::NO_INVITATION, message),
        JoinError::NotFound
        | JoinError::Unreachable(_)
        | JoinError::NoAnswer
        | JoinError::Forged
        | JoinError::Radio(_) => {
            RequestError::new(Code::Unreachable, CauseCode::NODE_UNREACHABLE, message)
        }
    }
}

/// Keeps the driver's offer up to date.
pub(super) async fn update_offer(service: Arc<Service>, offer: watch::Sender<Option<RadioOffer>>) {
    loop {
        offer.send_replace(service.radio_offer().await);
        sleep(OFFER_INTERVAL).await;
    }
}
