//! Tells the host who can reach the address in a ticket or link, and when that changes.

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_host::net::interfaces::{LocalAddress, NetworkKind, is_ipv6_only, local_addresses};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio_node::runtime::Running;
use serde_json::json;
use tokio::time::sleep;

use crate::cli::exit;
use crate::cli::output::{Output, plain};

const LOOPBACK_TICKET: &str = "this ticket works only on this computer. For other devices, join a \
                               network, and check the node's --listen and --advertise";
const LOOPBACK_LINK: &str = "this link works only on this computer. For other devices, join a \
                             network, and check the node's --web and --advertise";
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
pub(crate) const OFFLINE: &str = "works only on this computer, which is not on a network";
pub(crate) const OFFLINE_ADVICE: &str =
    "join a Wi-Fi network, start a hotspot, or restart with --advertise HOST:PORT";
pub(crate) const WRONG_FAMILY: &str = "the node listens on IPv4, but this network has only IPv6";
pub(crate) const IPV6_ADVICE: &str = r#"restart with --listen "[::]:7711" --web "[::]:7713""#;
const ONLY_BLUETOOTH: &str = "note: this computer is not on a network, so guests need Bluetooth";
const IPV6_LINK: &str = "note: guests need IPv6, and a router may block those on other networks";
/// Windows asks once for each program, and blocks it if the prompt is dismissed.
const FIREWALL_PROMPT: &str =
    "note: if Windows Firewall asks, allow bitcraps on private and public networks";
const FIREWALL_SETTINGS: &str =
    "Search Start for \"Allow an app through Windows Firewall\", and tick bitcraps.";
const RETURNING_PLAYERS: &str = "Players open it and choose \"I've played here before\".";
/// The file in the data directory with the `HOST:PORT` of the last invitation.
const ADDRESS_FILE: &str = "link-address";
/// The suffixes of names that only a local network resolves.
const LOCAL_DOMAINS: [&str; 5] = [".local", ".lan", ".internal", ".home.arpa", ".localhost"];

const COLUMNS: usize = 80;
/// The interval between polls while a change or a hint is pending.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of polls for which a new address must last, so that a short outage prints nothing.
const SETTLE_POLLS: u32 = 3;
/// The number of polls after which a new network counts as having only IPv6. DHCP can be slower
/// than IPv6 autoconfiguration.
const IPV6_POLLS: u32 = 10;
/// The number of polls without a connection after which the usual causes are printed.
const HINT_POLLS: u32 = 60;

/// Returns a note if `ticket`, or its link to `page`, works only on the local network or only on
/// this computer.
pub(crate) fn limit(page: Option<&str>, ticket: &str) -> Option<&'static str> {
    let RoutedTicket { invitation, routes, .. } = ticket.parse().ok()?;
    let is_local_ticket = invitation.ticket.hints.iter().all(|hint| is_local(hint))
        && routes.gateways.iter().all(|gateway| is_local(gateway.host()));
    let hints = &invitation.ticket.hints;
    let is_loopback_ticket = routes.gateways.is_empty()
        && !hints.is_empty()
        && hints.iter().all(|hint| is_loopback(hint));
    match page {
        None if is_loopback_ticket => Some(LOOPBACK_TICKET),
        Some(page) if is_loopback(page.split('/').nth(2)?) => Some(LOOPBACK_LINK),
        None => is_local_ticket.then_some(LOCAL_TICKET),
        Some(page) if !is_local(page.split('/').nth(2)?) => None,
        Some(_) if is_local_ticket => Some(LOCAL_LINK),
        Some(_) => Some(LOCAL_PAGE),
    }
}

/// Stores the invitation's address. Returns that of the previous invitation, which may be of an
/// earlier run, if its links no longer work.
pub(super) fn record_address(running: &Running) -> Option<String> {
    // A start without a network must not hide a later change.
    let address = LinkAddress::of(running).filter(|address| !address.is_loopback())?;
    let data_dir = DataDir::new(running.data_dir());
    let stored = data_dir.read(ADDRESS_FILE).ok().flatten().unwrap_or_default();
    let previous = stored.trim();
    let authority = address.authority.clone();
    // Even an unchanged address must replace the pending write of another.
    running.handle().write_with_retries("the link's address", move || {
        bitcraps_store::host_options::update(&data_dir, ADDRESS_FILE, &authority)
    });
    address.replaces(previous, &address.candidates()).then(|| previous.to_owned())
}

