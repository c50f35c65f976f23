//! Ranges of IP addresses in CIDR notation.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// An IP address, or a range of them such as `10.0.0.0/8`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    address: IpAddr,
    prefix_bits: u32,
}

impl AddressRange {
    /// Returns whether `address` is in the range. An IPv4-mapped IPv6 address counts as IPv4.
    pub fn contains(&self, address: IpAddr) -> bool {
        let shared_bits = match (self.address, address.to_canonical()) {
            (IpAddr::V4(own), IpAddr::V4(other)) => {
                (own.to_bits() ^ other.to_bits()).leading_zeros()
            }
            (IpAddr::V6(own), IpAddr::V6(other)) => {
                (own.to_bits() ^ other.to_bits()).leading_zeros()
            }
            (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return false,
        };
        shared_bits >= self.prefix_bits
    }
}

impl FromStr for AddressRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const INVALID: &str = "is neither an IP address nor a range such as 10.0.0.0/8";
        let text = text.trim_matches(['[', ']']);
        let (address, prefix) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
        let written = address.trim_end_matches(']').parse::<IpAddr>().map_err(|_| INVALID)?;
        let address = written.to_canonical();
        let all_bits = if address.is_ipv4() { 32 } else { 128 };
        let prefix_bits = match prefix.map_or(Ok(all_bits), str::parse).map_err(|_| INVALID)? {
            // A mapped range may have the prefix length of either family.
            bits @ 96.. if written != address => bits - 96,
            bits => bits,
        };
        if prefix_bits <= all_bits { Ok(Self { address, prefix_bits }) } else { Err(INVALID) }
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.address, self.prefix_bits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_contains_exactly_its_addresses() {
        for (range, address, expected) in [
            ("172.16.0.0/12", "172.31.255.255", true),
            ("172.16.0.0/12", "172.32.0.0", false),
            ("172.16.0.0/12", "::ffff:172.16.0.1", true),
            ("192.0.2.1", "192.0.2.1", true),
            ("192.0.2.1", "192.0.2.0", false),
            ("::ffff:10.0.0.0/104", "10.255.0.1", true),
            ("::ffff:10.0.0.0/104", "11.0.0.1", false),
            ("::ffff:10.0.0.0/8", "10.255.0.1", true),
            ("[fd00::]/8", "fdff::1", true),
            ("0.0.0.0/0", "::1", false),
            ("fd00::/8", "fdff::1", true),
            ("fd00::/8", "fc00::1", false),
        ] {
            let contains =
                range.parse::<AddressRange>().unwrap().contains(address.parse().unwrap());
            assert_eq!(contains, expected, "{address} in {range}");
        }
        for invalid in ["", "proxy", "10.0.0.0/33", "10.0.0.0/", "10.0.0.1:80", "::/129"] {
            assert!(invalid.parse::<AddressRange>().is_err(), "{invalid}");
        }
    }
}
