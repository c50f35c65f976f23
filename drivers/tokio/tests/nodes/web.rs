//! The page for browsers, from a real node over real sockets: what is served and to whom, and a whole
//! roll by the page's own node over its WebSocket.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use bitcraps_api::{InvitationRequest, OperationRequest};
use bitcraps_host::config::Settings;
use bitcraps_protocol::craps::Rules;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::time::Time;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::runtime::Running;
use bitcraps_web::{Happened, Page, PageOutput, PageRequest, Setup};
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::sleep;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::{self, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::cluster::TIMEOUT;
use crate::wait::in_time;

const CHIPS: u64 = 500;

/// A validator that plays alone and serves the page.
struct Site {
    running: Running,
    client: Client,
    at: SocketAddr,
    _directory: tempfile::TempDir,
}

impl Site {
    async fn start(change: impl FnOnce(&mut Settings)) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (data_dir, _) = crate::support::one_validator(directory.path());
        let mut config = crate::support::config(&data_dir);
        config.web.value = Some(SocketAddr::from(([127, 0, 0, 1], 0)));
        change(&mut config);
        let running = Running::launch(&config, None, false).await.unwrap();
        let client = Client::new(&data_dir);
        let url = client.condition().await.unwrap().web.unwrap();
        let at = running.page_addr().unwrap();
        assert_eq!(Some(url.as_str()), running.page_url());
        Self { running, client, at, _directory: directory }
    }

    /// The head and the body of an answer to `GET path` with these headers.
    async fn get(&self, path: &str, headers: &str) -> (String, Vec<u8>) {
        let host = if headers.contains("Host:") { "" } else { "Host: 127.0.0.1\r\n" };
        self.send(&format!("GET {path} HTTP/1.1\r\n{host}Connection: close\r\n{headers}\r\n")).await
    }

    async fn send(&self, request: &str) -> (String, Vec<u8>) {
        let mut stream = TcpStream::connect(self.at).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        in_time(stream.read_to_end(&mut answer)).await.unwrap().unwrap();
        let end = answer.windows(4).position(|four| four == b"\r\n\r\n").expect("a head");
        let body = answer.split_off(end + 4);
        (String::from_utf8(answer).unwrap().to_lowercase(), body)
    }
}

#[tokio::test]
async fn page_is_served_with_csp_only_to_allowed_hosts() {
    let site = Site::start(|config| {
        config.web_url.value = Some("https://craps.example/".into());
    })
    .await;
    let (head, page) = site.get("/", "").await;
    assert!(head.starts_with("http/1.1 200") && head.contains("content-type: text/html"), "{head}");
    assert!(head.contains("default-src 'none'") && head.contains("connect-src 'self' ws: wss:;"));
    assert!(page.starts_with(b"<!doctype html>"));

    let (head, packed) = site.get("/node.wasm", "Accept-Encoding: gzip, br\r\n").await;
    assert!(head.contains("content-type: application/wasm") && head.contains("encoding: gzip"));
    let tag = head.lines().find_map(|line| line.strip_prefix("etag: ")).unwrap().to_owned();
    let (head, plain) = site.get("/node.wasm", "").await;
    assert!(plain.starts_with(b"\0asm") && packed.len() < plain.len());
    assert!(!head.contains("content-encoding"));
    let (head, nothing) = site.get("/node.wasm", &format!("If-None-Match: {tag}\r\n")).await;
    assert!(head.starts_with("http/1.1 304") && nothing.is_empty(), "{head}");

    let (_, network) = site.get("/network.json", "").await;
    let network: Value = serde_json::from_slice(&network).unwrap();
    assert_eq!(network["network"], site.client.status().await.unwrap().network);
    let name = network["local_name"].as_str().unwrap();
    assert_eq!(name, format!("bitcraps-{}.local", site.running.address().peer.short()));
    let (head, _) = site.get("/", &format!("Host: {name}:7713\r\n")).await;
    assert!(head.starts_with("http/1.1 200"), "{head}");

    for (path, headers, status) in [
        ("/none", "", "404"),
        ("/../Cargo.toml", "", "404"),
        ("/", "Host: evil.example\r\n", "421"),
        ("/", "Host: craps.example\r\n", "200"),
        ("/link", "", "426"),
        ("/%23ticket1a", "", "303"),
    ] {
        let (head, _) = site.get(path, headers).await;
        assert!(head.starts_with(&format!("http/1.1 {status}")), "{path} {headers}: {head}");
    }
    let post =
        "POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";
    assert!(site.send(post).await.0.starts_with("http/1.1 405"));
    site.running.stop().await;
}

