//! Finds other nodes on the local network, and announces this one, by multicast DNS service
//! discovery (RFC 6762, RFC 6763) with the service name `_bitcraps._tcp`.
//!
//! Announcements are unauthenticated hints: anyone on the local network can send any number of
//! them. They fill a bounded list and may trigger a dial; the handshake then authenticates the
//! peer.

use std::net::{IpAddr, SocketAddr};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::limits;
use mdns_sd::{IfKind, Receiver, ResolvedService, ServiceDaemon, ServiceEvent, ServiceInfo};

use crate::config::Settings;
use crate::net::tcp::endpoint_of;
use crate::runtime::{Handle, Links};

const SERVICE: &str = "_bitcraps._tcp.local.";
/// The property with the network's id in hexadecimal.
const NETWORK: &str = "network";
/// The property with the name of the network.
const NAME: &str = "name";
/// The property with the number of open tables.
const TABLES: &str = "tables";
/// The prefix of the properties with the names of tables, followed by the table's number.
const TABLE: &str = "table-";

/// The name that a private network announces. Releases up to 0.8.0 ignore a node without one.
const PRIVATE_NAME: &str = "private network";

/// The maximum number of announcements to remember. Further ones are ignored.
const MAX_FOUND: usize = 64;
/// The maximum number of addresses used from one announcement.
const MAX_ADDRESSES: usize = 4;
/// The maximum number of tables announced by name.
const MAX_TABLES: usize = 8;
/// The interval for refreshing the announced tables.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum interval between two suggestions of the same address.
const SUGGEST_INTERVAL: Duration = Duration::from_secs(30);

/// Announces a node and reports discovered peers to it, until dropped.
pub struct Lan {
    daemon: Arc<ServiceDaemon>,
}

/// The content of a node's announcement.
struct Announcement {
    network: String,
    name: String,
    /// Whether the names of the network and its tables are withheld.
    is_private: bool,
    node: String,
    listens_on: SocketAddr,
}

/// The tables that are open in a network.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tables {
    /// The number of open tables.
    pub open: u32,
    /// The ids and names of the first eight.
    pub named: Vec<(u32, String)>,
}

/// A node discovered on the local network.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found {
    /// Its network's id in hexadecimal.
    pub network: String,
    /// The claimed name of its network.
    pub name: String,
    /// The claimed first digits of its key.
    pub node: String,
    /// The claimed tables of its network.
    pub tables: Tables,
    /// The addresses at which it accepts connections.
    pub addresses: Vec<SocketAddr>,
}

/// A multicast DNS error.
#[derive(Debug, thiserror::Error)]
#[error("cannot search the local network: {0}")]
pub struct LanError(mdns_sd::Error);

const LAN_ADVICE: &str = "peers can still connect with `--peers` and tickets; restart the node \
    once the network is up, or set `lan = false`";

impl Lan {
    /// Starts discovery for the node behind `handle`, which listens on `listens_on`. Returns
    /// `None` if discovery is disabled, the address is a loopback address, or startup fails.
    pub fn launch(config: &Settings, handle: &Handle, listens_on: SocketAddr) -> Option<Self> {
        if !config.lan.value || listens_on.ip().is_loopback() {
            return None;
        }
        let status = handle.status();
        let announcement = Announcement {
            network: status.network.to_string(),
            name: status.name.to_string(),
            is_private: status.private.is_some(),
            node: status.peer.short(),
            listens_on,
        };
        let lan = Self::start(announcement, handle).map_err(LanError);
        match &lan {
            Ok(_) => handle.services().works("lan"),
            Err(error) => handle.services().fails("lan", error.to_string(), LAN_ADVICE),
        }
        lan.ok()
    }

    /// Announces the listen address, and reports discovered peers of the same network to the node.
    fn start(announcement: Announcement, handle: &Handle) -> Result<Self, mdns_sd::Error> {
        let daemon = Arc::new(ServiceDaemon::new()?);
        let announced = Tables::default();
        daemon.register(announcement.service(&announced)?)?;
        let found = daemon.browse(SERVICE)?;
        let (network, own) = (announcement.network.clone(), announcement.node.clone());
        let links = handle.links();
        // Ends when the daemon closes the channel.
        thread::spawn(move || suggest(&found, &network, &own, &links));
        keep_announcing(&daemon, announcement, handle);
        Ok(Self { daemon })
    }
}

