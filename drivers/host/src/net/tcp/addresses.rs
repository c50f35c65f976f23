//! The addresses of a node and of its bootstrap peers.

use std::net::{Ipv4Addr, SocketAddr};
use std::thread;

use bitcraps_api::gateway::IrohEndpoint;
use bitcraps_store::data_dir::{DataDir, DataDirError};

use super::{REMIND, TcpConfig, endpoint_of};
use crate::config::addresses::without_zone;
use crate::config::{Settings, Source};
use crate::net::interfaces::{NetworkKind, local_addresses};
use crate::observe::audit;
use crate::runtime::Links;
use crate::runtime::known_validators::KnownValidators;

/// The addresses of a node and its bootstrap peers, from the settings, the invitation and earlier
/// runs.
pub struct Addresses {
    /// The configured public addresses; may be empty.
    advertised: Vec<String>,
    /// The bootstrap peers on TCP.
    peers: Vec<String>,
    /// Hosts that players cannot reach, and that tickets therefore omit.
    internal: Vec<String>,
    /// The bootstrap peers that are not in the settings.
    remembered: Vec<String>,
    /// Those known only from earlier connections. They may be guests, so tickets omit them.
    met: Vec<String>,
    /// The bootstrap peers behind gateways.
    iroh_peers: Vec<IrohEndpoint>,
    /// The data directory that stores the port, if the port is automatic.
    port_store: Option<DataDir>,
}

impl Addresses {
    /// Collects the addresses from the settings, the accepted invitation and earlier runs. With
    /// `exchange` off, only the settings name peers.
    pub fn prepare(config: &Settings, data_dir: &DataDir) -> Result<Self, DataDirError> {
        if matches!(config.peers.source, Source::Flag | Source::Environment) {
            // The next start may omit them. Failing to store them is not fatal.
            if let Err(error) = data_dir.remember_given_peers(&given_peers(config)) {
                tracing::warn!(
                    %error,
                    "cannot store the peer addresses for the next start; check the free space and \
                     permissions of the data directory"
                );
            }
        }
        Self::load(config, data_dir)
    }

    /// Like [`prepare`](Self::prepare), but does not store the given peers for the next start.
    pub fn load(config: &Settings, data_dir: &DataDir) -> Result<Self, DataDirError> {
        let (mut peers, mut met) = (Vec::new(), Vec::new());
        if config.exchange.value {
            peers.extend(data_dir.peers()?);
            peers.extend(KnownValidators::load(data_dir).addresses());
            met = data_dir.remembered_peers()?;
            met.retain(|peer| !peers.contains(peer) && !config.peers.value.contains(peer));
            peers.extend_from_slice(&met);
        }
        let given = given_peers(config);
        peers.retain(|peer| !given.contains(peer));
        peers.extend_from_slice(&config.peers.value);
        if config.isolated.value {
            peers.clear();
        }
        peers.sort();
        peers.dedup();
        let iroh_peers = peers.iter().filter_map(|peer| peer.parse().ok()).collect();
        peers.retain(|peer| peer.parse::<IrohEndpoint>().is_err());
        let is_automatic = config.listen.source == Source::Default
            && data_dir.was_invited()
            && config.listen.value.is_some_and(|listen| listen.port() == 0);
        let port_store = is_automatic.then(|| data_dir.clone());
        let advertised = config.advertise.value.clone();
        let internal = internal_hosts(&config.found.value, &advertised);
        let remembered = peers.iter().filter(|peer| !config.peers.value.contains(peer));
        let remembered = remembered.cloned().collect();
        Ok(Self { advertised, peers, internal, remembered, met, iroh_peers, port_store })
    }

    /// Returns the bootstrap peers behind gateways.
    pub fn iroh_peers(&self) -> &[IrohEndpoint] {
        &self.iroh_peers
    }

    /// Returns the configuration of a transport that listens on `listen`.
    pub fn tcp(&self, listen: Option<SocketAddr>) -> TcpConfig {
        let listen = listen.map(|listen| self.with_last_port(listen).unwrap_or(listen));
        TcpConfig { listen, peers: self.peers.clone(), ..TcpConfig::default() }
    }

