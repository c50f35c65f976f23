//! Chooses the address at which other devices can reach a socket that listens on all interfaces.
//!
//! The default route alone is a poor guide: a VPN takes it over, and a hotspot has none. The kind
//! of an interface is a guess from its flags, name and routes, so show the alternatives too.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use if_addrs::IfAddr;

use super::adapters::{self, Adapter};

/// Name prefixes of tunnels and mobile connections on Linux and macOS. Most also have the
/// point-to-point flag.
const TUNNEL_PREFIXES: &[&str] = &[
    "tun", "tap", "utun", "wg", "ppp", "ipsec", "zt", "feth", "ham", "nebula", "cscotun", "gpd",
    "wwan", "wwp", "rmnet",
];
/// Parts of the names that VPN products give their interfaces, or their drivers on Windows.
const TUNNEL_WORDS: &[&str] = &[
    "vpn",
    "tailscale",
    "wireguard",
    "zerotier",
    "hamachi",
    "nordlynx",
    "mullvad",
    "proton",
    "warp",
    "cellular",
    "tunnel",
    "anyconnect",
    "pangp",
    "fortinet",
    "juniper",
    "sonicwall",
    "check point",
];
/// Name prefixes of the interfaces of containers and virtual machines. `veth` includes Hyper-V's
/// `vEthernet (WSL)`, and `bridge1` is macOS's `bridge100` and up.
const VIRTUAL_PREFIXES: &[&str] = &[
    "docker",
    "podman",
    "veth",
    "virbr",
    "lxcbr",
    "lxdbr",
    "incusbr",
    "mpqemubr",
    "waydroid",
    "cni",
    "flannel",
    "cali",
    "cilium",
    "kube",
    "vboxnet",
    "virtualbox",
    "vmnet",
    "vmware",
    "vnic",
    "bridge1",
];

/// An address of this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LocalAddress {
    /// The address.
    pub ip: IpAddr,
    /// The name of its interface; empty if the interfaces cannot be listed.
    pub interface: String,
    /// The kind of network.
    pub kind: NetworkKind,
}

impl LocalAddress {
    /// Describes the address `ip` of `interface`.
    pub fn new(ip: IpAddr, interface: &str, kind: NetworkKind) -> Self {
        Self { ip, interface: interface.into(), kind }
    }
}

/// The kind of network that an address is on, in order of preference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum NetworkKind {
    /// Wi-Fi, Ethernet or a hotspot.
    Physical,
    /// A VPN, or another point-to-point link such as a mobile connection.
    Tunnel,
    /// A network without DHCP, on which the machine has assigned its own address.
    LinkLocal,
    /// A network of containers or virtual machines, which other devices usually cannot reach.
    Virtual,
}

/// Returns the current addresses of a socket bound to `wildcard`, best first and without loopback.
/// A socket on `::` also accepts IPv4.
pub fn local_addresses(wildcard: IpAddr) -> Vec<LocalAddress> {
    // A sandbox may forbid the listing, which leaves the default routes.
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let adapters = adapters::list();
    let interfaces: Vec<_> =
        interfaces.into_iter().map(|interface| Interface::new(interface, &adapters)).collect();
    let mut addresses = rank(&interfaces, &default_route_sources());
    addresses.retain(|address| address.ip.is_ipv4() || wildcard.is_ipv6());
    addresses
}

/// Whether other devices can reach this machine over IPv6, but not over IPv4.
#[doc(hidden)]
pub fn is_ipv6_only() -> bool {
    has_only_ipv6(&local_addresses(Ipv6Addr::UNSPECIFIED.into()))
}

fn has_only_ipv6(addresses: &[LocalAddress]) -> bool {
    let mut reachable = addresses.iter().filter(|it| it.kind <= NetworkKind::Tunnel).peekable();
    reachable.peek().is_some() && reachable.all(|address| address.ip.is_ipv6())
}

/// One address of an interface, as the operating system reports it.
struct Interface {
    name: String,
    ip: IpAddr,
    prefix_bits: u8,
    is_up: bool,
    is_point_to_point: bool,
    adapter: Adapter,
}