/// Returns two lines for the invitation that replaces the links with `address`.
pub(super) fn dead_link_note(address: &str) -> [String; 2] {
    [
        format!("note: the address has changed; links with {address} no longer work."),
        format!("Send the new link. {RETURNING_PLAYERS}"),
    ]
}

/// Returns up to two lines for the invitation: a warning if other devices cannot use its address,
/// or else the alternatives to it. On Windows another line explains the firewall's prompt.
pub(super) fn notes(running: &Running) -> Vec<String> {
    let Some(address) = LinkAddress::of(running) else { return Vec::new() };
    if address.lacks_ipv6() {
        return wrong_family_warning();
    }
    if has_only_bluetooth(running) {
        return vec![ONLY_BLUETOOTH.into()];
    }
    let mut notes = address.notes(&address.candidates());
    if cfg!(windows) && !address.is_loopback() && address.remote_connections == 0 {
        notes.push(FIREWALL_PROMPT.into());
    }
    notes
}

/// Whether guests can join over Bluetooth, but not over a network.
pub(super) fn has_only_bluetooth(running: &Running) -> bool {
    running.is_on_bluetooth()
        && LinkAddress::of(running).is_some_and(|address| address.is_offline())
}

fn wrong_family_warning() -> Vec<String> {
    vec![format!("warning: {WRONG_FAMILY};"), IPV6_ADVICE.into()]
}

/// Whether the invitation works only on this computer, so that [`notes`] replace its [`limit`].
pub(super) fn is_loopback_link(running: &Running) -> bool {
    LinkAddress::of(running).is_some_and(|address| address.is_loopback())
}

/// Calls `print_invitation` when the invitation's address changes, and names the usual causes if no
/// other device connects to it. Start it once the invitation has been printed.
pub(crate) async fn watch(
    running: &Running,
    output: Output,
    print_invitation: impl AsyncFn() -> anyhow::Result<()>,
) -> Infallible {
    let mut changes = running.address_changes();
    let Some(address) = LinkAddress::of(running) else { std::future::pending().await };
    let mut watcher = Watcher::new(&address);
    let mut polls_without_ipv6 = if address.lacks_ipv6() { IPV6_POLLS } else { 0 };
    loop {
        if !watcher.is_counting() && !(1..IPV6_POLLS).contains(&polls_without_ipv6) {
            changes.wait().await;
        }
        sleep(POLL_INTERVAL).await;
        let Some(address) = LinkAddress::of(running) else { continue };
        polls_without_ipv6 = if address.lacks_ipv6() { polls_without_ipv6 + 1 } else { 0 };
        let wrong_family = (polls_without_ipv6 == IPV6_POLLS).then_some(Change::WrongFamily);
        let Some(change) = watcher.poll(&address).or(wrong_family) else { continue };
        let mut lines = change.lines(&address, &address.candidates());
        if running.is_on_bluetooth() && matches!(change, Change::Offline | Change::NobodyConnected)
        {
            lines.push("This does not apply to guests on Bluetooth.".into());
        }
        let mut result = output.answer(&json!({ "news": lines }), || lines.join("\n"));
        if result.is_ok() && matches!(change, Change::Moved { .. }) {
            result = print_invitation().await;
        }
        if let Err(error) = result {
            exit::print_error(&error, output);
        }
    }
}

/// The address in a link that leads directly to one of the node's listeners.
pub(crate) struct LinkAddress {
    /// `HOST:PORT`, as in the link.
    authority: String,
    /// The host name or IP address, without brackets.
    host: String,
    listener: SocketAddr,
    /// The ports that other devices need, starting with the link's.
    ports: Vec<u16>,
    /// The number of connections from other devices to those ports.
    pub(crate) remote_connections: u64,
}

