//! Determines from its addresses whether a ticket or link works beyond the local network.

use std::net::IpAddr;

use bitcraps_tokio::ticket::RoutedTicket;

const LOCAL_TICKET: &str = "this ticket works only on the local network. For players elsewhere, \
                            restart with --via GATEWAY; see `bitcraps gateway --help`";
const LOCAL_LINK: &str = "this link works only on the local network. For players elsewhere, \
                          restart with --via GATEWAY; see `bitcraps gateway --help`";
const LOCAL_PAGE: &str = "`bitcraps join` works from anywhere, but browsers can open this link \
                          only on the local network. For browsers elsewhere, publish the files of \
                          `bitcraps export-page` on any HTTPS host, and restart with --link-page URL";
pub(crate) const NO_PUBLIC_PAGE: &str = "public relays do not serve the web page; publish the files \
                                         of `bitcraps export-page` on any HTTPS host, and restart \
                                         the node with --link-page URL";
/// The suffixes of names that only a local network resolves.
const LOCAL_DOMAINS: [&str; 5] = [".local", ".lan", ".internal", ".home.arpa", ".localhost"];

/// Returns a note if `ticket`, or its link to `page`, works only on the local network.
pub(crate) fn limit(page: Option<&str>, ticket: &str) -> Option<&'static str> {
    let RoutedTicket { invitation, routes, .. } = ticket.parse().ok()?;
    let is_local_ticket = invitation.ticket.hints.iter().all(|hint| is_local(hint))
        && routes.gateways.iter().all(|gateway| is_local(gateway.host()));
    match page {
        None => is_local_ticket.then_some(LOCAL_TICKET),
        Some(page) if !is_local(page.split('/').nth(2)?) => None,
        Some(_) if is_local_ticket => Some(LOCAL_LINK),
        Some(_) => Some(LOCAL_PAGE),
    }
}

/// Whether `HOST` or `HOST:PORT` cannot be reached from the internet.
fn is_local(address: &str) -> bool {
    let host = match address.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => address.split(':').next(),
    };
    let host = host.unwrap_or(address).to_ascii_lowercase();
    match host.parse::<IpAddr>().map(|ip| ip.to_canonical()) {
        Ok(IpAddr::V4(ip)) => {
            let is_carrier_nat = matches!(ip.octets(), [100, 64..=127, ..]);
            ip.is_private() || ip.is_loopback() || ip.is_link_local() || is_carrier_nat
        }
        Ok(IpAddr::V6(ip)) => {
            ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local()
        }
        Err(_) => !host.contains('.') || LOCAL_DOMAINS.iter().any(|it| host.ends_with(it)),
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_host::gateway::Routes;
    use bitcraps_protocol::wire::{Hash, List, Text};
    use bitcraps_tokio::ticket::{Invitation, Ticket};

    use super::*;

    fn ticket(hint: &str, gateway: Option<&str>) -> String {
        let ticket = Ticket {
            network: Hash([1; 32]),
            name: Text::new("friends").unwrap(),
            hints: List::new(vec![Text::new(hint).unwrap()]).unwrap(),
            table: None,
            voucher: None,
            key: None,
            work_bits: 0,
        };
        let gateways = List::new(gateway.iter().map(|it| it.parse().unwrap()).collect()).unwrap();
        let routes = Routes { gateways, ..Routes::default() };
        let invitation = Invitation { ticket, milestone: None };
        RoutedTicket { invitation, pass: None, routes }.to_string()
    }

    #[test]
    fn only_local_addresses_get_a_note() {
        let (lan, public) = (Some("http://192.168.1.2:7713/"), Some("https://a.example/craps/"));
        for (page, hint, gateway, note) in [
            (None, "192.168.1.2:1", None, Some(LOCAL_TICKET)),
            (None, "100.64.0.9:1", None, Some(LOCAL_TICKET)),
            (None, "[fd00::1]:1", Some("http://127.0.0.1:1"), Some(LOCAL_TICKET)),
            (None, "Pi.LOCAL:1", None, Some(LOCAL_TICKET)),
            (None, "a.example:1", None, None),
            (None, "10.0.0.1:1", Some("[2001:db8::1]"), None),
            (lan, "192.168.1.2:1", None, Some(LOCAL_LINK)),
            (lan, "192.168.1.2:1", Some("a.example"), Some(LOCAL_PAGE)),
            (public, "192.168.1.2:1", Some("a.example"), None),
        ] {
            assert_eq!(limit(page, &ticket(hint, gateway)), note, "{page:?} {hint}");
        }
    }
}
