//! A listening socket that is opened again if the system has taken it away, as some do while a machine
//! sleeps or a program is in the background.

use std::io;
use std::net::SocketAddr;

use rustix::io::Errno;
use tokio::net::{TcpListener, TcpStream};

/// The socket, and where it listens.
pub(crate) struct Door {
    at: SocketAddr,
    /// `None` while it cannot be opened.
    listener: Option<TcpListener>,
}

impl Door {
    /// Listens on `at`.
    pub(crate) fn open(at: SocketAddr) -> io::Result<Self> {
        let listener = listen(at)?;
        // With port 0 the operating system has chosen one, which stays.
        Ok(Self { at: listener.local_addr()?, listener: Some(listener) })
    }

    pub(crate) fn local_addr(&self) -> SocketAddr {
        self.at
    }

    /// Waits for the next connection. After an error, wait a moment before the next call.
    pub(crate) async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        let listener = match self.listener.take() {
            Some(listener) => listener,
            None => listen(self.at)?,
        };
        // Put back first, because this future may be dropped while it waits.
        let accepted = self.listener.insert(listener).accept().await;
        if accepted.as_ref().is_err_and(is_gone) {
            self.listener = None;
        }
        accepted
    }
}

fn listen(at: SocketAddr) -> io::Result<TcpListener> {
    TcpListener::from_std(bitcraps_host::tcp::listen(at)?)
}

/// Whether the error is about the socket, and not about one connection or too few free files.
fn is_gone(error: &io::Error) -> bool {
    let errors = [Errno::INVAL, Errno::BADF, Errno::NOTSOCK, Errno::OPNOTSUPP];
    Errno::from_io_error(error).is_some_and(|errno| errors.contains(&errno))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Shutdown};
    use std::os::fd::AsFd as _;

    use super::*;

    #[tokio::test]
    async fn a_socket_that_the_system_has_shut_is_opened_at_the_same_place() {
        let mut door = Door::open((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let at = door.local_addr();
        let socket = door.listener.as_ref().unwrap().as_fd().try_clone_to_owned().unwrap();
        std::net::TcpStream::from(socket).shutdown(Shutdown::Both).unwrap();
        assert!(door.accept().await.is_err());
        let connect = async {
            while TcpStream::connect(at).await.is_err() {
                tokio::task::yield_now().await;
            }
        };
        let (accepted, ()) = tokio::join!(door.accept(), connect);
        assert_eq!(accepted.unwrap().0.local_addr().unwrap(), at);
    }
}
