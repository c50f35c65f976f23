//! The diagnosis of a failed connection to a gateway, and the delay before the next attempt.

use std::io;
use std::time::Duration;

use bitcraps_api::GatewayProblem;
use bitcraps_api::gateway::Gateway;
use iroh_relay::client::{ConnectError, DialError};
use iroh_relay::protos::handshake;
use rustls::CertificateError;
use url::Url;

use crate::proxy;

/// The maximum length of an error text, in characters. A gateway may have chosen it.
const REASON_CHARS: usize = 200;
/// The maximum delay between attempts that a gateway refuses.
const MAX_REFUSED_DELAY: Duration = Duration::from_secs(60);

const PUBLIC_RELAY_ADVICE: &str = "iroh's public relays are rate-limited and may refuse old \
    versions: update bitcraps, or set --via to a gateway of your own";

const UPGRADE_ADVICE: &str = "ask its operator to upgrade it; a relay other than bitcraps needs \
    iroh-relay 1.6 or later, with `relay_urls`";

/// Explains `error`. `proxy` is the one that the connection used.
pub(crate) fn diagnose(
    error: &ConnectError,
    gateway: &Gateway,
    proxy: Option<&Url>,
) -> GatewayProblem {
    match error {
        ConnectError::Dial { source, .. } => dial_failure(source, proxy),
        ConnectError::Tls { source, .. } => tls_failure(source, gateway),
        ConnectError::Handshake {
            source: handshake::Error::ServerDeniedAuth { reason, .. },
            ..
        } => denial(reason, gateway),
        ConnectError::NoCommonProtocolVersion { .. } => GatewayProblem::new(
            "protocol",
            "it does not offer version 3 of the relay protocol".into(),
            advice(gateway, UPGRADE_ADVICE),
        ),
        _ => GatewayProblem::new(
            "protocol",
            format!("it does not answer as a gateway ({})", clean(&error.to_string(), gateway)),
            advice(
                gateway,
                "check the address, that the gateway is up to date, and that any proxy in front \
                 of it passes WebSockets",
            ),
        ),
    }
}

fn dial_failure(error: &DialError, proxy: Option<&Url>) -> GatewayProblem {
    match (error, proxy) {
        (DialError::Dns { .. }, _) => unresolved(proxy),
        (DialError::ProxyConnectInvalidStatus { status, .. }, Some(proxy)) => {
            let (kind, next) = match status.as_u16() {
                407 => ("access", "set HTTPS_PROXY to http://USER:PASSWORD@HOST:PORT"),
                400..500 => ("access", "ask its operator to allow the gateway, or set NO_PROXY"),
                _ => ("connection", "check the gateway's address, and that it is running"),
            };
            let reason = format!("the proxy {} answers {status}", proxy::name(proxy));
            GatewayProblem::new(kind, reason, next)
        }
        (DialError::Io { source, .. }, _) => match source.kind() {
            io::ErrorKind::ConnectionRefused => no_connection("connection refused", proxy),
            _ => no_connection(&source.to_string(), proxy),
        },
        _ => no_connection("no answer", proxy),
    }
}

fn tls_failure(error: &io::Error, gateway: &Gateway) -> GatewayProblem {
    let detail = clean(&error.to_string(), gateway);
    let (reason, next) = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => (
            "its certificate has expired".into(),
            "check this machine's clock; if that is right, the gateway's log says why it has no \
             new certificate",
        ),
        Some(rustls::Error::InvalidCertificate(_)) => (
            format!("its certificate is not trusted ({detail})"),
            "check the gateway's name and this machine's clock; for a private certificate \
             authority, set --via-roots",
        ),
        _ => (
            format!("the TLS handshake failed ({detail})"),
            "check that the gateway serves HTTPS on this port and has its certificate",
        ),
    };
    GatewayProblem::new("certificate", reason, next)
}