    /// `listen` with the port of the last run, which peers remember, if that port is free.
    fn with_last_port(&self, mut listen: SocketAddr) -> Option<SocketAddr> {
        let data_dir = self.port_store.as_ref().filter(|_| listen.port() == 0)?;
        // Earlier releases recorded the port only in the audit log.
        listen.set_port(data_dir.last_port().or_else(|| audit::last_port(data_dir.directory()))?);
        if let Err(error) = super::listen(listen) {
            tracing::warn!(
                %listen, %error,
                "the port of the last run is unavailable, using another; update any port \
                 forwarding, or set `listen`"
            );
            return None;
        }
        Some(listen)
    }

    /// Reports the node's public addresses to it, given its listen address `listens`. For a
    /// wildcard, also reports each later address of the machine. Stores an automatic port for the
    /// next run.
    pub fn tell(&self, links: &Links, listens: Option<SocketAddr>) {
        self.remembered.iter().for_each(|peer| links.remembered(endpoint_of(peer)));
        if let Some((data_dir, listens)) = self.port_store.clone().zip(listens) {
            links.writes().replace("the port", move || data_dir.remember_port(listens.port()));
        }
        for address in self.own(listens) {
            match address.parse::<SocketAddr>() {
                Ok(listens) if listens.ip().is_unspecified() => follow(links.clone(), listens),
                Ok(listens) => links.reachable(endpoint_of(&listens.to_string())),
                Err(_) => links.reachable(endpoint_of(&address)),
            }
        }
    }

    /// Returns the addresses for tickets: this node's, then those of its bootstrap peers.
    pub fn hints(self, listens: Option<SocketAddr>) -> Vec<String> {
        self.lasting_hints(listens).iter().map(|hint| public_address(hint)).collect()
    }

    /// Like [`hints`](Self::hints), but leaves wildcard addresses unresolved, for a program that
    /// outlives network changes. Resolve each with [`public_address`] when a ticket is created.
    pub fn lasting_hints(self, listens: Option<SocketAddr>) -> Vec<String> {
        let mut hints = self.own(listens);
        let is_public = |peer: &String| {
            !self.met.contains(peer) && !self.internal.iter().any(|host| host == host_of(peer))
        };
        hints.extend(self.peers.into_iter().filter(is_public).map(|peer| without_zone(&peer)));
        hints
    }

    /// Returns the public URL of a page served on `at`.
    pub fn page(&self, at: SocketAddr) -> String {
        let host = self.advertised.first().and_then(|advertised| advertised.rsplit_once(':'));
        match host.filter(|_| at.ip().is_unspecified()) {
            Some((host, _)) => format!("http://{host}:{}/", at.port()),
            None => format!("http://{}/", reachable(at)),
        }
    }

    /// Whether the URL of a page served on `at` changes with the machine's address.
    pub fn page_follows_machine(&self, at: SocketAddr) -> bool {
        at.ip().is_unspecified() && self.advertised.is_empty()
    }

    /// Returns the advertised addresses, or else the listen address, which may be a wildcard.
    fn own(&self, listens: Option<SocketAddr>) -> Vec<String> {
        match &self.advertised[..] {
            [] => listens.iter().map(|at| without_zone(&at.to_string())).collect(),
            advertised => advertised.to_vec(),
        }
    }
}

/// Returns the peers of the settings in the form in which they are stored.
fn given_peers(config: &Settings) -> Vec<String> {
    config.peers.value.iter().map(|peer| without_zone(peer)).collect()
}

/// Replaces a wildcard host in `HOST:PORT` with the machine's best current address, or with
/// loopback if the machine is offline. Returns other addresses unchanged.
pub fn public_address(address: &str) -> String {
    match address.parse::<SocketAddr>() {
        Ok(listens) => reachable(listens).to_string(),
        Err(_) => address.to_owned(),
    }
}