impl Announcement {
    fn service(&self, tables: &Tables) -> Result<ServiceInfo, mdns_sd::Error> {
        let (name, named) = match self.is_private {
            true => (PRIVATE_NAME, &[][..]),
            false => (self.name.as_str(), &tables.named[..]),
        };
        let mut properties = vec![
            (NETWORK.to_owned(), self.network.clone()),
            (NAME.to_owned(), name.to_owned()),
            (TABLES.to_owned(), tables.open.to_string()),
        ];
        let named = named.iter();
        properties.extend(named.map(|(id, name)| (format!("{TABLE}{id}"), name.clone())));
        let host = format!("{}.", host_name(&self.node));
        let (ip, port) = (self.listens_on.ip(), self.listens_on.port());
        if !ip.is_unspecified() {
            return ServiceInfo::new(SERVICE, &self.node, &host, ip, port, &properties[..]);
        }
        let service = ServiceInfo::new(SERVICE, &self.node, &host, "", port, &properties[..])?;
        let mut service = service.enable_addr_auto();
        service.set_interfaces(vec![addresses(ip)]);
        Ok(service)
    }
}

/// Returns the host name that a node announces, given the short form of its key.
pub(crate) fn host_name(node: &str) -> String {
    format!("bitcraps-{node}.local")
}

/// Returns the interfaces on which a wildcard socket of the family of `ip` is reachable. A socket
/// on `::` also accepts IPv4.
const fn addresses(ip: IpAddr) -> IfKind {
    match ip {
        IpAddr::V4(_) => IfKind::IPv4,
        IpAddr::V6(_) => IfKind::All,
    }
}

impl Tables {
    /// The open tables in the state of `node`.
    pub fn of(node: &Node) -> Self {
        let open = node.state().tables();
        let named = open.take(MAX_TABLES).map(|(id, entry)| (id.0, entry.name.to_string()));
        let named = named.collect();
        Self { open: node.state().tables().count().try_into().unwrap_or(u32::MAX), named }
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        // This also withdraws the announcement. It fails only if the daemon has already ended.
        drop(self.daemon.shutdown());
    }
}

/// Updates the announcement whenever the open tables have changed, until `daemon` is dropped.
fn keep_announcing(daemon: &Arc<ServiceDaemon>, announcement: Announcement, handle: &Handle) {
    let daemon = Arc::downgrade(daemon);
    let mut announced = Tables::default();
    let mut refreshed_at = Instant::now();
    handle.every_second(move |node| {
        let Some((daemon, node)) = daemon.upgrade().zip(node.full()) else {
            return ControlFlow::Break(());
        };
        if refreshed_at.elapsed() >= REFRESH_INTERVAL {
            refreshed_at = Instant::now();
            let tables = Tables::of(node);
            // Registering does not block. A failure is retried at the next refresh.
            if tables != announced
                && announcement.service(&tables).and_then(|own| daemon.register(own)).is_ok()
            {
                announced = tables;
            }
        }
        ControlFlow::Continue(())
    });
}

/// Suggests the addresses of other nodes of the network to the node.
fn suggest(found: &Receiver<ServiceEvent>, network: &str, own: &str, links: &Links) {
    let mut suggested: SortedMap<SocketAddr, Instant> = SortedMap::new();
    while let Ok(event) = found.recv() {
        let Some(other) = resolved(event) else { continue };
        if other.network != network || other.node == own {
            continue;
        }
        let now = Instant::now();
        suggested.retain(|_, at| now.duration_since(*at) < SUGGEST_INTERVAL);
        for address in other.addresses {
            if suggested.len() < MAX_FOUND && suggested.insert(address, now).is_none() {
                links.discovered(endpoint_of(&address.to_string()));
            }
        }
    }
}

/// Collects announcements, blocking for `span`.
///
/// # Errors
///
/// If no multicast socket can be created.
pub fn look_around(span: Duration) -> Result<Vec<Found>, LanError> {
    let daemon = ServiceDaemon::new().map_err(LanError)?;
    let announced = daemon.browse(SERVICE).map_err(LanError)?;
    let end = Instant::now() + span;
    let mut found = SortedMap::new();
    while let Ok(event) = announced.recv_deadline(end) {
        if let Some(one) = resolved(event)
            && (found.len() < MAX_FOUND || found.contains_key(&one.node))
        {
            found.insert(one.node.clone(), one);
        }
    }
    drop(daemon.shutdown());
    Ok(found.into_values().collect())
}

fn resolved(event: ServiceEvent) -> Option<Found> {
    match event {
        ServiceEvent::ServiceResolved(service) => read(&service),
        // The enum belongs to the library and may grow; no other event is of use here.
        _ => None,
    }
}