impl LinkAddress {
    /// Returns the address of the page, or without one that of the ticket. Returns `None` if
    /// guests come through a gateway or a proxy.
    fn of(running: &Running) -> Option<Self> {
        let listeners = running.handle().links().listeners().remote_connections();
        match running.current_link_page() {
            Some(page) => Self::of_page(&page, &listeners),
            None if !running.handle().gateways().views().is_empty() => None,
            None => Self::new(&running.ticket_address()?, &listeners),
        }
    }

    /// Returns the address of `page`, if that is one of the `listeners`, which come with their
    /// numbers of remote connections.
    pub(crate) fn of_page(page: &str, listeners: &SortedMap<SocketAddr, u64>) -> Option<Self> {
        Self::new(page.strip_prefix("http://")?.strip_suffix('/')?, listeners)
    }

    fn new(address: &str, listeners: &SortedMap<SocketAddr, u64>) -> Option<Self> {
        let port: u16 = address.rsplit_once(':')?.1.parse().ok()?;
        let listener = *listeners.keys().find(|at| at.port() == port)?;
        let others = listeners.keys().filter(|at| at.port() != port && !at.ip().is_loopback());
        Some(Self {
            authority: address.to_owned(),
            host: host_of(address).to_owned(),
            listener,
            ports: [port].into_iter().chain(others.map(SocketAddr::port)).collect(),
            remote_connections: listeners.values().sum(),
        })
    }

    pub(crate) fn is_loopback(&self) -> bool {
        is_loopback_host(&self.host)
    }

    /// Whether the address is loopback although the node listens on all interfaces.
    pub(crate) fn is_offline(&self) -> bool {
        self.is_loopback() && self.listener.ip().is_unspecified()
    }

    /// Whether the node has chosen an IPv4 address on a network with only IPv6.
    pub(crate) fn lacks_ipv6(&self) -> bool {
        self.listener.is_ipv4()
            && is_ipv6_only()
            && (self.is_offline() || find(&self.candidates(), &self.host).is_some())
    }

    /// Returns the usual reasons why no other device has connected.
    pub(crate) fn usual_causes(&self) -> Vec<String> {
        let ports: Vec<_> = self.ports.iter().map(u16::to_string).collect();
        let ports = ports.join(" and ");
        let mut lines = vec![format!(
            "No other device has connected yet. Does the firewall allow TCP {ports}?"
        )];
        lines.extend(cfg!(windows).then(|| FIREWALL_SETTINGS.into()));
        lines.push(
            "Are friends on the same Wi-Fi? A VPN or a guest Wi-Fi can also block the link.".into(),
        );
        lines
    }

    /// Returns the addresses among which the node chooses.
    fn candidates(&self) -> Vec<LocalAddress> {
        let ip = self.listener.ip();
        if ip.is_unspecified() { local_addresses(ip) } else { Vec::new() }
    }

    /// Whether links with the `previous` `HOST:PORT` no longer reach this node. A host name may
    /// still lead here, so it never counts.
    fn replaces(&self, previous: &str, candidates: &[LocalAddress]) -> bool {
        let Ok(previous) = previous.parse::<SocketAddr>() else { return false };
        let host = previous.ip().to_string();
        let has_host = self.host.parse() == Ok(previous.ip()) || find(candidates, &host).is_some();
        !has_host || !self.ports.contains(&previous.port())
    }

    fn notes(&self, candidates: &[LocalAddress]) -> Vec<String> {
        if self.is_offline() {
            return vec![format!("warning: this link {OFFLINE};"), OFFLINE_ADVICE.into()];
        }
        if self.is_loopback() {
            let at = self.listener;
            return vec![format!("note: only this computer can open this link to {at}")];
        }
        // Any other host was configured, and has no alternatives.
        let Some(own) = find(candidates, &self.host) else { return Vec::new() };
        if own.kind == NetworkKind::Virtual {
            let own = describe(own);
            return vec![format!("warning: friends may not reach {own};"), OFFLINE_ADVICE.into()];
        }
        let is_global_ipv6 = own.ip.is_ipv6() && !is_local_host(&self.host);
        let family = is_global_ipv6.then(|| IPV6_LINK.into());
        alternatives(own, candidates).into_iter().chain(family).collect()
    }
}

