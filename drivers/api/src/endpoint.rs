//! Validation of peer addresses.

use core::net::Ipv6Addr;

use crate::gateway::IrohEndpoint;

/// Whether `text` is a peer's address: `HOST:PORT`, or the `KEY@GATEWAY` of an [`IrohEndpoint`].
pub fn is_peer_address(text: &str) -> bool {
    is_endpoint(text) || text.parse::<IrohEndpoint>().is_ok()
}

/// Whether `text` is a host name, IPv4 address or bracketed IPv6 address with a port.
pub fn is_endpoint(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let is_host = match bracketed {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => {
            let allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.' || c == '_';
            !host.is_empty() && host.len() <= 253 && host.chars().all(allowed)
        }
    };
    is_host && port.parse::<u16>().is_ok_and(|port| port != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_hosts_with_ports() {
        for valid in ["127.0.0.1:1", "[::1]:7711", "a-b.example:65535"] {
            assert!(is_endpoint(valid), "{valid}");
        }
        for invalid in ["", ":1", "a", "a:", "a:0", "a:65536", "::1:7", "[::1]", "a b:1", "[a]:1"] {
            assert!(!is_endpoint(invalid), "{invalid}");
        }
    }
}
