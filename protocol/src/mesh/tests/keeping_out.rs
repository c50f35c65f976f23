//! Bans and refusals: who is kept out, and for how long.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use crate::link::{CloseReason, Direction, Endpoint, Fault, LinkId, LinkKind, Response};
use crate::mesh::cluster::{MTU, MeshCluster, NETWORK, endpoint, mesh_on, peer, words};
use crate::mesh::reputation::Host;
use crate::mesh::{Access, Config, Culprit, Input, Lane, Mesh, Output, Rate};
use crate::time::Time;

fn at(host: &str, port: u64) -> Endpoint {
    Endpoint { transport: 0, bytes: Bytes::from(alloc::format!("{host}:{port}")) }
}

/// A mesh that others only dial, by hand.
struct Listener {
    mesh: Mesh,
    now: Time,
    links: u64,
}

impl Listener {
    fn new(config: Config) -> Self {
        Self { mesh: mesh_on(NETWORK, 0, 0, config), now: Time::ZERO, links: 0 }
    }

    fn knock(&mut self, host: &str) -> (LinkId, Vec<CloseReason>) {
        let link = LinkId(self.links);
        self.links += 1;
        let (kind, direction) = (LinkKind::Stream, Direction::Inbound);
        let endpoint = at(host, 1000 + self.links);
        self.mesh.handle(self.now, Input::LinkUp { link, kind, mtu: MTU, direction, endpoint });
        (link, self.closed())
    }

    fn closed(&mut self) -> Vec<CloseReason> {
        let mut closed = Vec::new();
        while let Some(output) = self.mesh.poll() {
            if let Output::Close { reason, .. } = output {
                closed.push(reason);
            }
        }
        closed
    }

    /// Sends an invalid handshake from `host`.
    fn babble(&mut self, host: &str) -> Vec<CloseReason> {
        let (link, closed) = self.knock(host);
        if !closed.is_empty() {
            return closed;
        }
        let frame = Bytes::from_static(b"GET / HTTP/1.1");
        self.mesh.handle(self.now, Input::Received { link, frame });
        self.closed()
    }
}

#[test]
fn one_address_cannot_hold_all_client_links() {
    let mut listener = Listener::new(Config::default());
    listener.mesh.client_limit = 4;
    let mut admit = |host| {
        let (link, _) = listener.knock(host);
        listener.mesh.make_client(listener.now, link);
        listener.closed();
        (listener.mesh.clients.contains(&link), listener.mesh.clients.len())
    };
    let crowd = ["10.0.0.1"; 5].map(&mut admit);
    assert_eq!(crowd, [(true, 1), (true, 2), (true, 3), (true, 4), (false, 4)]);
    assert_eq!(["10.0.0.2"; 3].map(&mut admit), [(true, 4), (true, 4), (false, 4)]);
}

#[test]
fn second_fault_bans_a_peer_temporarily() {
    let mut cluster = MeshCluster::new(2);
    for response in [Response::Disconnected, Response::Banned(Duration::from_secs(60))] {
        let (_, (_, link)) = cluster.join(0, 1);
        cluster.forget();
        let fault = Fault::BadSignature;
        cluster.input(1, Input::Penalise { link, fault });
        let blamed = Output::Misbehaved { link, peer: Some(peer(0)), fault, response };
        assert_eq!(cluster.outputs[1][0], blamed);
        cluster.settle();
    }
    let bans: Vec<_> = cluster.meshes[1].bans().map(|ban| ban.culprit).collect();
    assert_eq!(bans, [Culprit::Peer(peer(0))]);
    let (_, (_, link)) = cluster.join(0, 1);
    let reason = CloseReason::Banned;
    assert!(cluster.outputs[1].contains(&Output::Close { link, reason }));
    assert!(!cluster.meshes[1].is_linked(peer(0)) && !cluster.meshes[0].is_linked(peer(1)));
    cluster.pass(Duration::from_secs(61));
    cluster.join(0, 1);
    assert!(cluster.meshes[1].is_linked(peer(0)));
}

#[test]
fn a_peer_that_is_banned_with_its_address_loses_its_links_from_other_addresses() {
    let mut cluster = MeshCluster::new(2);
    let (_, (_, link)) = cluster.join(0, 1);
    cluster.connect(0, 1, LinkKind::Datagram, 510);
    while cluster.links(1).len() < 2 {
        assert!(cluster.step());
    }
    // One more fault bans both.
    let (now, host, fault) = (cluster.now, Host::of(&endpoint(link)), Fault::Malformed);
    for culprit in [Some(peer(0))].into_iter().chain([None; 8]) {
        cluster.meshes[1].reputation.blame(now, culprit, &host, false, fault);
    }
    cluster.input(1, Input::Penalise { link, fault });
    assert_eq!((cluster.meshes[1].bans().count(), cluster.links(1)), (2, vec![]));
}

