//! Ranges of IP addresses in CIDR notation.

use core::fmt;
use core::net::IpAddr;
use core::str::FromStr;

use ipnet::IpNet;

/// An IP address, or a range of them such as `10.0.0.0/8`. An IPv4-mapped IPv6 address counts as
/// IPv4, so `::/0` holds no IPv4 address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange(IpNet);

impl AddressRange {
    /// Returns whether `address` is in the range.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl FromStr for AddressRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const INVALID: &str = "is neither an IP address nor a range such as 10.0.0.0/8";
        let mut parts = text.splitn(2, '/').map(|part| part.trim_matches(['[', ']']));
        let written: IpAddr = parts.next().unwrap_or_default().parse().map_err(|_| INVALID)?;
        let address = written.to_canonical();
        let range = match parts.next().map(str::parse).transpose().map_err(|_| INVALID)? {
            None => Ok(address.into()),
            // A mapped range may have the prefix length of either family.
            Some(bits @ 96..) if written != address => IpNet::new(address, bits - 96),
            Some(bits) => IpNet::new(address, bits),
        };
        range.map(Self).map_err(|_| INVALID)
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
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