impl Interface {
    fn new(interface: if_addrs::Interface, adapters: &[Adapter]) -> Self {
        // Linux labels further addresses like `eth0:1`.
        let names = [Some(&*interface.name), interface.name.split(':').next()];
        let adapter = adapters.iter().find(|adapter| names.contains(&Some(&*adapter.name)));
        Self {
            adapter: adapter.cloned().unwrap_or_default(),
            ip: interface.ip(),
            prefix_bits: match &interface.addr {
                IfAddr::V4(address) => address.prefixlen,
                IfAddr::V6(address) => address.prefixlen,
            },
            is_up: interface.is_oper_up(),
            is_point_to_point: interface.is_p2p(),
            name: interface.name,
        }
    }

    /// `has_default_route` says that outgoing connections use this address, and `is_gateway_known`
    /// that some interface has a gateway.
    fn kind(&self, has_default_route: bool, is_gateway_known: bool) -> NetworkKind {
        let name = self.name.to_lowercase();
        let description = self.adapter.description.to_lowercase();
        let starts_with = |prefixes: &[&str]| {
            prefixes.iter().any(|start| name.starts_with(start) || description.starts_with(start))
        };
        // Docker's are `br-` and a network id, unlike a router's `br-lan`.
        let is_docker_bridge = name
            .strip_prefix("br-")
            .is_some_and(|id| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit()));
        // A Mac's hotspot is such a bridge too, but virtual machines start at 192.168.64.1.
        let is_mac_hotspot = name.starts_with("bridge1")
            && matches!(self.ip, IpAddr::V4(ip) if matches!(ip.octets(), [192, 168, 2 | 3, 1]));
        let is_virtual =
            starts_with(VIRTUAL_PREFIXES) && !is_mac_hotspot || is_docker_bridge || name == "lo";
        // Some VPNs on Windows are named like `Ethernet 2`, but have no neighbours.
        let is_alone = is_private(self.ip) && self.prefix_bits == 32;
        // Many VPNs leave the gateway in place, and override it with 0.0.0.0/1 and 128.0.0.0/1.
        let overrides_gateway =
            has_default_route && self.ip.is_ipv4() && is_gateway_known && !self.adapter.has_gateway;
        let is_tunnel = self.is_point_to_point
            || is_alone
            || overrides_gateway
            || starts_with(TUNNEL_PREFIXES)
            || TUNNEL_WORDS.iter().any(|word| name.contains(word) || description.contains(word));
        // With the default route, it is a container's own interface, or bridges a physical one.
        if is_virtual && !has_default_route {
            NetworkKind::Virtual
        } else if is_tunnel {
            NetworkKind::Tunnel
        } else if matches!(self.ip, IpAddr::V4(ip) if ip.is_link_local()) {
            NetworkKind::LinkLocal
        } else {
            NetworkKind::Physical
        }
    }
}

/// Orders the usable addresses. `routed` has the source addresses of the default routes.
///
/// Within a kind, the default route wins, so that a server keeps its public address although it
/// also has a private one. The order does not depend on that of `interfaces`.
fn rank(interfaces: &[Interface], routed: &[IpAddr]) -> Vec<LocalAddress> {
    let is_gateway_known = interfaces.iter().any(|interface| interface.adapter.has_gateway);
    let listed = interfaces.iter().filter_map(|interface| {
        let has_default_route = routed.contains(&interface.ip);
        let kind = interface.kind(has_default_route, is_gateway_known);
        (interface.is_up || has_default_route)
            .then(|| LocalAddress::new(interface.ip, &interface.name, kind))
    });
    let unlisted = routed.iter().filter(|ip| interfaces.iter().all(|known| known.ip != **ip));
    let unlisted = unlisted.map(|&ip| LocalAddress::new(ip, "", NetworkKind::Physical));
    let mut addresses: Vec<_> = listed.chain(unlisted).filter(|own| is_usable(own.ip)).collect();
    addresses.sort_by_key(|&LocalAddress { ip, kind, .. }| {
        // A machine is usually the first host of the networks that it has created itself.
        let is_first_host = matches!(ip, IpAddr::V4(ip) if ip.octets()[3] == 1);
        (kind, ip.is_ipv6(), !routed.contains(&ip), !is_private(ip), is_first_host, ip)
    });
    addresses.dedup_by_key(|address| address.ip);
    addresses
}