#[test]
fn malformed_frames_ban_the_address_for_a_minute() {
    let mut listener = Listener::new(Config::default());
    let reasons: Vec<_> = (0..11).flat_map(|_| listener.babble("1.2.3.4")).collect();
    let mut expected = vec![CloseReason::Fault(Fault::Malformed); 10];
    expected.push(CloseReason::Banned);
    assert_eq!(reasons, expected);
    listener.now = listener.now + Duration::from_secs(59);
    assert_eq!(listener.knock("1.2.3.4").1, [CloseReason::Banned]);
    assert_eq!(listener.knock("1.2.3.5").1, []);
    listener.now = listener.now + Duration::from_secs(1);
    assert_eq!(listener.knock("1.2.3.4").1, []);
}

#[test]
fn address_shared_with_an_honest_peer_is_not_banned() {
    let mut cluster = MeshCluster::new(2);
    let (_, (_, innocent)) = cluster.join(0, 1);
    let there = cluster.meshes[1].peers().next().unwrap().endpoint.clone();
    for number in 0..50 {
        let link = LinkId(1000 + number);
        let (kind, direction) = (LinkKind::Stream, Direction::Inbound);
        let endpoint = there.clone();
        let now = cluster.now;
        cluster.meshes[1].handle(now, Input::LinkUp { link, kind, mtu: MTU, direction, endpoint });
        let frame = Bytes::from_static(b"nonsense");
        cluster.meshes[1].handle(now, Input::Received { link, frame });
    }
    assert_eq!(cluster.meshes[1].bans().count(), 0);
    assert_eq!(cluster.links(1), [innocent]);
}

#[test]
fn denied_address_is_neither_admitted_nor_dialled() {
    let deny = vec!["address:6.6.*".parse().unwrap()];
    let access = Access { allow: Vec::new(), deny };
    let mut listener = Listener::new(Config { access, ..Config::default() });
    assert_eq!(listener.knock("6.6.6.6").1, [CloseReason::Banned]);
    assert_eq!(listener.knock("7.7.7.7").1, []);
    listener.mesh.handle(listener.now, Input::Discovered { endpoint: at("6.6.1.1", 7711) });
    assert_eq!(listener.mesh.poll(), None);
    listener.mesh.handle(listener.now, Input::Discovered { endpoint: at("8.8.1.1", 7711) });
    listener.now = listener.now + Duration::from_secs(1);
    listener.mesh.handle(listener.now, Input::Tick);
    assert_eq!(listener.mesh.poll(), Some(Output::Dial { endpoint: at("8.8.1.1", 7711) }));
}

#[test]
fn denied_identity_is_refused_after_the_handshake() {
    let deny = vec![alloc::format!("peer:{}", peer(0)).parse().unwrap()];
    let access = Access { allow: Vec::new(), deny };
    let config = Config { access, ..Config::default() };
    let meshes = [(0, Config::default()), (1, config), (2, Config::default())];
    let mut cluster =
        MeshCluster::of(meshes.map(|(node, config)| mesh_on(NETWORK, node, 0, config)).into());
    cluster.join_all(1, [0, 2]);
    assert!(!cluster.meshes[1].is_linked(peer(0)) && cluster.meshes[1].is_linked(peer(2)));
}

#[test]
fn links_are_limited_per_address() {
    let rate = Rate { burst: 20, per_second: 2 };
    let mut listener = Listener::new(Config { dials: rate, ..Config::default() });
    let refused = (0..30).filter(|_| !listener.knock("1.1.1.1").1.is_empty()).count();
    assert_eq!(refused, 10);
    assert_eq!(listener.knock("2.2.2.2").1, []);
    listener.now = listener.now + Duration::from_secs(1);
    let refused = (0..3).filter(|_| !listener.knock("1.1.1.1").1.is_empty()).count();
    assert_eq!(refused, 1);
}