/// Returns a line with the first alternative to `own`, and as many more as fit.
fn alternatives(own: &LocalAddress, candidates: &[LocalAddress]) -> Option<String> {
    // Another address on the same interface would reach the same devices.
    let is_other = |other: &&LocalAddress| {
        other.kind != NetworkKind::Virtual && other.interface != own.interface
    };
    let mut others = candidates.iter().filter(is_other).map(describe);
    let mut line = format!("On other networks, use the address {}", others.next()?);
    for other in others {
        let longer = format!("{line} or {other}");
        if longer.chars().count() > COLUMNS {
            break;
        }
        line = longer;
    }
    Some(line)
}

/// Formats an address as in a URL, followed by its interface.
pub(crate) fn describe(address: &LocalAddress) -> String {
    let ip = match address.ip {
        IpAddr::V4(ip) => ip.to_string(),
        IpAddr::V6(ip) => format!("[{ip}]"),
    };
    let interface = plain(&address.interface);
    match address.kind {
        _ if interface.is_empty() => ip,
        NetworkKind::Virtual => format!("{ip} ({interface}, virtual)"),
        _ => format!("{ip} ({interface})"),
    }
}

fn find<'a>(candidates: &'a [LocalAddress], host: &str) -> Option<&'a LocalAddress> {
    candidates.iter().find(|address| host.parse() == Ok(address.ip))
}

/// Decides what to tell the host. It counts polls, so time asleep does not count.
struct Watcher {
    /// The host in the last invitation.
    invited: String,
    /// The last host that lasted. It differs from `invited` while the computer is offline.
    settled: String,
    /// The host at the last poll, and the number of polls since it appeared.
    seen: (String, u32),
    /// The number of remote connections before the last invitation.
    connections: u64,
    /// The number of polls until the usual causes are due; 0 if they no longer apply.
    hint_in: u32,
}

#[derive(Debug, PartialEq, Eq)]
enum Change {
    Moved { from: String },
    Offline,
    BackOnline,
    WrongFamily,
    NobodyConnected,
}

impl Watcher {
    fn new(address: &LinkAddress) -> Self {
        Self {
            invited: address.host.clone(),
            settled: address.host.clone(),
            seen: (address.host.clone(), 0),
            connections: 0,
            hint_in: HINT_POLLS,
        }
    }

    /// Whether further polls can report something although the address stays the same.
    fn is_counting(&self) -> bool {
        self.seen.0 != self.settled || self.hint_in > 0 && self.is_on_local_network()
    }

    fn is_on_local_network(&self) -> bool {
        is_local_host(&self.settled) && !is_loopback_host(&self.settled)
    }

    fn poll(&mut self, address: &LinkAddress) -> Option<Change> {
        if address.host != self.settled {
            return self.settle(address);
        }
        self.seen = (address.host.clone(), 0);
        if !self.is_on_local_network() {
            return None;
        }
        if address.remote_connections != self.connections {
            self.hint_in = 0;
        }
        let is_due = self.hint_in == 1;
        self.hint_in = self.hint_in.saturating_sub(1);
        is_due.then_some(Change::NobodyConnected)
    }

    fn settle(&mut self, address: &LinkAddress) -> Option<Change> {
        let polls = if self.seen.0 == address.host { self.seen.1 + 1 } else { 1 };
        self.seen = (address.host.clone(), polls);
        if polls < SETTLE_POLLS {
            return None;
        }
        self.settled.clone_from(&address.host);
        if address.is_offline() {
            return Some(Change::Offline);
        }
        if address.host == self.invited {
            return Some(Change::BackOnline);
        }
        let from = std::mem::take(&mut self.invited);
        *self = Self { connections: address.remote_connections, ..Self::new(address) };
        Some(Change::Moved { from })
    }
}

impl Change {
    fn lines(&self, address: &LinkAddress, candidates: &[LocalAddress]) -> Vec<String> {
        let host = &address.host;
        match self {
            Self::Moved { from } => {
                let mut lines = vec![format!("This computer's address has changed to {host}.")];
                if find(candidates, from).is_some() {
                    lines.push(format!("Links with {from} still work on that network."));
                } else if !is_loopback_host(from) {
                    lines.push("The old link no longer works; send the new one.".into());
                    lines.push(RETURNING_PLAYERS.into());
                }
                lines
            }
            Self::Offline => {
                vec!["This computer has lost its network, so friends cannot reach it.".into()]
            }
            Self::BackOnline => {
                vec![format!("The network is back; the link to {host} works again.")]
            }
            Self::WrongFamily => wrong_family_warning(),
            Self::NobodyConnected => address.usual_causes(),
        }
    }
}

