//! The URLs under which the relay admits nodes.
//!
//! In version 3 of iroh's relay protocol, a client signs the URL that it has dialled, so that one
//! relay cannot use the signature to log in at another. The URLs never come from a request, which
//! that relay would write.

use std::net::SocketAddr;

use bitcraps_api::gateway::Gateway;
use iroh::RelayUrl;
use iroh_relay::server::RelayUrls;

use crate::{Acme, StartError};

/// Returns the URLs of a gateway that listens on `bound`, and is also reached at `others`.
pub(crate) fn all(
    bound: SocketAddr,
    acme: Option<&Acme>,
    others: &[Gateway],
) -> Result<RelayUrls, StartError> {
    let port = bound.port();
    let mut texts = match acme {
        Some(Acme { domain, .. }) => {
            vec![format!("https://{domain}"), format!("https://{domain}:{port}")]
        }
        // Nodes use plain HTTP only on loopback.
        None => ["localhost", "127.0.0.1", "[::1]"]
            .map(|host| format!("http://{host}:{port}"))
            .into_iter()
            .chain([format!("http://{}", SocketAddr::new(bound.ip(), port))])
            .collect(),
    };
    texts.extend(others.iter().map(Gateway::url));
    let parse = |text: &String| text.parse::<RelayUrl>().map_err(|_| StartError::Url(text.clone()));
    let urls = texts.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
    RelayUrls::new(urls).map_err(|_| StartError::Url(texts.join(" or ")))
}
