//! A node that listens on the local network is found there by `nearby`, over real multicast.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use bitcraps_host::config::Source;
use bitcraps_host::net::lan::look_around;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio_node::runtime::Running;

/// Whether this machine has an interface on which it receives its own multicast.
fn multicast_works() -> bool {
    const GROUP: Ipv4Addr = Ipv4Addr::new(239, 255, 77, 11);
    let heard = || {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        socket.join_multicast_v4(&GROUP, &Ipv4Addr::UNSPECIFIED)?;
        socket.set_read_timeout(Some(Duration::from_secs(2)))?;
        socket.send_to(b"anybody?", (GROUP, socket.local_addr()?.port()))?;
        socket.recv_from(&mut [0; 16])
    };
    heard().is_ok_and(|(_, from)| !from.ip().is_loopback())
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_node_on_the_local_network_is_found_and_one_on_loopback_is_not() {
    if !multicast_works() {
        return crate::skip::left_out("a network with multicast");
    }
    let directory = tempfile::tempdir().unwrap();
    let (data_dir, address) = crate::support::one_validator(directory.path());
    let mut config = crate::support::config(&data_dir);
    let network = DataDir::new(&data_dir).genesis().unwrap().network();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();

    let hidden = runtime.block_on(Running::launch(&config, None, false)).unwrap();
    let found = look_around(Duration::from_secs(2)).unwrap();
    assert!(found.iter().all(|one| one.network != network.to_string()), "{found:?}");
    runtime.block_on(hidden.stop());

    config.listen.value = Some(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)));
    config.listen.source = Source::Flag;
    let running = runtime.block_on(Running::launch(&config, None, false)).unwrap();
    let port = running.listens_on().unwrap().port();
    let one = crate::cluster::block_until("the node is found", || {
        let found = look_around(Duration::from_secs(2)).unwrap();
        found.into_iter().find(|one| one.network == network.to_string())
    });
    assert_eq!((one.name.as_str(), one.node), ("test", address.peer.short()));
    assert!(one.addresses.iter().all(|address| address.port() == port), "{:?}", one.addresses);
    runtime.block_on(running.stop());
}