/// Explains a relay's denial; see "Gateway denials" in `protocol/docs/formats.md`.
fn denial(reason: &str, gateway: &Gateway) -> GatewayProblem {
    let shown = clean(reason, gateway);
    if reason.contains("too many clients") {
        let next = "wait, or ask its operator to raise --clients or --clients-per-address";
        return GatewayProblem::new("access", format!("it is full ({shown})"), next);
    }
    if reason.contains("timed out") {
        let next = "try again; this machine's connection is slow, or the gateway is overloaded";
        return GatewayProblem::new("connection", shown, next);
    }
    if reason.contains("signature invalid") {
        let url = gateway.url();
        let next = match is_public(gateway) {
            true => PUBLIC_RELAY_ADVICE.into(),
            false => {
                format!("use the address that it prints, or ask its operator to add --url {url}")
            }
        };
        let reason = format!("it does not know this address as its own ({shown})");
        return GatewayProblem::new("access", reason, &next);
    }
    let next = if reason.contains("token") {
        "ask its operator for the current token, and set --via 'GATEWAY?token=TOKEN'"
    } else {
        "ask its operator why; if it needs a token, set --via 'GATEWAY?token=TOKEN'"
    };
    let token = if gateway.token().is_some() { "with this token" } else { "without a token" };
    let reason = format!("it denies access {token} ({shown})");
    GatewayProblem::new("access", reason, advice(gateway, next))
}

pub(crate) fn throttled(gateway: &Gateway) -> GatewayProblem {
    let reason = "it has recently throttled this node's traffic, which delays all pages";
    let next = "ask its operator to raise --client-rate, or add another gateway to --via";
    GatewayProblem::new("connection", reason.into(), advice(gateway, next))
}

pub(crate) fn bad_name(reason: &str) -> GatewayProblem {
    let next = "check the spelling, the name's DNS record and this machine's internet connection";
    GatewayProblem::new("name", reason.into(), next)
}

/// The name of the proxy, or without one that of the gateway, has no address.
pub(crate) fn unresolved(proxy: Option<&Url>) -> GatewayProblem {
    match proxy {
        Some(_) => no_connection("its name does not resolve", proxy),
        None => bad_name("its name does not resolve"),
    }
}

pub(crate) fn no_connection(reason: &str, proxy: Option<&Url>) -> GatewayProblem {
    let Some(proxy) = proxy else {
        let next = "check that the gateway is running, and that no firewall blocks its TCP port; \
                    if this network requires a proxy, set HTTPS_PROXY to http://HOST:PORT";
        return GatewayProblem::new("connection", reason.into(), next);
    };
    let reason = format!("no connection through the proxy {} ({reason})", proxy::name(proxy));
    GatewayProblem::new("connection", reason, "check HTTPS_PROXY, or add the gateway to NO_PROXY")
}

/// Returns the delay before the next attempt. That is `usual`, but doubles from `previous` up to a
/// minute while the gateway refuses this node. Any failure at a public relay may be a refusal,
/// because they block the addresses of clients that overuse them.
pub(crate) fn retry_delay(
    problem: &GatewayProblem,
    gateway: &Gateway,
    previous: Duration,
    usual: Duration,
) -> Duration {
    let is_refusal = problem.kind == "access" || (is_public(gateway) && problem.kind != "name");
    if is_refusal { (2 * previous).min(MAX_REFUSED_DELAY).max(usual) } else { usual }
}

pub(crate) fn is_public(gateway: &Gateway) -> bool {
    !gateway.serves_page()
}

fn advice(gateway: &Gateway, usual: &'static str) -> &'static str {
    if is_public(gateway) { PUBLIC_RELAY_ADVICE } else { usual }
}

/// Texts from a gateway go to terminals and logs, and could echo the token.
fn clean(text: &str, gateway: &Gateway) -> String {
    let text = gateway.token().map_or(text.into(), |token| text.replace(token, "…"));
    text.chars().filter(|char| matches!(char, ' '..='~' | '…')).take(REASON_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_refusals_slow_the_retries_down() {
        let delays = |problem: GatewayProblem, gateway: &Gateway| {
            let mut delay = Duration::ZERO;
            [(); 6].map(|()| {
                delay = retry_delay(&problem, gateway, delay, Duration::from_secs(5));
                delay.as_secs()
            })
        };
        let own = "a.test".parse().unwrap();
        let public = "a.iroh.link".parse().unwrap();
        let slower = [5, 10, 20, 40, 60, 60];
        assert_eq!(delays(denial("not authorized", &own), &own), slower);
        assert_eq!(delays(denial("the handshake timed out", &own), &own), [5; 6]);
        assert_eq!(delays(no_connection("no answer", None), &own), [5; 6]);
        assert_eq!(delays(no_connection("no answer", None), &public), slower);
        assert_eq!(delays(unresolved(None), &public), [5; 6]);
    }
}
