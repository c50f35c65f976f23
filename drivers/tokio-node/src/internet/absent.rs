//! The interface of the iroh transport in a build without it.

use std::io;
use std::path::Path;

use bitcraps_api::GatewayProblem;
use bitcraps_api::gateway::{Gateway, IrohEndpoint};
use bitcraps_host::Links;
use bitcraps_host::net::via::Via;

use super::{InternetConfig, InternetError};

/// A byte stream to a peer; never created in this build.
pub type Stream = tokio::io::Empty;

/// The iroh links of a node; uninhabited in this build.
pub(crate) enum Internet {}

impl Internet {
    pub(super) async fn start(
        _links: Links,
        _config: InternetConfig<'_>,
    ) -> Result<Self, InternetError> {
        Err(InternetError::NotBuilt)
    }

    pub(crate) async fn shut_down(self) {
        match self {}
    }
}

/// Checks the gateways and root certificates; always fails in this build.
pub(super) fn validate(_via: &Via) -> Result<(), InternetError> {
    Err(InternetError::NotBuilt)
}

/// Opens a stream to a peer; always fails in this build.
pub async fn connect(_peer: &IrohEndpoint, _roots: Option<&Path>) -> io::Result<Stream> {
    Err(io::Error::new(io::ErrorKind::Unsupported, InternetError::NotBuilt))
}

/// Checks a gateway; always fails in this build.
pub async fn check(
    _gateway: &Gateway,
    _roots: Option<&Path>,
) -> Result<Option<GatewayProblem>, InternetError> {
    Err(InternetError::NotBuilt)
}
