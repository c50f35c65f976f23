//! Name resolution by the operating system. iroh's own DNS client knows neither mDNS, nor a VPN's
//! per-domain servers, nor other sources that the browser on the same machine uses.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs as _};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use iroh::dns::{BoxIter, DnsError, Resolver, TxtRecordData};
use tokio::sync::watch;

/// The time for which addresses are reused, unless a connection fails.
const CACHE_TIME: Duration = Duration::from_secs(60);

type Lookup = watch::Receiver<Option<Answer>>;

/// Resolves names with `getaddrinfo`. That blocks a thread and cannot be cancelled, so callers
/// share one lookup per name, and an answer that is too late for one attempt serves the next.
#[derive(Debug)]
pub(crate) struct SystemResolver {
    resolve: fn(&str) -> io::Result<Vec<IpAddr>>,
    /// Has an entry for each configured gateway or proxy, at most.
    lookups: Mutex<BTreeMap<String, Lookup>>,
}

#[derive(Debug)]
struct Answer {
    addresses: Result<Vec<IpAddr>, String>,
    at: Instant,
}

impl SystemResolver {
    pub(crate) fn new() -> Self {
        Self::with(|host| Ok((host, 0).to_socket_addrs()?.map(|address| address.ip()).collect()))
    }

    fn with(resolve: fn(&str) -> io::Result<Vec<IpAddr>>) -> Self {
        Self { resolve, lookups: Mutex::default() }
    }

    /// Returns the addresses of `host` that `select` accepts.
    fn lookup<T: Send + 'static>(
        &self,
        host: String,
        select: fn(IpAddr) -> Option<T>,
    ) -> BoxFuture<'static, Result<BoxIter<T>, DnsError>> {
        let mut lookup = self.join_or_start(host);
        async move {
            let answer = lookup.wait_for(Option::is_some).await.ok();
            let addresses = answer.and_then(|answer| Some(answer.as_ref()?.addresses.clone()));
            let addresses = addresses.unwrap_or_else(|| Err("the lookup was cancelled".into()));
            let addresses = addresses.map_err(failure)?;
            Ok(Box::new(addresses.into_iter().filter_map(select)) as BoxIter<T>)
        }
        .boxed()
    }

    fn join_or_start(&self, host: String) -> Lookup {
        let is_fresh =
            |answer: &Answer| answer.addresses.is_ok() && answer.at.elapsed() < CACHE_TIME;
        let mut lookups = self.lookups();
        lookups.retain(|_, lookup| lookup.borrow().as_ref().is_none_or(is_fresh));
        let resolve = self.resolve;
        let lookup = lookups.entry(host.clone()).or_insert_with(|| {
            let (answer, lookup) = watch::channel(None);
            tokio::task::spawn_blocking(move || {
                let addresses = resolve(&host).map_err(|error| error.to_string());
                answer.send_replace(Some(Answer { addresses, at: Instant::now() }));
            });
            lookup
        });
        lookup.clone()
    }

    fn lookups(&self) -> MutexGuard<'_, BTreeMap<String, Lookup>> {
        self.lookups.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Resolver for SystemResolver {
    fn lookup_ipv4(&self, host: String) -> BoxFuture<'static, Result<BoxIter<Ipv4Addr>, DnsError>> {
        self.lookup(host, |address| match address {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        })
    }

    fn lookup_ipv6(&self, host: String) -> BoxFuture<'static, Result<BoxIter<Ipv6Addr>, DnsError>> {
        self.lookup(host, |address| match address {
            IpAddr::V4(_) => None,
            IpAddr::V6(address) => Some(address),
        })
    }

    /// Only iroh's address lookup asks for these, and it is off.
    fn lookup_txt(
        &self,
        _: String,
    ) -> BoxFuture<'static, Result<BoxIter<TxtRecordData>, DnsError>> {
        std::future::ready(Err(failure("TXT records are not supported".into()))).boxed()
    }

    fn clear_cache(&self) {
        self.lookups().retain(|_, lookup| lookup.borrow().is_none());
    }

    /// Also abandons pending lookups, because the network has changed.
    fn reset(&self) -> Box<dyn Resolver> {
        Box::new(Self::with(self.resolve))
    }
}

fn failure(reason: String) -> DnsError {
    n0_error::AnyError::from(reason).into()
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicU8, Ordering};

    use super::*;

    async fn addresses(resolver: &SystemResolver, host: &str) -> Option<Vec<Ipv4Addr>> {
        resolver.lookup_ipv4(host.into()).await.ok().map(Iterator::collect)
    }

    #[tokio::test]
    async fn the_system_resolves_names() {
        // Only `getaddrinfo` accepts this form, and it needs no name server.
        let found = addresses(&SystemResolver::new(), "127.1").await;
        assert_eq!(found, Some(vec![Ipv4Addr::LOCALHOST]));
    }

    #[tokio::test]
    async fn a_slow_lookup_serves_later_attempts_and_a_failure_is_not_cached() {
        static CALLS: AtomicU8 = AtomicU8::new(0);
        static RELEASE: Barrier = Barrier::new(2);
        let resolver = SystemResolver::with(|_| {
            let call = CALLS.fetch_add(1, Ordering::Relaxed);
            match call {
                0 => _ = RELEASE.wait(),
                1 => return Err(io::Error::other("no such name")),
                _ => {}
            }
            Ok(vec![[192, 0, 2, call].into()])
        });
        drop(resolver.lookup_ipv6("a.test".into()));
        resolver.clear_cache();
        RELEASE.wait();
        for _ in 0..2 {
            assert_eq!(addresses(&resolver, "a.test").await, Some(vec![[192, 0, 2, 0].into()]));
        }
        resolver.clear_cache();
        assert_eq!(addresses(&resolver, "a.test").await, None);
        assert_eq!(addresses(&resolver, "a.test").await, Some(vec![[192, 0, 2, 2].into()]));
    }
}