fn is_usable(ip: IpAddr) -> bool {
    let is_confined = match ip {
        // RFC 7335: the machine's own end of an IPv4 translator on an IPv6-only network.
        IpAddr::V4(ip) => matches!(ip.octets(), [192, 0, 0, 0..8]),
        // It needs a zone, which browsers do not accept.
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !(is_confined || ip.is_loopback() || ip.is_unspecified())
}

const fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_private(),
        IpAddr::V6(ip) => ip.is_unique_local(),
    }
}

/// Returns the source addresses of outgoing IPv4 and IPv6 connections. No packet is sent.
fn default_route_sources() -> Vec<IpAddr> {
    let toward = |own: IpAddr, somewhere: IpAddr| {
        let socket = UdpSocket::bind((own, 0)).ok()?;
        socket.connect((somewhere, 9)).ok()?;
        socket.local_addr().ok().map(|address| address.ip())
    };
    let four = toward(Ipv4Addr::UNSPECIFIED.into(), Ipv4Addr::new(192, 0, 2, 1).into());
    let somewhere = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1);
    four.into_iter().chain(toward(Ipv6Addr::UNSPECIFIED.into(), somewhere.into())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Ranks interfaces written as `NAME=ADDRESS/BITS`, followed by any of `default`, `gateway`,
    /// `p2p` and `down`, and a description in parentheses.
    fn ranked<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<LocalAddress> {
        let mut routed = Vec::new();
        let parse = |line: &str| {
            let (name, rest) = line.split_once('=').unwrap();
            let (ip, rest) = rest.split_once('/').unwrap();
            let (rest, description) = rest.split_once('(').unwrap_or((rest, ""));
            let ip = ip.parse().unwrap();
            routed.extend(rest.contains("default").then_some(ip));
            Interface {
                name: name.into(),
                ip,
                prefix_bits: rest.split(' ').next().unwrap().parse().unwrap(),
                is_up: !rest.contains("down"),
                is_point_to_point: rest.contains("p2p"),
                adapter: Adapter {
                    name: name.into(),
                    description: description.trim_end_matches(')').into(),
                    has_gateway: rest.contains("gateway"),
                },
            }
        };
        let interfaces: Vec<_> = lines.map(parse).collect();
        rank(&interfaces, &routed)
    }

    #[test]
    fn address_ranking_is_independent_of_interface_order() {
        // Each machine's interfaces are in the expected order.
        for machine in [
            // Laptops with a VPN.
            "wlan0=192.168.1.20/24, tun0=10.8.0.6/24 default p2p",
            "en0=192.168.1.20/24, utun4=10.2.0.2/32 default p2p, bridge100=192.168.64.1/24",
            "Wi-Fi=192.168.1.20/24, Ethernet 2=10.9.0.7/32 default",
            "Wi-Fi=192.168.1.20/24, Ethernet 3=192.168.0.1/24, NordLynx=10.5.0.2/16 default",
            "wlp3s0=192.168.1.20/24, office=10.0.0.2/24 default p2p",
            "wlan0=203.0.113.9/24, wg0=10.0.0.2/24 default",
            "Wi-Fi=192.168.1.20/24 gateway, Local Area Connection=10.8.0.6/24 default",
            "WLAN=192.168.1.20/24 gateway, LAN=10.8.0.6/24 default gateway (TAP-Windows Adapter)",
            // Hotspots, and a switch without DHCP.
            "wlan0=10.42.0.1/24, docker0=172.17.0.1/16",
            "wlan0=10.42.0.1/24, wwan0=10.1.2.3/30 default",
            "en5=169.254.3.4/16, vmnet8=172.16.5.1/24",
            "bridge100=192.168.2.1/24, ppp0=10.1.2.3/30 default, bridge101=192.168.64.1/24",
            // Several physical networks.
            "wlan0=192.168.1.20/24 default, eth0=10.0.0.5/24",
            "Ethernet=192.168.1.21/24 default gateway, Wi-Fi=192.168.1.20/24 gateway",
            "eth1=10.0.0.5/24, eth0=8.0.0.5/24, eth0=2001:db8::5/64 default",
            // Servers and containers.
            "eth0=203.0.113.9/32 default, eth1=10.110.0.2/20, docker0=172.17.0.1/16",
            "eth0=2001:db8::5/64 default, docker0=172.17.0.1/16",
            "tailscale0=100.101.1.2/32 p2p, eth0=169.254.3.4/16, docker0=172.17.0.1/16",
            "venet0=203.0.113.9/32 default p2p, virbr0=192.168.122.1/24",
            "eth0=10.128.0.2/32 default, cni0=10.42.0.1/24",
            "vEthernet (External)=192.168.1.20/24 default, Ethernet=10.0.0.5/24",
            "eth0=192.168.1.20/24 default down",
        ] {
            let lines = machine.split(", ");
            let expected = lines.clone().map(|line| line.split(['=', '/']).nth(1).unwrap());
            let expected: Vec<_> = expected.collect();
            for addresses in [ranked(lines.clone()), ranked(machine.rsplit(", "))] {
                let found: Vec<_> = addresses.iter().map(|own| own.ip.to_string()).collect();
                assert_eq!(found, expected, "{machine}");
            }
        }
    }

    #[test]
    fn interfaces_are_classified_by_name() {
        for (kind, names) in [
            (NetworkKind::Physical, "eth0,enp0s31f6,wlp2s0,ap0,br0,br-lan,vmbr0,bond0,en0,bridge0"),
            (NetworkKind::Physical, "Wi-Fi,WLAN,Ethernet 2,Local Area Connection* 10"),
            (NetworkKind::Tunnel, "tap0,wg-home,ztabcdef12,utun3,Tailscale,CloudflareWARP"),
            (NetworkKind::Tunnel, "OpenVPN Data Channel Offload,ZeroTier One [8056c2e21c000001]"),
            (NetworkKind::Virtual, "docker0,br-3f2a9c0d11be,podman1,virbr0,lxdbr0,lo,bridge101"),
            (NetworkKind::Virtual, "vEthernet (WSL),VMware Network Adapter VMnet8,vboxnet0"),
        ] {
            for name in names.split(',') {
                let line = format!("{name}=10.0.0.2/24");
                assert_eq!(ranked([line.as_str()].into_iter())[0].kind, kind, "{name}");
            }
        }
    }

    #[test]
    fn windows_adapters_are_classified_by_description() {
        for (kind, description) in [
            (NetworkKind::Physical, "Intel(R) Wi-Fi 6 AX201 160MHz"),
            (NetworkKind::Physical, "Microsoft Wi-Fi Direct Virtual Adapter #2"),
            (NetworkKind::Physical, "Microsoft Hyper-V Network Adapter"),
            (NetworkKind::Tunnel, "TAP-Windows Adapter V9"),
            (NetworkKind::Tunnel, "Wintun Userspace Tunnel"),
            (NetworkKind::Tunnel, "Cisco AnyConnect Virtual Miniport Adapter for Windows x64"),
            (NetworkKind::Tunnel, "PANGP Virtual Ethernet Adapter"),
            (NetworkKind::Virtual, "VirtualBox Host-Only Ethernet Adapter"),
        ] {
            let line = format!("Ethernet 2=10.0.0.2/24 ({description})");
            assert_eq!(ranked([line.as_str()].into_iter())[0].kind, kind, "{description}");
        }
    }

    #[test]
    fn addresses_that_no_other_device_can_use_are_omitted() {
        let machine = "lo=127.0.0.1/8 default, lo=::1/128, en0=fe80::1/64, \
                       en0=192.0.0.2/32 default, eth0=192.168.1.20/24 down";
        assert_eq!(ranked(machine.split(", ")), []);
    }

    #[test]
    fn machine_has_only_ipv6_unless_others_can_reach_it_over_ipv4() {
        for (machine, expected) in [
            ("en0=fd00::5/64", true),
            ("en0=2001:db8::5/64, en0=192.0.0.2/32 default, docker0=172.17.0.1/16", true),
            ("en0=2001:db8::5/64, en0=169.254.3.4/16", true),
            ("en0=2001:db8::5/64, en0=192.168.1.20/24", false),
            ("en0=2001:db8::5/64, wg0=10.0.0.2/24", false),
            ("en0=fe80::5/64, docker0=fd00::1/64", false),
        ] {
            assert_eq!(has_only_ipv6(&ranked(machine.split(", "))), expected, "{machine}");
        }
    }

    #[test]
    fn default_route_is_used_if_the_interfaces_cannot_be_listed() {
        let ip = IpAddr::from([192, 168, 1, 20]);
        assert_eq!(rank(&[], &[ip]), [LocalAddress::new(ip, "", NetworkKind::Physical)]);
    }
}
