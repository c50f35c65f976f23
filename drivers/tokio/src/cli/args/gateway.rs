//! Arguments of `gateway` and `export-page`.

use std::net::SocketAddr;
use std::path::PathBuf;

use bitcraps_api::gateway::Gateway as Address;
use bitcraps_protocol::mesh::AddressRange;
use clap::Args;

/// Appended to the help of `gateway`.
pub(crate) const EXAMPLES: &str = "\
Example, on a server that craps.example.org resolves to, with TCP 443 and UDP 7842 open:
  bitcraps gateway craps.example.org

It prints the address for `bitcraps host --via`. Ordering a certificate accepts the terms of the
certificate authority, by default Let's Encrypt.";

/// Appended to the help of `export-page`.
pub(crate) const EXPORT_HELP: &str = "\
Browsers store a player's key per origin, so give the page a domain or subdomain of its own: any
other page there can read the keys. The exported page reaches nodes through gateways.";

#[derive(Debug, Args)]
#[cfg_attr(
    not(feature = "internet"),
    allow(dead_code, reason = "the command only reports an error")
)]
pub(crate) struct Gateway {
    /// The public domain name of this server
    #[arg(required_unless_present = "plain_http", value_parser = domain)]
    pub(crate) domain: Option<String>,
    /// The address for HTTPS; the certificate authority must reach it on port 443
    /// [default: port 443 on all addresses]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<SocketAddr>,
    /// Serve plain HTTP on this address, behind a reverse proxy; all links then stay relayed
    #[arg(long, value_name = "ADDRESS")]
    #[arg(conflicts_with_all = ["listen", "email", "acme_directory", "acme_roots"])]
    pub(crate) plain_http: Option<SocketAddr>,
    /// An address at which nodes reach this gateway, besides DOMAIN, such as a reverse proxy on
    /// another port; may be repeated, and the first is the one for `--via`
    #[arg(long, value_name = "URL", value_parser = url, hide_short_help = true)]
    pub(crate) url: Vec<Address>,
    /// The reverse proxies whose X-Forwarded-For header is believed, comma-separated, each an IP
    /// address or a range such as 10.0.0.0/8 [default: this machine]
    #[arg(long, value_name = "RANGE", value_delimiter = ',', requires = "plain_http")]
    #[arg(value_parser = |text: &str| text.trim().parse::<AddressRange>())]
    pub(crate) trusted_proxies: Vec<AddressRange>,
    /// A contact address for the certificate authority
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) email: Option<String>,
    /// The ACME directory of another certificate authority
    #[arg(long, value_name = "URL")]
    pub(crate) acme_directory: Option<String>,
    /// Root certificates for that authority's own HTTPS, in PEM
    #[arg(long, value_name = "FILE")]
    pub(crate) acme_roots: Option<PathBuf>,
    /// Replace the access token, while no gateway runs; links and tickets with the old one stop working
    #[arg(long)]
    pub(crate) new_token: bool,
    /// Let anybody use the relay
    #[arg(long, conflicts_with = "new_token")]
    pub(crate) no_token: bool,
    /// Print the address for `--via`, with the access token, and exit
    #[arg(long)]
    pub(crate) show_address: bool,
    /// Maximum number of relay clients; a node or a page counts twice
    #[arg(long, value_name = "N", default_value_t = 512)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) clients: u16,
    /// Maximum number of relay clients from one IP address
    #[arg(long, value_name = "N", default_value_t = 128)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) clients_per_address: u16,
    /// Maximum rate at which one client may send, in kB/s
    #[arg(long, value_name = "KB", default_value_t = 2000)]
    #[arg(value_parser = clap::value_parser!(u32).range(100..=1_000_000))]
    pub(crate) client_rate: u32,
}

/// Parses a domain name, which may be pasted as a URL.
fn domain(text: &str) -> Result<String, String> {
    let text = text.trim().to_ascii_lowercase();
    let name = text.split_once("://").map_or(&*text, |(_, rest)| rest).trim_end_matches(['/', '.']);
    if name.parse::<std::net::IpAddr>().is_ok() {
        return Err("a certificate needs a domain name, not an IP address".into());
    }
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    if name.contains('.') && name.split('.').all(is_label) {
        Ok(name.into())
    } else {
        Err("expected a name such as craps.example.org, in ASCII, without a port or path".into())
    }
}

fn url(text: &str) -> Result<Address, String> {
    match text.parse::<Address>() {
        Ok(address) if address.token().is_some() => Err("leave out the token".into()),
        Ok(address) => Ok(address),
        Err(error) => Err(format!("it {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::{domain, url};

    #[test]
    fn a_url_has_no_path_or_token() {
        for text in ["craps.example:8443", "https://203.0.113.1/", "https://[2001:db8::1]:8443"] {
            assert!(url(text).is_ok(), "{text}");
        }
        for text in ["craps.example/relay", "craps.example?token=a", "http://craps.example"] {
            assert!(url(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_domain_may_be_pasted_as_a_url() {
        for text in ["craps.example", " Craps.Example. ", "https://craps.example/"] {
            assert_eq!(domain(text).as_deref(), Ok("craps.example"), "{text}");
        }
        for text in ["", "craps", "203.0.113.1", "craps.example:443", "craps.example/a", "a..b"] {
            assert!(domain(text).is_err(), "{text}");
        }
    }
}