/// A WebSocket that a page from `origin` opens.
async fn socket(
    at: SocketAddr,
    origin: &str,
) -> Result<WebSocketStream<TcpStream>, tungstenite::Error> {
    socket_of(at, &at.to_string(), origin).await
}

/// The same to a server that goes by the name `host`.
async fn socket_of(
    at: SocketAddr,
    host: &str,
    origin: &str,
) -> Result<WebSocketStream<TcpStream>, tungstenite::Error> {
    let mut request = format!("ws://{host}/link").into_client_request()?;
    request.headers_mut().insert("Origin", origin.parse().unwrap());
    let stream = TcpStream::connect(at).await?;
    Ok(client_async(request, stream).await?.0)
}

#[tokio::test]
async fn websocket_rejects_foreign_origins_and_invalid_messages() {
    let site = Site::start(|_| {}).await;
    for origin in ["http://evil.example", "null"] {
        let refused = socket(site.at, origin).await.unwrap_err();
        let tungstenite::Error::Http(answer) = refused else { panic!("{refused}") };
        assert_eq!(answer.status(), 403, "{origin}");
    }
    let own = format!("http://{}", site.at);
    for message in [Message::text("hello"), Message::binary(vec![0; 100_000])] {
        let mut socket = socket(site.at, &own).await.unwrap();
        // It may be closed before all of it is sent.
        let _ = socket.send(message).await;
        let ended = async { while let Some(Ok(_)) = socket.next().await {} };
        in_time(ended).await.unwrap();
    }
    site.running.stop().await;
}

#[tokio::test]
async fn a_websocket_limits_pings() {
    let site = Site::start(|_| {}).await;
    let mut socket = socket(site.at, &format!("http://{}", site.at)).await.unwrap();
    let mut pongs = 0;
    while pongs < 1000 && socket.send(Message::Ping(vec![0; 125].into())).await.is_ok() {
        match in_time(socket.next()).await.unwrap() {
            Some(Ok(message)) => pongs += usize::from(message.is_pong()),
            Some(Err(_)) | None => break,
        }
    }
    assert!((1..=128).contains(&pongs), "{pongs}");
    site.running.stop().await;
}

#[tokio::test]
async fn one_address_gets_up_to_64_page_connections() {
    const FRIENDS: usize = 64;
    let site = Site::start(|_| {}).await;
    let own = format!("http://{}", site.at);
    let mut kept = Vec::new();
    let mut sockets = Vec::new();
    for _ in 0..FRIENDS {
        // Browsers keep the connections over which they loaded the page.
        for _ in 0..3 {
            let mut stream = TcpStream::connect(site.at).await.unwrap();
            let request = "GET /network.json HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
            stream.write_all(request.as_bytes()).await.unwrap();
            assert!(in_time(stream.read_u8()).await.unwrap().is_ok());
            kept.push(stream);
        }
        sockets.push(socket(site.at, &own).await.unwrap());
    }
    let refused = socket(site.at, &own).await.unwrap_err();
    let tungstenite::Error::Http(answer) = refused else { panic!("{refused}") };
    assert_eq!(answer.status(), 503);
    site.running.stop().await;
}

/// The page's node, run as its script runs it.
pub(crate) struct Browser {
    began: Instant,
    page: Page,
    socket: WebSocketStream<TcpStream>,
    at: SocketAddr,
    link: LinkId,
    number: u32,
}

impl Browser {
    pub(crate) async fn open(at: SocketAddr, ticket: &str) -> Self {
        Self::with_key(at, ticket, 10).await
    }

    async fn with_key(at: SocketAddr, ticket: &str, key: u32) -> Self {
        let setup = Setup {
            seed: format!("{key:02x}").repeat(32),
            entropy: "0b".repeat(32),
            ticket: Some(ticket.to_owned()),
            endpoint: at.to_string(),
            ..Setup::default()
        };
        let page = Page::start(setup, Time::ZERO).unwrap();
        let socket = socket(at, &format!("http://{at}")).await.unwrap();
        let began = Instant::now();
        let mut browser = Self { began, page, socket, at, link: LinkId(1), number: 0 };
        while !browser.page.wants_link() {
            browser.page.handle(browser.now(), Happened::Tick);
        }
        browser.page.handle(browser.now(), Happened::Up { link: browser.link });
        browser
    }

    fn now(&self) -> Time {
        Time::from_micros(self.began.elapsed().as_micros() as u64)
    }

