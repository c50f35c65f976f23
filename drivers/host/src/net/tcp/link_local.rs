//! Resolves link-local IPv6 peers, whose addresses are valid only together with an interface.

use std::io;
use std::net::{SocketAddr, SocketAddrV6};

use crate::config::addresses::link_local;

/// Returns the addresses to try for `peer`, or `None` if it is not link-local. A peer without a
/// zone is tried on every interface.
pub fn resolve_link_local(peer: &str) -> Option<io::Result<Vec<SocketAddr>>> {
    let (address, zone) = link_local(peer)?;
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let usable = interfaces.iter().filter(|it| it.ip().is_ipv6() && !it.is_loopback());
    Some(with_zones(address, zone, usable.filter_map(|it| Some((it.name.as_str(), it.index?)))))
}

/// `interfaces` has the names and numbers of the interfaces with IPv6.
fn with_zones<'a>(
    address: SocketAddrV6,
    zone: Option<&str>,
    interfaces: impl Iterator<Item = (&'a str, u32)>,
) -> io::Result<Vec<SocketAddr>> {
    let named = interfaces.filter(|(name, _)| zone.is_none_or(|zone| zone == *name));
    let mut numbers: Vec<u32> = match zone.and_then(|zone| zone.parse().ok()) {
        Some(number) => vec![number],
        None => named.map(|(_, number)| number).collect(),
    };
    numbers.sort_unstable();
    numbers.dedup();
    if numbers.is_empty() {
        let reason = match zone {
            Some(zone) => format!("this computer has no IPv6 interface {zone}; correct the zone"),
            None => "this computer has no IPv6 interface; connect it to the peer's network".into(),
        };
        return Err(io::Error::new(io::ErrorKind::NotFound, reason));
    }
    let scoped = |number| SocketAddrV6::new(*address.ip(), address.port(), 0, number).into();
    Ok(numbers.into_iter().map(scoped).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zone_selects_one_interface_and_its_absence_all() {
        let resolve = |zone| {
            let interfaces = [("wlan0", 3), ("eth0", 2), ("wlan0", 3)].into_iter();
            with_zones("[fe80::1]:7".parse().unwrap(), zone, interfaces).map(|it| format!("{it:?}"))
        };
        assert_eq!(resolve(Some("wlan0")).unwrap(), "[[fe80::1%3]:7]");
        assert_eq!(resolve(Some("9")).unwrap(), "[[fe80::1%9]:7]");
        assert_eq!(resolve(None).unwrap(), "[[fe80::1%2]:7, [fe80::1%3]:7]");
        assert_eq!(resolve(Some("eth1")).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
