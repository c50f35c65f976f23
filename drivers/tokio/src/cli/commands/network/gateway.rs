//! `gateway`: runs a relay and serves the page until it receives a signal.

mod token;

use std::io::{self, IsTerminal as _};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::num::NonZeroU32;
use std::path::Path;

use bitcraps_api::user_file;
use bitcraps_gateway::{Acme, Config, Gateway, LETS_ENCRYPT};
use bitcraps_tokio_node::web::{fingerprint, page_response};
use serde::Serialize;

use self::token::Token;
use crate::cli::args::gateway::Gateway as Arguments;
use crate::cli::exit::Usage;
use crate::cli::output::{Output, aside};
use crate::cli::sys::{Signals, supervisor};

/// The subdirectory of the data directory for the token and the certificate.
const DIRECTORY: &str = "gateway";
const ROOTS_BYTES: usize = 1 << 20;

#[derive(Serialize)]
struct Ready {
    ready: bool,
    /// The value for `--via`.
    via: String,
    listen: SocketAddr,
    web_hash: String,
}

#[derive(Serialize)]
struct Address {
    via: String,
}

pub(crate) async fn run(
    data_dir: &Path,
    arguments: Arguments,
    output: Output,
) -> anyhow::Result<()> {
    let directory = data_dir.join(DIRECTORY);
    let token = match arguments.no_token {
        true => None,
        false if arguments.show_address && !arguments.new_token => Some(Token::stored(&directory)?),
        false => Some(Token::open(&directory, arguments.new_token)?),
    };
    let listen = arguments.plain_http.or(arguments.listen).unwrap_or_else(all_addresses);
    let mut urls = arguments.url.clone();
    if let Some(domain) = &arguments.domain {
        urls.push(domain.parse().map_err(|error| Usage(format!("{domain} {error}")))?);
    }
    let address = |listen: SocketAddr| {
        let origin = match urls.first() {
            Some(url) => url.url().trim_end_matches('/').to_owned(),
            None => format!("http://{listen}"),
        };
        match &token {
            Some(token) => format!("{origin}/?token={}", token.value),
            None => origin,
        }
    };
    if arguments.show_address {
        token.iter().try_for_each(Token::commit)?;
        let via = address(listen);
        return output.answer(&Address { via: via.clone() }, || via);
    }

    let mut config = Config::new(listen);
    config.acme = acme(&arguments, &directory)?;
    config.urls.clone_from(&urls);
    config.token = token.as_ref().map(|token| token.value.clone());
    config.trusted_proxies.clone_from(&arguments.trusted_proxies);
    config.page = Some(page_response);
    config.limits.clients = arguments.clients.into();
    config.limits.clients_per_address = arguments.clients_per_address.into();
    config.limits.bytes_per_second =
        NonZeroU32::new(arguments.client_rate * 1000).unwrap_or(NonZeroU32::MAX);
    if let Some(acme) = &config.acme {
        output.words(&format!("getting a certificate for {}", acme.domain))?;
    }
    raise_file_limit(arguments.clients);
    let mut signals = Signals::new()?;
    let started = Gateway::start(config).await;
    let mut gateway = started.map_err(|error| Usage(crate::cli::exit::sentence(&error.into())))?;
    // Only now, so that a failed start does not replace the token.
    token.iter().try_for_each(Token::commit)?;
    supervisor::notify_ready();
    tokio::select! {
        () = gateway.ready() => {}
        () = signals.recv() => return Ok(()),
    }

    let listen = gateway.local_addr();
    let ready = Ready { ready: true, via: address(listen), listen, web_hash: fingerprint() };
    // Output that is not a terminal usually goes to a log, where the token does not belong.
    let hint = match token.is_none() || io::stdout().is_terminal() {
        true => format!("Host a game through it with:\n  bitcraps host --via '{}'", ready.via),
        false => "To print the address for --via, repeat this command with --show-address.".into(),
    };
    output.answer(&ready, || format!("ready: gateway on {listen}\n{hint}"))?;
    signals.recv().await;
    Ok(())
}

/// Raises the open file limit. Each client and each of twice as many other connections needs two.
fn raise_file_limit(clients: u16) {
    let needed = u64::from(clients) * 6 + 64;
    if bitcraps_host::sys::open_files::raise_limit(needed) < needed {
        aside(&format!(
            "warning: cannot open {needed} files; raise `ulimit -Hn` or lower --clients"
        ));
    }
}

/// Returns port 443 on all addresses, including IPv6 if the system has it.
fn all_addresses() -> SocketAddr {
    match UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)) {
        Ok(_) => (Ipv6Addr::UNSPECIFIED, 443).into(),
        Err(_) => (Ipv4Addr::UNSPECIFIED, 443).into(),
    }
}

fn acme(arguments: &Arguments, directory: &Path) -> anyhow::Result<Option<Acme>> {
    let (Some(domain), None) = (&arguments.domain, arguments.plain_http) else { return Ok(None) };
    let read = |path| {
        let text = user_file::read_text(path, ROOTS_BYTES);
        text.map(String::into_bytes).map_err(|error| Usage(error.to_string()))
    };
    Ok(Some(Acme {
        domain: domain.clone(),
        directory: arguments.acme_directory.clone().unwrap_or_else(|| LETS_ENCRYPT.into()),
        roots: arguments.acme_roots.as_deref().map(read).transpose()?,
        email: arguments.email.clone(),
        cache: directory.join("acme"),
    }))
}