/// Returns the host of `HOST` or `HOST:PORT`, without brackets.
fn host_of(address: &str) -> &str {
    let host = match address.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => address.split(':').next(),
    };
    host.unwrap_or(address)
}

/// Whether `HOST` or `HOST:PORT` is valid only on this computer.
fn is_loopback(address: &str) -> bool {
    is_loopback_host(host_of(address))
}

fn is_loopback_host(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
        || host.eq_ignore_ascii_case("localhost")
}

/// Whether `HOST` or `HOST:PORT` cannot be reached from the internet.
fn is_local(address: &str) -> bool {
    is_local_host(host_of(address))
}

fn is_local_host(host: &str) -> bool {
    let host = host.to_ascii_lowercase();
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
    use bitcraps_api::gateway::Routes;
    use bitcraps_api::ticket::{Invitation, Ticket};
    use bitcraps_protocol::wire::{Hash, List, Text};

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
            (None, "127.0.0.1:1", None, Some(LOOPBACK_TICKET)),
            (None, "127.0.0.1:1", Some("a.example"), None),
            (Some("http://[::1]:7713/"), "192.168.1.2:1", None, Some(LOOPBACK_LINK)),
            (None, "a.example:1", None, None),
            (None, "10.0.0.1:1", Some("[2001:db8::1]"), None),
            (lan, "192.168.1.2:1", None, Some(LOCAL_LINK)),
            (lan, "192.168.1.2:1", Some("a.example"), Some(LOCAL_PAGE)),
            (public, "192.168.1.2:1", Some("a.example"), None),
        ] {
            assert_eq!(limit(page, &ticket(hint, gateway)), note, "{page:?} {hint}");
        }
    }

    fn link(page: &str, listener: &str, connections: u64) -> Option<LinkAddress> {
        let listeners = [(listener, connections), ("0.0.0.0:7711", 0)];
        LinkAddress::of_page(page, &listeners.map(|(at, n)| (at.parse().unwrap(), n)).into())
    }

    fn at(host: &str, connections: u64) -> LinkAddress {
        link(&format!("http://{host}:7713/"), "0.0.0.0:7713", connections).unwrap()
    }

    #[test]
    fn pages_of_gateways_and_proxies_are_not_watched() {
        for page in ["https://a.example:7713/", "http://pi.local/", "http://10.0.0.2:8080/"] {
            assert!(link(page, "0.0.0.0:7713", 0).is_none(), "{page}");
        }
    }

    #[test]
    fn notes_name_the_alternatives_or_warn_and_fit_the_terminal() {
        let machine = [
            ("192.168.1.20", "wlan0", NetworkKind::Physical),
            ("192.168.1.21", "wlan0", NetworkKind::Physical),
            ("10.8.0.6", "tun0", NetworkKind::Tunnel),
            ("10.9.0.6", "tun1", NetworkKind::Tunnel),
            ("100.101.102.103", "tailscale0", NetworkKind::Tunnel),
            ("172.17.0.1", "docker0", NetworkKind::Virtual),
        ];
        let machine =
            machine.map(|(ip, name, kind)| LocalAddress::new(ip.parse().unwrap(), name, kind));
        let others = "On other networks, use the address 10.8.0.6 (tun0) or 10.9.0.6 (tun1)";
        let offline = "warning: this link works only on this computer, which is not on a network;";
        let bridge = "warning: friends may not reach 172.17.0.1 (docker0, virtual);";
        for (host, candidates, expected) in [
            ("192.168.1.20", &machine[..2], &[][..]),
            ("192.168.1.20", &machine, &[others]),
            ("pi.local", &machine, &[]),
            ("127.0.0.1", &[], &[offline, OFFLINE_ADVICE]),
            ("172.17.0.1", &machine[5..], &[bridge, OFFLINE_ADVICE]),
        ] {
            assert_eq!(at(host, 0).notes(candidates), expected);
            assert!(expected.iter().all(|line| line.len() <= COLUMNS));
        }
        assert!(at("192.168.1.20", 0).usual_causes().iter().all(|line| line.len() <= COLUMNS));
        assert!(!link("http://127.0.0.1:7713/", "127.0.0.1:7713", 0).unwrap().is_offline());
    }

    #[test]
    fn previous_link_is_dead_if_its_address_or_port_is_gone() {
        let cable = [LocalAddress::new([10, 0, 0, 5].into(), "eth0", NetworkKind::Physical)];
        for (previous, is_dead) in [
            ("192.168.4.50:7713", true),
            ("[fd00::1]:7713", true),
            ("192.168.1.20:8080", true),
            ("192.168.1.20:7713", false),
            ("192.168.1.20:7711", false),
            ("10.0.0.5:7713", false),
            ("pi.local:7713", false),
            ("", false),
        ] {
            assert_eq!(at("192.168.1.20", 0).replaces(previous, &cable), is_dead, "{previous}");
        }
        assert!(dead_link_note("192.168.178.123:65535").iter().all(|line| line.len() <= COLUMNS));
    }

    /// Shows each host with its number of connections for a number of seconds, and polls as
    /// [`watch`] does. Returns the changes with their times.
    fn watched(steps: &[(&str, u64, usize)]) -> Vec<(u32, Change)> {
        let mut watcher = Watcher::new(&at(steps[0].0, 0));
        let polls = steps.iter().flat_map(|step| std::iter::repeat_n(step, step.2));
        let mut previous = steps[0].0;
        let changes = polls.map(|&(host, connections, _)| {
            let is_due = std::mem::replace(&mut previous, host) != host || watcher.is_counting();
            if is_due { watcher.poll(&at(host, connections)) } else { None }
        });
        (1..).zip(changes).filter_map(|(poll, change)| Some((poll, change?))).collect()
    }

    #[test]
    fn polls_end_once_the_hint_is_given_or_needless() {
        for (host, connections, polls) in
            [("10.0.0.2", 0, 60), ("10.0.0.2", 1, 1), ("203.0.113.9", 0, 0), ("127.0.0.1", 0, 0)]
        {
            let mut watcher = Watcher::new(&at(host, 0));
            let poll = || watcher.is_counting().then(|| watcher.poll(&at(host, connections)));
            assert_eq!(std::iter::from_fn(poll).take(200).count(), polls, "{host}");
        }
    }

    #[test]
    fn unreached_local_address_is_reported_once() {
        assert_eq!(watched(&[("10.0.0.2", 0, 200)]), [(60, Change::NobodyConnected)]);
        assert_eq!(watched(&[("10.0.0.2", 0, 59), ("10.0.0.2", 1, 200)]), []);
        assert_eq!(watched(&[("203.0.113.9", 0, 200)]), []);
        assert_eq!(watched(&[("127.0.0.1", 0, 200)]), []);
        assert_eq!(
            watched(&[("10.0.0.2", 5, 100), ("10.0.0.3", 5, 200)]),
            [(103, Change::Moved { from: "10.0.0.2".into() }), (163, Change::NobodyConnected)]
        );
    }

    #[test]
    fn only_a_lasting_new_address_repeats_the_invitation() {
        let home = ("10.0.0.2", 1, 10);
        let blip = ("127.0.0.1", 1, 2);
        let outage = ("127.0.0.1", 1, 10);
        assert_eq!(watched(&[home, blip, home, blip, ("10.8.0.6", 1, 2), home]), []);
        assert_eq!(
            watched(&[home, outage, home]),
            [(13, Change::Offline), (23, Change::BackOnline)]
        );
        assert_eq!(
            watched(&[home, outage, ("10.0.0.3", 1, 10)]),
            [(13, Change::Offline), (23, Change::Moved { from: "10.0.0.2".into() })]
        );
        assert_eq!(watched(&[outage, home]), [(13, Change::Moved { from: "127.0.0.1".into() })]);
    }
}
