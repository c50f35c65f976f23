//! Waits for a change of this machine's interfaces, addresses or routes.
//!
//! Linux announces them over netlink. Elsewhere, and in a sandbox that forbids netlink, a wait ends
//! at once, so that its caller polls at its own interval.

/// A subscription to the changes since its creation.
pub(crate) struct NetworkChanges {
    #[cfg(target_os = "linux")]
    socket: Option<netlink::Socket>,
}

impl NetworkChanges {
    /// Subscribes. Read the addresses afterwards, so that no change is missed.
    pub(crate) fn subscribe() -> Self {
        Self {
            #[cfg(target_os = "linux")]
            socket: netlink::Socket::open().inspect_err(netlink::log_failure).ok(),
        }
    }

    /// Waits until something may have changed since the last call. Cancel-safe.
    pub(crate) async fn next(&mut self) {
        #[cfg(target_os = "linux")]
        if let Some(socket) = &self.socket
            && let Err(error) = socket.drain().await
        {
            netlink::log_failure(&error);
            self.socket = None;
        }
    }
}

#[cfg(target_os = "linux")]
mod netlink {
    use std::io;

    use rustix::io::Errno;
    use rustix::net::netlink::SocketAddrNetlink;
    use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, socket_with};
    use tokio::net::UnixDatagram;

    /// The multicast groups of rtnetlink(7), by their numbers in `linux/rtnetlink.h`: links, and
    /// the addresses, routes and routing rules of IPv4 and IPv6.
    const GROUPS: [u32; 7] = [1, 5, 7, 8, 9, 11, 19];

    /// tokio has no type for netlink, but reads any datagram socket through this one.
    pub(super) struct Socket(UnixDatagram);

    impl Socket {
        pub(super) fn open() -> io::Result<Self> {
            let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
            // No protocol means `NETLINK_ROUTE`.
            let socket = socket_with(AddressFamily::NETLINK, SocketType::RAW, flags, None)?;
            let groups = GROUPS.iter().map(|group| 1 << (group - 1)).sum();
            bind(&socket, &SocketAddrNetlink::new(0, groups))?;
            UnixDatagram::from_std(socket.into()).map(Self)
        }

        /// Waits for a message, and discards all that have arrived.
        pub(super) async fn drain(&self) -> io::Result<()> {
            // A read discards the rest of its message.
            let mut byte = [0];
            let mut result = self.0.recv(&mut byte).await;
            loop {
                match result {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                    // `NOBUFS` only reports lost messages.
                    Err(error) if Errno::from_io_error(&error) != Some(Errno::NOBUFS) => {
                        return Err(error);
                    }
                    Ok(_) | Err(_) => result = self.0.try_recv(&mut byte),
                }
            }
        }
    }

    pub(super) fn log_failure(error: &io::Error) {
        tracing::debug!(%error, "netlink is unavailable, so the machine's address is polled");
    }
}
