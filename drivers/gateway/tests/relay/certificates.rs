//! The gateway gets a certificate whatever its cache holds, and however orders fail.

use std::fs;
use std::io::{self, Write};
use std::net::{Ipv4Addr, UdpSocket};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Mutex, Once};
use std::time::{Duration, SystemTime};

use bitcraps_gateway::{Acme, Config, Gateway};
use futures_util::FutureExt as _;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{self, sleep, timeout};
use tokio_rustls_acme::caches::DirCache;
use tokio_rustls_acme::{AccountCache as _, CertCache as _};

use crate::pebble::{ACME_PORT, GATEWAY_PORT, Pebble, connect_tls};
use crate::{TIMEOUT, until};

const DAY: Duration = Duration::from_secs(24 * 3600);

/// The log of all tests. Each has a domain of its own, by which it finds its lines.
static LOG: Mutex<Vec<u8>> = Mutex::new(Vec::new());

struct LogWriter;

impl Write for LogWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.lock().unwrap().extend(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A gateway's machine. It has a loopback address of its own, because address discovery has a
/// fixed port.
struct Machine {
    ip: Ipv4Addr,
    acme: Acme,
    directory: TempDir,
}

impl Machine {
    fn new() -> Option<Self> {
        static COUNT: AtomicU8 = AtomicU8::new(2);
        static SUBSCRIBER: Once = Once::new();
        SUBSCRIBER.call_once(|| tracing_subscriber::fmt().with_writer(|| LogWriter).init());
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let [.., high, low] = std::process::id().to_be_bytes();
        let ip = Ipv4Addr::new(127, high, low, number);
        if UdpSocket::bind((ip, 0)).is_err() {
            crate::skip::left_out("all of 127.0.0.0/8 as loopback addresses");
            return None;
        }
        let directory = tempfile::tempdir().unwrap();
        let acme = Acme {
            domain: format!("gateway-{number}.test"),
            directory: format!("https://{ip}:{ACME_PORT}/dir"),
            roots: None,
            email: Some("operator@example.org".into()),
            cache: directory.path().join("acme"),
        };
        Some(Self { ip, acme, directory })
    }

    async fn with_pebble() -> Option<(Self, Pebble)> {
        let mut machine = Self::new()?;
        let pebble = Pebble::start(machine.ip, machine.directory.path()).await?;
        machine.acme.roots = Some(pebble.https_root.clone().into());
        Some((machine, pebble))
    }

    /// Directs orders to the returned listener.
    async fn intercept_orders(&mut self, scheme: &str) -> TcpListener {
        let listener = TcpListener::bind((self.ip, 0)).await.unwrap();
        self.acme.directory = format!("{scheme}://{}/dir", listener.local_addr().unwrap());
        listener
    }

    async fn start_at(&self, port: u16) -> Gateway {
        let config = || {
            let mut config = Config::new((self.ip, port).into());
            config.acme = Some(self.acme.clone());
            config
        };
        // The previous gateway releases its ports in the background.
        let started = async {
            loop {
                match Gateway::start(config()).await {
                    Ok(gateway) => return gateway,
                    Err(_) => sleep(Duration::from_millis(20)).await,
                }
            }
        };
        timeout(TIMEOUT, started).await.unwrap()
    }

    async fn start(&self) -> Gateway {
        self.start_at(GATEWAY_PORT).await
    }

    /// Waits until `gateway` is ready, and checks that a client that trusts `root` can connect.
    async fn assert_serves(&self, gateway: &mut Gateway, root: &str) {
        timeout(TIMEOUT, gateway.ready()).await.expect("the gateway gets ready");
        connect_tls(gateway.local_addr(), &self.acme.domain, root).await.unwrap();
    }

    /// Caches a self-signed certificate for 90 days as earlier versions did, and returns it.
    async fn cache_certificate(&self, age_days: u32) -> String {
        let domains = [self.acme.domain.clone()];
        let mut params = rcgen::CertificateParams::new(domains.clone()).unwrap();
        let now = rcgen::date_time_ymd(1970, 1, 1) + SystemTime::UNIX_EPOCH.elapsed().unwrap();
        params.not_before = now - DAY * age_days;
        params.not_after = params.not_before + DAY * 90;
        let key = rcgen::KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap().pem();
        let pem = format!("{}\n{certificate}", key.serialize_pem());
        let cache = DirCache::new(&self.acme.cache);
        cache.store_cert(&domains, &self.acme.directory, pem.as_bytes()).await.unwrap();
        certificate
    }

    /// Reads the account key as earlier versions did.
    async fn account_key(&self) -> Vec<u8> {
        let contact = ["mailto:operator@example.org".into()];
        let cache = DirCache::new(&self.acme.cache);
        cache.load_account(&contact, &self.acme.directory).await.unwrap().unwrap()
    }

    fn cached_files(&self) -> Vec<PathBuf> {
        fs::read_dir(&self.acme.cache).unwrap().map(|entry| entry.unwrap().path()).collect()
    }

    async fn logs(&self, text: &str) {
        until(async || {
            let log = String::from_utf8_lossy(&LOG.lock().unwrap()).into_owned();
            log.lines().any(|line| line.contains(&self.acme.domain) && line.contains(text))
        })
        .await;
    }
}

/// Fires the timers of the next `duration` at once.
async fn skip(duration: Duration) {
    time::pause();
    time::advance(duration).await;
    time::resume();
}

#[tokio::test]
async fn an_expired_certificate_is_replaced_before_the_gateway_is_ready() {
    let Some((machine, pebble)) = Machine::with_pebble().await else { return };
    machine.cache_certificate(91).await;
    machine.assert_serves(&mut machine.start().await, &pebble.issuer_root).await;
    machine.logs("has expired").await;
}

#[tokio::test]
async fn a_damaged_cache_is_replaced_and_then_works_without_the_authority() {
    let Some((machine, pebble)) = Machine::with_pebble().await else { return };
    let root = pebble.issuer_root.clone();
    machine.assert_serves(&mut machine.start().await, &root).await;
    until(async || machine.cached_files().len() == 2).await;
    for path in machine.cached_files() {
        let bytes = fs::read(&path).unwrap();
        fs::write(path, &bytes[..bytes.len() / 4]).unwrap();
    }
    machine.assert_serves(&mut machine.start().await, &root).await;
    let account_key = machine.account_key().await;
    drop(pebble);
    machine.assert_serves(&mut machine.start().await, &root).await;
    assert_eq!(machine.account_key().await, account_key);
}

#[tokio::test]
async fn a_renewal_that_hangs_is_retried_while_the_old_certificate_is_served() {
    let Some((mut machine, pebble)) = Machine::with_pebble().await else { return };
    let orders = machine.intercept_orders("https").await;
    let old = machine.cache_certificate(61).await;
    let mut gateway = machine.start().await;
    let authority = (machine.ip, ACME_PORT);
    let forward = async |orders: &TcpListener| {
        let (mut client, _) = orders.accept().await.unwrap();
        let mut server = TcpStream::connect(authority).await.unwrap();
        tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
    };
    // Each request has a connection. The first five create the account and the order.
    for _ in 0..5 {
        timeout(TIMEOUT, forward(&orders)).await.unwrap();
    }
    let (_hanging, _) = timeout(TIMEOUT, orders.accept()).await.unwrap().unwrap();
    machine.assert_serves(&mut gateway, &old).await;

    // The ACME library's limit for one request.
    skip(Duration::from_secs(30)).await;
    machine.logs("is not reachable").await;
    machine.assert_serves(&mut gateway, &old).await;
    skip(Duration::from_secs(10)).await;
    let is_renewed = async || {
        connect_tls(gateway.local_addr(), &machine.acme.domain, &pebble.issuer_root).await.is_ok()
    };
    tokio::select! {
        () = until(is_renewed) => {}
        () = async { loop { forward(&orders).await } } => {}
    }
}

#[tokio::test]
async fn a_failed_validation_names_dns_and_the_port() {
    let Some((machine, _pebble)) = Machine::with_pebble().await else { return };
    let _gateway = machine.start_at(GATEWAY_PORT + 1).await;
    machine.logs("check that the name resolves to this machine").await;
}

#[tokio::test]
async fn other_failures_have_their_own_advice() {
    for (status, body, advice) in [
        (429, r#"{"type":"urn:ietf:params:acme:error:rateLimited"}"#, "rate limit is reached"),
        (400, r#"{"type":"urn:ietf:params:acme:error:invalidContact"}"#, "correct --email"),
        (503, "maintenance", "check its status"),
        // This is not valid HTTP.
        (0, "", "is not reachable"),
    ] {
        let Some(mut machine) = Machine::new() else { return };
        let orders = machine.intercept_orders("http").await;
        let mut gateway = machine.start().await;
        let (mut stream, _) = timeout(TIMEOUT, orders.accept()).await.unwrap().unwrap();
        stream.read_u8().await.unwrap();
        let response =
            format!("HTTP/1.1 {status} \r\ncontent-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(response.as_bytes()).await.unwrap();
        machine.logs(advice).await;
        assert_eq!(gateway.ready().now_or_never(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_certificate_is_renewed_after_two_thirds_and_retries_stay_frequent() {
    // With a paused clock, any attempt may last until its timeout: 15 to 20 minutes with the delay.
    for (age_days, expected) in [(58, 0..=0), (61, 60..=100)] {
        let Some(mut machine) = Machine::new() else { return };
        let orders = machine.intercept_orders("http").await;
        machine.cache_certificate(age_days).await;
        let _gateway = machine.start().await;
        let mut attempts = 0;
        let refuse = async {
            while orders.accept().await.is_ok() {
                attempts += 1;
            }
        };
        timeout(DAY, refuse).await.unwrap_err();
        assert!(expected.contains(&attempts), "{attempts} orders in a day at {age_days} days");
    }
}