    /// Waits until the page gets a proof. It gets none before it has reached the current epoch.
    pub(crate) async fn wait_for_proofs(&mut self) {
        let proved = async {
            while self.try_ask(json!({"ask": "tables"})).await.is_err() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        in_time(proved).await.unwrap();
    }

    pub(crate) async fn ask(&mut self, request: Value) -> Value {
        self.try_ask(request).await.unwrap()
    }

    async fn try_ask(&mut self, request: Value) -> Result<Value, String> {
        self.number += 1;
        let (now, request): (_, PageRequest) =
            (self.now(), serde_json::from_value(request).unwrap());
        self.page.request(now, self.number, request).unwrap();
        in_time(self.answer()).await.unwrap()
    }

    async fn answer(&mut self) -> Result<Value, String> {
        loop {
            while let Some(output) = self.page.poll_output() {
                match output {
                    PageOutput::Send { link, frame } if link == self.link => {
                        self.socket.send(Message::Binary(frame)).await.unwrap();
                        self.page.handle(self.now(), Happened::Sent { link });
                    }
                    PageOutput::Close { link, .. } if link == self.link => {
                        self.socket =
                            socket(self.at, &format!("http://{}", self.at)).await.unwrap();
                        self.link = LinkId(link.0 + 1);
                        self.page.handle(self.now(), Happened::Up { link: self.link });
                    }
                    PageOutput::Response { request_id: request, response: answer }
                        if request == self.number =>
                    {
                        return answer.map_err(|failure| failure.message);
                    }
                    _ => {}
                }
            }
            let due = self.page.deadline().map_or(TIMEOUT, |due| {
                Duration::from_micros(due.as_micros().saturating_sub(self.now().as_micros()))
            });
            let happened = tokio::select! {
                message = self.socket.next() => match message.unwrap().unwrap() {
                    Message::Binary(frame) => Happened::Received { link: self.link, frame },
                    other => panic!("no frame: {other:?}"),
                },
                () = sleep(due) => Happened::Tick,
            };
            self.page.handle(self.now(), happened);
        }
    }
}

#[tokio::test]
async fn a_friend_with_a_link_plays_a_roll() {
    let site = Site::start(|_| {}).await;
    let rules = Rules { window_ms: 0, ..Rules::default() };
    let rules = Some(Box::new(rules));
    let open = OperationRequest::OpenTable { name: "kitchen".into(), rules, bank: 5_000 };
    site.client.execute(open, |_| {}).await.unwrap();
    let request = InvitationRequest { chips: CHIPS, table: Some(1), relay: false };
    let ticket = site.client.invite(&request).await.unwrap().ticket;
    let link = format!("{}#{ticket}", site.running.page_url().unwrap());

    let mut browser = Browser::open(site.at, &link).await;
    let claim = browser.ask(json!({"ask": "claim"})).await;
    assert_eq!(claim, json!({"state": "received", "amount": CHIPS}));
    for operation in [
        json!({"type": "sit", "table": 1}),
        json!({"type": "bet", "table": 1, "round": 1, "bet": "pass", "amount": 10}),
    ] {
        let done = browser.ask(json!({"ask": "submit", "operation": operation})).await;
        assert_eq!(done["state"], "final", "{done}");
    }
    let roll = json!({"type": "roll", "table": 1, "round": 1});
    let played = browser.ask(json!({"ask": "submit", "operation": roll})).await;
    let checked = browser.ask(json!({"ask": "receipt", "table": 1, "round": 1})).await;
    assert_eq!(checked["verdict"]["holds"], true);
    assert_eq!(checked["verdict"]["shows"]["dice"], played["roll"]["dice"], "{played}");

    // The node knows the page by the address of its connection, so that it can be banned.
    let status = site.client.status().await.unwrap();
    let page = status.peers.iter().find(|peer| peer.endpoint.starts_with("127.0.0.1:"));
    assert!(page.is_some(), "{:?}", status.peers);
    site.running.stop().await;
}

#[tokio::test]
async fn more_pages_than_links_stay_connected() {
    // With the 16 extra links, all of them together would be too many even for a moment.
    const PAGES: u32 = 20;
    let site = Site::start(|config| config.links.value = 1).await;
    let request = InvitationRequest { chips: 0, table: None, relay: false };
    let ticket = site.client.invite(&request).await.unwrap().ticket;
    let mut browsers = Vec::new();
    for key in 1..=PAGES {
        let mut browser = Browser::with_key(site.at, &ticket, key).await;
        browser.wait_for_proofs().await;
        browsers.push(browser);
    }
    // A socket that the node has closed fails the test.
    for browser in &mut browsers {
        browser.wait_for_proofs().await;
    }
    let are_counted = async {
        while site.client.condition().await.unwrap().light_clients != PAGES {
            sleep(Duration::from_millis(10)).await;
        }
    };
    in_time(are_counted).await.unwrap();
    site.running.stop().await;
}

#[tokio::test]
async fn a_wrong_proxy_header_is_named_until_a_page_connects() {
    let site = Site::start(|config| {
        config.web_url.value = Some("https://craps.example:8443/".into());
    })
    .await;
    let fault = async || {
        let reasons = site.client.condition().await.unwrap().life.unwrap().reasons;
        reasons.into_iter().find(|it| it.part == "proxy").map(|it| it.reason).unwrap_or_default()
    };
    let key = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
    for (headers, named) in [(key, "Upgrade"), ("Host: upstream.example\r\n", "Host")] {
        site.get("/link", headers).await;
        assert!(fault().await.contains(named), "{named}");
    }
    let origin = "https://craps.example:8443";
    socket_of(site.at, "craps.example", origin).await.unwrap();
    assert!(fault().await.contains("X-Forwarded-For"));
    let mut request = "ws://craps.example/link".into_client_request().unwrap();
    request.headers_mut().insert("Origin", origin.parse().unwrap());
    request.headers_mut().insert("X-Forwarded-For", "192.0.2.1".parse().unwrap());
    client_async(request, TcpStream::connect(site.at).await.unwrap()).await.unwrap();
    // Another site is refused, which is no fault of the proxy.
    socket_of(site.at, "craps.example", "https://other.example").await.unwrap_err();
    // Nor is a handmade request, now that the proxy has worked.
    site.get("/link", key).await;
    assert_eq!(fault().await, "");
    site.running.stop().await;
}

#[tokio::test]
async fn a_plain_http_proxy_that_adds_no_header_is_reported() {
    let site = Site::start(|config| {
        config.web_url.value = Some("http://craps.example/".into());
    })
    .await;
    socket(site.at, "http://craps.example").await.unwrap();
    let reasons = site.client.condition().await.unwrap().life.unwrap().reasons;
    let fault = reasons.into_iter().find(|it| it.part == "proxy").unwrap();
    assert!(fault.reason.contains("X-Forwarded-For"), "{}", fault.reason);
    site.running.stop().await;
}

/// nginx with the settings from the manual, but without TLS, on a free port.
fn nginx(directory: &Path, site: SocketAddr) -> std::io::Result<(Child, SocketAddr)> {
    let free = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let manual = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/host/web-page.md");
    let manual = std::fs::read_to_string(manual)?;
    let server = manual.split("```nginx\n").nth(1).and_then(|rest| rest.split("```").next());
    let server =
        server.expect("the manual has an example").replace("127.0.0.1:7713", &site.to_string());
    let server = server.replace("443 ssl", &free.to_string());
    let server: Vec<&str> =
        server.lines().filter(|line| !line.trim().starts_with("ssl_")).collect();
    let here = directory.display();
    let places = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let places = places.map(|place| format!("{place}_temp_path {here}/{place};")).join(" ");
    let settings = format!(
        "daemon off; master_process off; pid {here}/pid; error_log stderr; events {{}}\n\
         http {{ access_log off; {places}\n{}\n}}\n",
        server.join("\n")
    );
    std::fs::write(directory.join("nginx.conf"), settings)?;
    let mut command = Command::new("nginx");
    command.arg("-e").arg("stderr").arg("-p").arg(directory).args(["-c", "nginx.conf"]);
    Ok((command.kill_on_drop(true).spawn()?, free))
}

#[tokio::test]
async fn a_page_behind_the_proxy_of_the_manual_is_linked() {
    let site = Site::start(|config| {
        config.web_url.value = Some("https://craps.example/".into());
    })
    .await;
    let directory = tempfile::tempdir().unwrap();
    let (_nginx, at) = match nginx(directory.path(), site.at) {
        Ok(running) => running,
        Err(error) => return crate::skip::left_out(&format!("`nginx`: {error}")),
    };
    let linked = async {
        loop {
            match socket_of(at, "craps.example", "https://craps.example").await {
                Ok(socket) => return socket,
                Err(tungstenite::Error::Io(_)) => sleep(Duration::from_millis(50)).await,
                Err(error) => panic!("{error}"),
            }
        }
    };
    let mut socket = in_time(linked).await.unwrap();
    // A message that is not a frame ends the link, which shows that it arrived.
    socket.send(Message::text("hello")).await.unwrap();
    let ended = async { while let Some(Ok(_)) = socket.next().await {} };
    in_time(ended).await.unwrap();
    site.running.stop().await;
}
