//! Groups the addresses that one client probably controls, for limits per client.
//!
//! A remote IPv6 client can use any address of its /64 network, so those count as one. But guests
//! on this machine's own network share a /64, and each must have a limit of its own, as with IPv4.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The time for which the list of this machine's networks is reused.
const CACHE_LIFETIME: Duration = Duration::from_secs(2);

/// Returns the address under which limits count a client at `address`.
pub fn limit_key(address: IpAddr) -> IpAddr {
    group(address, is_own_network)
}

fn group(address: IpAddr, is_own: impl FnOnce(Ipv6Addr) -> bool) -> IpAddr {
    let ip = match address.to_canonical() {
        IpAddr::V4(ip) => return ip.into(),
        IpAddr::V6(ip) => ip,
    };
    // RFC 6052: an IPv4 client behind a translator.
    if let [0x64, 0xff9b, 0, 0, 0, 0, _, _] = ip.segments() {
        return Ipv4Addr::from_bits(ip.to_bits() as u32).into();
    }
    let network = network_of(ip);
    let is_nearby = ip.is_loopback() || ip.is_unicast_link_local() || is_own(network);
    IpAddr::V6(if is_nearby { ip } else { network })
}

const fn network_of(ip: Ipv6Addr) -> Ipv6Addr {
    Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64)
}

/// Whether this machine has an address in the /64 `network`.
fn is_own_network(network: Ipv6Addr) -> bool {
    static CACHE: Mutex<Option<(Instant, Vec<Ipv6Addr>)>> = Mutex::new(None);
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    cache.take_if(|(listed, _)| listed.elapsed() >= CACHE_LIFETIME);
    let (_, networks) = cache.get_or_insert_with(|| (Instant::now(), own_networks()));
    networks.contains(&network)
}

fn own_networks() -> Vec<Ipv6Addr> {
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let networks = interfaces.iter().filter_map(|interface| match interface.ip() {
        IpAddr::V6(ip) if !ip.is_loopback() => Some(network_of(ip)),
        IpAddr::V4(_) | IpAddr::V6(_) => None,
    });
    networks.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_network_is_one_client_and_neighbours_are_separate() {
        let own: Ipv6Addr = "2001:db8:0:1::".parse().unwrap();
        for (address, key) in [
            ("192.0.2.1", "192.0.2.1"),
            ("::ffff:192.0.2.1", "192.0.2.1"),
            ("64:ff9b::192.0.2.1", "192.0.2.1"),
            ("2001:db8:0:2:a:b:c:d", "2001:db8:0:2::"),
            ("2001:db8:0:1:a:b:c:d", "2001:db8:0:1:a:b:c:d"),
            ("fe80::7", "fe80::7"),
            ("::1", "::1"),
        ] {
            assert_eq!(group(address.parse().unwrap(), |it| it == own).to_string(), key);
        }
    }
}