#[test]
fn silent_links_do_not_block_peers() {
    let config = Config { links: 8, extra_links: 4, ..Config::default() };
    let mut listener = Listener::new(config);
    for _ in 0..12 {
        assert_eq!(listener.knock("1.1.1.1").1, []);
    }
    // The flooding address loses its oldest, not the newcomer its place.
    for host in ["2.2.2.2", "3.3.3.3", "1.1.1.1"] {
        assert_eq!(listener.knock(host).1, [CloseReason::Full]);
        assert_eq!(listener.mesh.links.len(), 12);
    }
    assert_eq!(listener.mesh.links.keys().next(), Some(&LinkId(3)));
}

#[test]
fn wasted_work_is_charged_but_votes_are_not() {
    let mut config = Config::default();
    config.allowance.work = Rate { burst: 100, per_second: 1 };
    let mut cluster = MeshCluster::of(vec![
        mesh_on(NETWORK, 0, 0, config.clone()),
        mesh_on(NETWORK, 1, 0, config),
    ]);
    let (near, (_, link)) = cluster.join(0, 1);
    cluster.forget();
    for number in 0..1000_u32 {
        cluster.tell(near, Lane::Votes, words(0, &alloc::format!("vote {number}")));
    }
    cluster.settle();
    assert_eq!(cluster.read(1).len(), 1000);
    cluster.input(1, Input::Spent { link, work: 100 });
    assert_eq!(cluster.forget_of(1), []);
    cluster.input(1, Input::Spent { link, work: 1 });
    let (peer, fault, response) = (Some(peer(0)), Fault::Flooding, Response::Disconnected);
    assert_eq!(cluster.outputs[1][0], Output::Misbehaved { link, peer, fault, response });
}

#[test]
fn discovered_endpoints_are_rate_limited() {
    let rate = Rate { burst: 10, per_second: 50 };
    let mut listener =
        Listener::new(Config { discoveries: rate, wanted_links: 64, ..Config::default() });
    for number in 0..1000 {
        listener.mesh.handle(listener.now, Input::Discovered { endpoint: at("9.9.9.9", number) });
    }
    let mut dialled = 0;
    while listener.now < Time::ZERO + Duration::from_secs(5) {
        while let Some(output) = listener.mesh.poll() {
            if let Output::Dial { endpoint } = output {
                dialled += 1;
                listener.mesh.handle(listener.now, Input::DialFailed { endpoint });
            }
        }
        let Some(next) = listener.mesh.deadline() else { break };
        listener.now = next;
        listener.mesh.handle(listener.now, Input::Tick);
    }
    assert!((10..=100).contains(&dialled), "{dialled} dials");
}

#[test]
fn a_dialled_endpoint_that_is_no_node_does_not_ban_its_host() {
    let mut listener = Listener::new(Config::default());
    for port in 100..120 {
        let link = LinkId(port);
        let up = Input::LinkUp {
            link,
            kind: LinkKind::Stream,
            mtu: MTU,
            direction: Direction::Outbound,
            endpoint: at("10.0.0.1", port),
        };
        listener.mesh.handle(listener.now, up);
        listener
            .mesh
            .handle(listener.now, Input::Received { link, frame: Bytes::from_static(b"SSH-2.0") });
        assert_eq!(listener.closed(), [CloseReason::Fault(Fault::Malformed)]);
    }
    assert_eq!(listener.knock("10.0.0.1").1, []);
}

#[test]
fn a_validator_is_banned_for_forgery_but_not_for_flooding() {
    for (fault, bans) in [(Fault::Flooding, 0), (Fault::BadSignature, 1)] {
        let mut cluster = MeshCluster::in_the_clear(2);
        cluster.input(1, Input::Validators { peers: [peer(0)].into() });
        for _ in 0..2 {
            let (_, (_, link)) = cluster.join(0, 1);
            cluster.input(1, Input::Penalise { link, fault });
            cluster.settle();
        }
        assert_eq!(cluster.meshes[1].bans().count(), bans);
    }
}

#[test]
fn replayed_datagrams_are_not_blamed_on_the_identity() {
    let mut cluster = MeshCluster::in_the_clear(2);
    let (near, (_, link)) = cluster.connect(0, 1, LinkKind::Datagram, MTU);
    cluster.pass(Duration::from_secs(1));
    let (_, frame) = cluster.frames.iter().rfind(|(end, _)| *end == near).unwrap().clone();
    let mesh = &mut cluster.meshes[1];
    assert!(mesh.is_linked(peer(0)));
    for _ in 0..=Config::default().allowance.frames.burst {
        mesh.handle(cluster.now, Input::Received { link, frame: frame.clone() });
    }
    assert!(!mesh.is_linked(peer(0)));
    assert_eq!(mesh.reputation.points(cluster.now, peer(0)), 0);
}