fn reachable(listens: SocketAddr) -> SocketAddr {
    if !listens.ip().is_unspecified() {
        return listens;
    }
    let best = local_addresses(listens.ip()).first().map(|address| address.ip);
    SocketAddr::new(best.unwrap_or(Ipv4Addr::LOCALHOST.into()), listens.port())
}

/// Reports the machine's address for the wildcard `listens`, now and until the node stops. The
/// node ignores repetitions.
fn follow(links: Links, listens: SocketAddr) {
    let report = move |links: &Links| {
        // A report cannot be withdrawn, so an offline machine must not name a container bridge.
        let addresses = local_addresses(listens.ip());
        if let Some(best) = addresses.first().filter(|best| best.kind != NetworkKind::Virtual) {
            links.reachable(endpoint_of(&SocketAddr::new(best.ip, listens.port()).to_string()));
        }
    };
    report(&links);
    thread::spawn(move || {
        while !links.are_over() {
            thread::sleep(REMIND);
            report(&links);
        }
    });
}

/// Returns the founders' hosts if this node advertises another one. They are then names within a
/// container network.
fn internal_hosts(founders: &[String], advertised: &[String]) -> Vec<String> {
    let hosts: Vec<String> = founders.iter().map(|founder| host_of(founder).into()).collect();
    let is_other = |own: &String| !hosts.iter().any(|host| host == host_of(own));
    if advertised.iter().any(is_other) { hosts } else { Vec::new() }
}

