//! A TCP listener that rebinds if the OS invalidates its socket, as some do during sleep or when an
//! app is in the background.

use std::io;
use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};

use crate::sys::is_listener_gone;

/// A listener that rebinds to the same address when its socket becomes invalid.
pub(crate) struct RebindingListener {
    at: SocketAddr,
    /// `None` until rebinding succeeds.
    listener: Option<TcpListener>,
}

impl RebindingListener {
    /// Listens on `at`.
    pub(crate) fn open(at: SocketAddr) -> io::Result<Self> {
        let listener = listen(at)?;
        // Store the actual port, so that port 0 rebinds to the same one.
        Ok(Self { at: listener.local_addr()?, listener: Some(listener) })
    }

    pub(crate) fn local_addr(&self) -> SocketAddr {
        self.at
    }

    /// Accepts the next connection. After an error, pause briefly before calling this again.
    pub(crate) async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        let listener = match self.listener.take() {
            Some(listener) => listener,
            None => listen(self.at)?,
        };
        // Store the listener before awaiting, for cancel safety.
        let accepted = self.listener.insert(listener).accept().await;
        if accepted.as_ref().is_err_and(is_listener_gone) {
            self.listener = None;
        }
        accepted
    }
}

fn listen(at: SocketAddr) -> io::Result<TcpListener> {
    TcpListener::from_std(bitcraps_host::net::tcp::listen(at)?)
}

#[cfg(all(test, unix))]
mod tests {
    use std::net::{Ipv4Addr, Shutdown};
    use std::os::fd::AsFd as _;

    use super::*;

    #[tokio::test]
    async fn shut_down_socket_is_rebound_to_the_same_address() {
        let mut rebinding = RebindingListener::open((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let at = rebinding.local_addr();
        let socket = rebinding.listener.as_ref().unwrap().as_fd().try_clone_to_owned().unwrap();
        if let Err(error) = std::net::TcpStream::from(socket).shutdown(Shutdown::Both) {
            assert_eq!(error.kind(), io::ErrorKind::NotConnected);
            return crate::skip::left_out("`shutdown` on a listener, which macOS refuses");
        }
        assert!(rebinding.accept().await.is_err());
        let connect = async {
            while TcpStream::connect(at).await.is_err() {
                tokio::task::yield_now().await;
            }
        };
        let (accepted, ()) = tokio::join!(rebinding.accept(), connect);
        assert_eq!(accepted.unwrap().0.local_addr().unwrap(), at);
    }
}
