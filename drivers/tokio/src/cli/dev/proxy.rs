//! Network partitions without privileges: every connection between two nodes goes through a proxy
//! that forwards bytes, holds them back, or refuses connections.

use std::io;
use std::net::SocketAddr;

use bitcraps_protocol::collections::SortedSet;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

const CHUNK_BYTES: usize = 16 * 1024;

/// The kind of partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Separation {
    /// Existing and new connections are closed.
    Cut,
    /// Connections stay open but deliver nothing.
    Silent,
}

/// The isolated nodes and the kind of partition; initially none.
#[derive(Clone, Debug, Default)]
struct Partition {
    isolated: SortedSet<usize>,
    separation: Option<Separation>,
}

#[derive(Default)]
pub(super) struct Proxies {
    state: watch::Sender<Partition>,
    relays: JoinSet<()>,
}

impl Proxies {
    /// Starts a proxy from node `from` to node `to`, which listens at `address`, and returns the
    /// address that `from` must dial.
    pub(super) async fn relay(
        &mut self,
        from: usize,
        to: usize,
        address: SocketAddr,
    ) -> io::Result<SocketAddr> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let dial = listener.local_addr()?;
        let state = self.state.subscribe();
        self.relays.spawn(serve(listener, address, Route { from, to, state }));
        Ok(dial)
    }

    /// Isolates these nodes from all others; they can still reach each other.
    pub(super) fn separate(&self, isolated: &[usize], separation: Separation) {
        let isolated = isolated.iter().copied().collect();
        self.state.send_replace(Partition { isolated, separation: Some(separation) });
    }

    pub(super) fn heal(&self) {
        self.state.send_replace(Partition::default());
    }
}

/// The two nodes that a proxy connects.
#[derive(Clone)]
struct Route {
    from: usize,
    to: usize,
    state: watch::Receiver<Partition>,
}

impl Route {
    /// Returns the kind of partition between the two nodes, if any.
    fn separation(&self) -> Option<Separation> {
        separation(&self.state.borrow(), self.from, self.to)
    }

    /// Waits until bytes may be forwarded; returns `false` if the connection must be closed.
    async fn passes(&mut self) -> bool {
        let (from, to) = (self.from, self.to);
        let decided = |state: &Partition| separation(state, from, to) != Some(Separation::Silent);
        let Ok(state) = self.state.wait_for(decided).await else { return false };
        separation(&state, from, to).is_none()
    }

    /// Waits until the connection must be closed.
    async fn breaks(&mut self) {
        let (from, to) = (self.from, self.to);
        let is_cut = |state: &Partition| separation(state, from, to) == Some(Separation::Cut);
        // An error means that the proxies are being dropped.
        let _ = self.state.wait_for(is_cut).await;
    }
}

fn separation(state: &Partition, from: usize, to: usize) -> Option<Separation> {
    let are_apart = state.isolated.contains(&from) != state.isolated.contains(&to);
    state.separation.filter(|_| are_apart)
}

async fn serve(listener: TcpListener, address: SocketAddr, route: Route) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((near, _)) = accepted else { continue };
                if route.separation() == Some(Separation::Cut) {
                    continue;
                }
                connections.spawn(connect(near, address, route.clone()));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn connect(near: TcpStream, address: SocketAddr, route: Route) {
    let Ok(far) = TcpStream::connect(address).await else { return };
    // Disable Nagle's algorithm, so that the proxy does not delay small messages.
    if near.set_nodelay(true).is_err() || far.set_nodelay(true).is_err() {
        return;
    }
    let (near_in, near_out) = near.into_split();
    let (far_in, far_out) = far.into_split();
    let mut cut = route.clone();
    tokio::select! {
        _ = forward(near_in, far_out, route.clone()) => {}
        _ = forward(far_in, near_out, route) => {}
        () = cut.breaks() => {}
    }
}

async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut route: Route,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let count = from.read(&mut chunk).await?;
        if count == 0 || !route.passes().await {
            return Ok(());
        }
        to.write_all(&chunk[..count]).await?;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    const SOON: Duration = Duration::from_millis(200);

    #[tokio::test]
    async fn a_partition_is_silent_or_cut_and_heals() {
        let far = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut proxies = Proxies::default();
        let dial = proxies.relay(0, 1, far.local_addr().unwrap()).await.unwrap();
        let mut near = TcpStream::connect(dial).await.unwrap();
        let (mut far_end, _) = far.accept().await.unwrap();
        let mut byte = [0];
        near.write_all(b"a").await.unwrap();
        far_end.read_exact(&mut byte).await.unwrap();

        proxies.separate(&[1], Separation::Silent);
        near.write_all(b"b").await.unwrap();
        assert!(timeout(SOON, far_end.read_exact(&mut byte)).await.is_err());
        proxies.heal();
        far_end.read_exact(&mut byte).await.unwrap();
        assert_eq!(&byte, b"b", "what was held back arrives");

        proxies.separate(&[0, 1], Separation::Cut);
        near.write_all(b"c").await.unwrap();
        far_end.read_exact(&mut byte).await.unwrap();
        assert_eq!(&byte, b"c", "they are on one side");

        proxies.separate(&[0], Separation::Cut);
        assert_eq!(near.read(&mut byte).await.unwrap_or(0), 0);
        let mut refused = TcpStream::connect(dial).await.unwrap();
        assert_eq!(refused.read(&mut byte).await.unwrap_or(0), 0);
        proxies.heal();
        let _near = TcpStream::connect(dial).await.unwrap();
        timeout(Duration::from_secs(60), far.accept()).await.unwrap().unwrap();
    }
}