fn host_of(endpoint: &str) -> &str {
    endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Overrides;

    #[test]
    fn hints_use_advertised_addresses_or_else_the_listen_address() {
        let listens = SocketAddr::from(([127, 0, 0, 1], 7711));
        let addresses = |advertised: &[&str]| Addresses {
            remembered: vec![],
            met: vec![],
            advertised: advertised.iter().map(|it| (*it).to_owned()).collect(),
            peers: vec!["b.example:1".to_owned()],
            internal: vec![],
            iroh_peers: vec![],
            port_store: None,
        };
        assert_eq!(addresses(&[]).hints(None), ["b.example:1"]);
        let listens = Some(listens);
        assert_eq!(addresses(&[]).hints(listens), ["127.0.0.1:7711", "b.example:1"]);
        assert_eq!(addresses(&["a.example:2"]).hints(listens), ["a.example:2", "b.example:1"]);
        let everywhere = SocketAddr::from(([0, 0, 0, 0], 7711));
        assert!(!reachable(everywhere).ip().is_unspecified());
        // Resolved when a ticket is created, because the network may change after startup.
        let lasting = addresses(&[]).lasting_hints(Some(everywhere));
        assert_eq!(lasting, ["0.0.0.0:7711", "b.example:1"]);
        let now = lasting.iter().map(|hint| public_address(hint)).collect::<Vec<_>>();
        assert_eq!(now, [reachable(everywhere).to_string(), "b.example:1".to_owned()]);
        assert_eq!(addresses(&["a.example:2"]).page(everywhere), "http://a.example:7711/");
        let here = SocketAddr::from(([127, 0, 0, 1], 7713));
        assert_eq!(addresses(&["a.example:2"]).page(here), "http://127.0.0.1:7713/");
    }

    #[test]
    fn hints_omit_the_founders_if_they_are_known_by_another_name_outside() {
        let hints = |own: &str| {
            let advertised = vec![own.to_owned()];
            let internal = internal_hosts(&["a:7714".into(), "b:7714".into()], &advertised);
            let peers = vec!["b:7711".into(), "c.example:1".into()];
            Addresses {
                remembered: vec![],
                met: vec![],
                iroh_peers: vec![],
                advertised,
                peers,
                internal,
                port_store: None,
            }
            .hints(None)
        };
        assert_eq!(hints("a.example:2"), ["a.example:2", "c.example:1"]);
        assert_eq!(hints("a:7711"), ["a:7711", "b:7711", "c.example:1"]);
    }

    #[test]
    fn remembered_peers_are_dialled_but_are_not_hints() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let iroh = format!("{}@gateway.example:8443", "ab".repeat(32));
        data_dir.remember_peer(&iroh).unwrap();
        data_dir.remember_peer("a.example:1").unwrap();
        let addresses = Addresses::prepare(&Settings::embedded(home.path()), &data_dir).unwrap();
        assert_eq!(addresses.iroh_peers(), [iroh.parse().unwrap()]);
        assert_eq!(addresses.tcp(None).peers, ["a.example:1"]);
        assert_eq!(addresses.hints(None), [""; 0], "a peer that was only met may be a guest");
        data_dir.write("peers", b"a.example:1\n").unwrap();
        let addresses = Addresses::load(&Settings::embedded(home.path()), &data_dir).unwrap();
        assert_eq!(addresses.hints(None), ["a.example:1"]);
    }

    #[test]
    fn only_configured_peers_are_dialled_without_exchange() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let key = "ab".repeat(32);
        data_dir.write("peers", b"ticket.example:1\n").unwrap();
        data_dir.write("known-validators", format!("{key} known.example:1\n").as_bytes()).unwrap();
        data_dir.remember_peer("met.example:1").unwrap();
        data_dir.remember_peer(&format!("{key}@gateway.example")).unwrap();
        let dialled = |exchange: &str, peers: &[&str]| {
            let mut flags = Overrides::in_dir(home.path());
            flags.layer.exchange = Some(exchange.into());
            flags.layer.peers = Some(peers.iter().map(|&peer| peer.into()).collect());
            let config = Settings::load(flags, []).unwrap().settings;
            let addresses = Addresses::load(&config, &data_dir).unwrap();
            (addresses.peers.join(" "), addresses.iroh_peers.len(), config.lan.value)
        };
        let stored = "known.example:1 met.example:1 ticket.example:1";
        assert_eq!(dialled("on", &[]), (stored.into(), 1, true));
        assert_eq!(dialled("off", &["a.example:1"]), ("a.example:1".into(), 0, false));
        assert_eq!(dialled("off", &[]), (String::new(), 0, false));
    }

    #[test]
    fn zones_are_dialled_but_neither_stored_nor_put_in_tickets() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let mut config = Settings::embedded(home.path());
        config.peers.value = vec!["[fe80::1%eth0]:1".into()];
        config.peers.source = Source::Flag;
        let addresses = Addresses::prepare(&config, &data_dir).unwrap();
        assert_eq!(addresses.tcp(None).peers, config.peers.value);
        assert_eq!(addresses.hints("[fe80::2%3]:1".parse().ok()), ["[fe80::2]:1", "[fe80::1]:1"]);
        assert_eq!(data_dir.remembered_peers().unwrap(), ["[fe80::1]:1"]);
    }

    #[test]
    fn the_last_port_is_reused_unless_it_is_taken() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let addresses = Addresses {
            advertised: vec![],
            peers: vec![],
            internal: vec![],
            remembered: vec![],
            met: vec![],
            iroh_peers: vec![],
            port_store: Some(data_dir.clone()),
        };
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        let chosen = || addresses.tcp(Some(any)).listen.unwrap();
        assert_eq!(chosen(), any);

        let listeners = [any; 2].map(|at| crate::net::tcp::listen(at).unwrap());
        let [logged, stored] = listeners.each_ref().map(|it| it.local_addr().unwrap());
        let start = serde_json::to_string(&audit::Entry {
            number: 0,
            time_ms: 0,
            event: audit::Event::Started {
                version: "0.1.0".into(),
                address: String::new(),
                listen: logged.to_string(),
                peers: vec![],
                overridden: false,
            },
        });
        let line = format!("{} {}\n", start.unwrap(), "00".repeat(64));
        data_dir.write("audit/00000000000000000000.log", line.as_bytes()).unwrap();
        assert_eq!(chosen(), any, "taken");
        drop(listeners);
        assert_eq!(chosen(), logged);
        data_dir.remember_port(stored.port()).unwrap();
        assert_eq!(chosen(), stored);
    }
}
