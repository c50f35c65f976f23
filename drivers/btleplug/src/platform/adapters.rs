//! Lists the system's adapters no more often than it tolerates.
//!
//! On macOS, each of btleplug's lists creates a `CBCentralManager` and a thread that never ends. Its
//! adapter also stops working with the runtime that asked for it. So a process asks once, on a
//! runtime that it keeps. Elsewhere a list leaks nothing, and reveals new and removed adapters.

use std::pin::Pin;
use std::time::Duration;
use std::{io, thread};

use tokio::runtime::Builder;
use tokio::sync::{OnceCell, mpsc, oneshot};

use super::Platform;

/// Time between two checks of the adapters.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(3);

type List<A> = Result<Vec<A>, String>;

/// The adapters of a process, across all runs of its radios.
pub(crate) struct AdapterCache<A> {
    platform: Platform,
    requests: OnceCell<mpsc::Sender<Request<A>>>,
}

struct Request<A> {
    query: Pin<Box<dyn Future<Output = List<A>> + Send>>,
    response: oneshot::Sender<List<A>>,
}

impl<A: Clone + Send + Sync + 'static> AdapterCache<A> {
    pub(crate) const fn new(platform: Platform) -> Self {
        Self { platform, requests: OnceCell::const_new() }
    }

    /// Returns the adapters, and runs `query` only if that is necessary. On macOS a query outlives
    /// a caller that times out, since it may be waiting for the user's permission.
    pub(crate) async fn list(
        &self,
        query: impl Future<Output = List<A>> + Send + 'static,
    ) -> List<A> {
        match self.platform {
            Platform::Linux | Platform::Windows => return query.await,
            Platform::MacOs => {}
        }
        let requests = self.requests.get_or_try_init(|| async { Self::spawn() }).await;
        let requests = requests.map_err(|error| format!("cannot start a thread: {error}"))?;
        let (response, list) = oneshot::channel();
        // A failure drops `response`, which is reported below.
        drop(requests.send(Request { query: Box::pin(query), response }).await);
        list.await.map_err(|_| "the adapter's thread has crashed; restart this program")?
    }

    fn spawn() -> io::Result<mpsc::Sender<Request<A>>> {
        let (sender, mut requests) = mpsc::channel::<Request<A>>(1);
        let serve = async move {
            let cached = OnceCell::new();
            while let Some(Request { query, response }) = requests.recv().await {
                drop(response.send(cached.get_or_try_init(|| query).await.cloned()));
            }
        };
        let run =
            || Builder::new_current_thread().enable_time().build().map(|it| it.block_on(serve));
        thread::Builder::new().name("bitcraps-adapter".to_owned()).spawn(run)?;
        Ok(sender)
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    /// Counts the calls in an hour of checks, by a radio that gets a new runtime every minute.
    fn calls_in_an_hour(platform: Platform) -> usize {
        let cache = AdapterCache::new(platform);
        let calls = Arc::new(AtomicUsize::new(0));
        for _minute in 0..60 {
            let runtime = Builder::new_current_thread().build().unwrap();
            for _check in 0..60 / CHECK_INTERVAL.as_secs() {
                let calls = calls.clone();
                let adapters = runtime.block_on(cache.list(async move {
                    calls.fetch_add(1, Ordering::Relaxed);
                    // Like btleplug's adapter, this one needs a task on the current runtime.
                    Ok(vec![tokio::spawn(pending::<()>()).abort_handle()])
                }));
                assert!(!adapters.unwrap()[0].is_finished(), "the adapter died with a runtime");
            }
        }
        calls.load(Ordering::Relaxed)
    }

    #[test]
    fn macos_is_asked_for_adapters_once_in_an_hour() {
        let calls = [Platform::MacOs, Platform::Linux, Platform::Windows].map(calls_in_an_hour);
        assert_eq!(calls, [1, 1200, 1200]);
    }

    #[tokio::test]
    async fn macos_is_asked_again_after_a_refusal_but_not_after_a_timeout() {
        let cache = AdapterCache::new(Platform::MacOs);
        assert_eq!(cache.list(ready(Err("denied".into()))).await, Err("denied".into()));
        let (prompt, prompted) = oneshot::channel();
        let (allow, allowed) = oneshot::channel();
        let query = async {
            prompt.send(()).unwrap();
            allowed.await.unwrap()
        };
        tokio::select! {
            list = cache.list(query) => panic!("{list:?}"),
            _ = prompted => {}
        }
        allow.send(Ok(vec!["first"])).unwrap();
        assert_eq!(cache.list(ready(Ok(vec!["second"]))).await, Ok(vec!["first"]));
    }
}
