//! Replaces `join.rs` in a build without Bluetooth.

use bitcraps_api::RequestError;
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_host::api::RadioCode;
use bitcraps_host::config::Settings;
use bitcraps_protocol::chain::Genesis;

use super::RadioError;

/// Fails with the advice to install Bluetooth support.
pub async fn redeem_code(
    _config: &Settings,
    _code: RadioCode,
    _report: fn(&str),
) -> Result<(RoutedTicket, Genesis), RequestError> {
    Err(RequestError::invalid(RadioError::NotBuilt.to_string()))
}

/// Fails with the advice to install Bluetooth support.
pub async fn fetch_genesis(
    _config: &Settings,
    _ticket: &RoutedTicket,
    _report: fn(&str),
) -> Result<Genesis, RequestError> {
    Err(RequestError::invalid(RadioError::NotBuilt.to_string()))
}