/// Parses an announcement; `None` if it is invalid.
fn read(service: &ResolvedService) -> Option<Found> {
    let text = |key| service.get_property_val_str(key).filter(|text| is_printable(text));
    let node = service.get_fullname().strip_suffix(SERVICE)?.strip_suffix('.')?;
    let mut addresses: Vec<_> = service
        .get_addresses()
        .iter()
        .map(|address| address.to_ip_addr())
        .filter(is_dialable)
        .map(|ip| SocketAddr::new(ip, service.get_port()))
        .collect();
    addresses.sort();
    addresses.truncate(MAX_ADDRESSES);
    let named = service.get_properties().iter().filter_map(|property| {
        let id = property.key().strip_prefix(TABLE)?.parse().ok()?;
        Some((id, text(property.key())?.to_owned()))
    });
    let mut named: Vec<_> = named.take(MAX_TABLES).collect();
    named.sort();
    let open = text(TABLES).and_then(|count| count.parse().ok()).unwrap_or(0);
    let found = Found {
        network: text(NETWORK)?.to_owned(),
        name: text(NAME)?.to_owned(),
        node: node.to_owned(),
        tables: Tables { open, named },
        addresses,
    };
    let is_valid = is_printable(node) && !found.addresses.is_empty() && service.get_port() != 0;
    is_valid.then_some(found)
}

/// Whether it is safe to print on a terminal.
fn is_printable(text: &str) -> bool {
    text.len() <= limits::NAME_BYTES && !text.chars().any(char::is_control)
}

/// Whether the address can be dialled. Link-local IPv6 addresses cannot, because they would need
/// the name of an interface.
fn is_dialable(ip: &IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => !ip.is_unspecified() && !ip.is_multicast() && !ip.is_loopback(),
        IpAddr::V6(ip) => {
            let special = ip.is_unspecified() || ip.is_multicast() || ip.is_loopback();
            !special && !ip.is_unicast_link_local()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(host: &str, ip: &str, port: u16, properties: &[(&str, &str)]) -> ResolvedService {
        let info = ServiceInfo::new(SERVICE, host, "host.local.", ip, port, properties).unwrap();
        info.as_resolved_service()
    }

    #[test]
    fn a_node_announces_only_addresses_at_which_it_listens() {
        let announced = |listens_on: &str| {
            let node = Announcement {
                network: "00ff".into(),
                name: "friends".into(),
                is_private: false,
                node: "abcd".into(),
                listens_on: listens_on.parse().unwrap(),
            };
            let service = node.service(&Tables::default()).unwrap();
            let fixed: Vec<_> = service.get_addresses().iter().map(ToString::to_string).collect();
            (service.is_addr_auto(), fixed)
        };
        assert_eq!(announced("192.0.2.1:7711"), (false, vec!["192.0.2.1".to_owned()]));
        assert_eq!(announced("[2001:db8::1]:7711"), (false, vec!["2001:db8::1".to_owned()]));
        assert_eq!(announced("0.0.0.0:7711"), (true, vec![]));
        assert!(matches!(addresses("0.0.0.0".parse().unwrap()), IfKind::IPv4));
        assert!(matches!(addresses("::".parse().unwrap()), IfKind::All));
    }

    #[test]
    fn private_network_announces_no_name() {
        let found = |is_private| {
            let node = Announcement {
                network: "00ff".into(),
                name: "friends".into(),
                is_private,
                node: "abcd".into(),
                listens_on: "192.0.2.1:7711".parse().unwrap(),
            };
            let service = node.service(&Tables { open: 1, named: vec![(1, "kitchen".into())] });
            let Found { name, tables, .. } = read(&service.unwrap().as_resolved_service()).unwrap();
            (name, tables.open, tables.named)
        };
        assert_eq!(found(false), ("friends".into(), 1, vec![(1, "kitchen".into())]));
        assert_eq!(found(true), (PRIVATE_NAME.into(), 1, vec![]));
    }

    #[test]
    fn an_announcement_is_read() {
        let tables = [(TABLES, "12"), ("table-7", "garden"), ("table-1", "kitchen")];
        let odd = [("table-x", "?"), ("table-9", "\u{7}")];
        let properties = [&[(NETWORK, "00ff"), (NAME, "friends")], &tables[..], &odd].concat();
        let addresses = "192.0.2.1,127.0.0.1,fe80::1,2001:db8::1";
        let found = read(&service("abcd", addresses, 7711, &properties)).unwrap();
        let expected = Found {
            network: "00ff".into(),
            name: "friends".into(),
            node: "abcd".into(),
            tables: Tables { open: 12, named: vec![(1, "kitchen".into()), (7, "garden".into())] },
            addresses: vec![
                "192.0.2.1:7711".parse().unwrap(),
                "[2001:db8::1]:7711".parse().unwrap(),
            ],
        };
        assert_eq!(found, expected);
    }

    #[test]
    fn invalid_announcements_are_ignored() {
        let properties = [(NETWORK, "00ff"), (NAME, "friends")];
        assert_eq!(read(&service("abcd", "192.0.2.1", 7711, &properties[..1])), None);
        assert_eq!(read(&service("abcd", "127.0.0.1", 7711, &properties)), None);
        assert_eq!(read(&service("abcd", "192.0.2.1", 0, &properties)), None);
        let escape = [(NETWORK, "00ff"), (NAME, "\u{1b}[2J")];
        assert_eq!(read(&service("abcd", "192.0.2.1", 7711, &escape)), None);
    }
}
