//! Serves the installed book on the loopback interface, for browsers that cannot read its files.
//!
//! A snap can read only the home directory without its hidden folders, which is where uv and pipx
//! install. A Flatpak gets the one file that it is asked to open, without styles or linked pages.
//!
//! The server is a second process, so that the terminal is free for the manual's commands. It
//! writes no file. It prints its address, and then a line when a browser first requests a page.

use std::convert::Infallible;
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once};
use std::time::Duration;
use std::{env, fs, future};

use anyhow::Context as _;
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HeaderValue, USER_AGENT};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, ChildStdout, Command};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::cli::sys;

/// The server ends after this time without serving a file.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// The server ends sooner if it is never used, as after a Ctrl-C that its parent does not survive.
const FIRST_USE_TIMEOUT: Duration = Duration::from_secs(60);
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Further connections wait in the listener's queue.
const MAX_CONNECTIONS: usize = 32;

/// Tells the second process its role.
const ROLE_VARIABLE: &str = "_BITCRAPS_SERVE_MANUAL";
/// `xdg-open` falls back to these, which have no terminal to show the page in.
const TEXT_BROWSERS: [&str; 4] = ["ELinks", "Links", "Lynx", "w3m"];

/// The server's process, which is killed on drop unless it is detached.
pub(super) struct Server {
    pub(super) address: SocketAddr,
    process: Child,
    reports: Lines<BufReader<ChildStdout>>,
}

impl Server {
    pub(super) async fn start() -> anyhow::Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        command.arg("manual").env(ROLE_VARIABLE, "1").kill_on_drop(true);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        sys::run_in_background(&mut command);
        let mut process = command.spawn()?;
        let mut reports = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        let address = reports.next_line().await?.context("it cannot listen")?.parse()?;
        Ok(Self { address, process, reports })
    }

    /// Waits until a browser has requested a page.
    pub(super) async fn page_requested(&mut self) -> anyhow::Result<()> {
        self.reports.next_line().await?.map(drop).context("the book's server has ended")
    }

    /// Lets the server outlive this process, and returns its id.
    pub(super) fn detach(self) -> u32 {
        let id = self.process.id().expect("nothing has waited for it");
        std::mem::forget(self.process);
        id
    }
}

/// Returns whether [`Server::start`] has started this process.
pub(super) fn is_requested() -> bool {
    env::var_os(ROLE_VARIABLE).is_some()
}

/// Serves `book` until it is idle or uninstalled.
pub(super) fn run(book: &Path) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        writeln!(io::stdout(), "{}", listener.local_addr()?)?;
        accept_until_idle(&listener, book.into()).await;
        Ok(())
    })
}

async fn accept_until_idle(listener: &TcpListener, book: Arc<Path>) {
    let mut connections = JoinSet::new();
    let mut deadline = Instant::now() + FIRST_USE_TIMEOUT;
    while Instant::now() < deadline && book.is_dir() {
        tokio::select! {
            Ok((stream, _)) = listener.accept(), if connections.len() < MAX_CONNECTIONS => {
                connections.spawn(serve_connection(stream, book.clone()));
            }
            Some(has_served) = connections.join_next() => {
                if matches!(has_served, Ok(true)) {
                    deadline = Instant::now() + IDLE_TIMEOUT;
                }
            }
            () = sleep(POLL_INTERVAL) => {}
        }
    }
}

/// Answers one request, and returns whether it was for a file of the book.
async fn serve_connection(stream: TcpStream, book: Arc<Path>) -> bool {
    let has_served = AtomicBool::new(false);
    let service = service_fn(|request| {
        let response = respond(&book, request.uri().path());
        has_served.store(response.status().is_success(), Ordering::Relaxed);
        if response.status().is_success() && is_from_graphical_browser(&request) {
            static REPORT: Once = Once::new();
            // The first process may have stopped waiting.
            REPORT.call_once(|| drop(writeln!(io::stdout(), "requested")));
        }
        future::ready(Ok::<_, Infallible>(response))
    });
    let connection =
        http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service);
    // A failure concerns only that browser, which shows it.
    let _ = timeout(CONNECTION_TIMEOUT, connection).await;
    has_served.load(Ordering::Relaxed)
}

fn is_from_graphical_browser<B>(request: &Request<B>) -> bool {
    let agent = request.headers().get(USER_AGENT).map_or(&[][..], HeaderValue::as_bytes);
    !TEXT_BROWSERS.iter().any(|name| agent.starts_with(name.as_bytes()))
}

fn respond(book: &Path, url: &str) -> Response<Full<Bytes>> {
    if let Some(file) = file_for(book, url)
        && let Ok(content) = fs::read(&file)
    {
        let mut response = Response::new(content.into());
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type(&file)));
        return response;
    }
    let mut response = Response::new("The manual has no such page.\n".into());
    *response.status_mut() = StatusCode::NOT_FOUND;
    response
}

/// Returns the file for a URL's path, unless the path could lead out of the book.
fn file_for(book: &Path, url: &str) -> Option<PathBuf> {
    let url = if url == "/" { "/index.html" } else { url };
    let mut file = book.to_owned();
    for name in percent_decode_str(url.strip_prefix('/')?).decode_utf8().ok()?.split('/') {
        if name.is_empty() || name.starts_with('.') || name.contains(['\\', ':']) {
            return None;
        }
        file.push(name);
    }
    Some(file)
}

fn media_type(file: &Path) -> &'static str {
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        _ => "text/plain; charset=utf-8",
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[test]
    fn urls_stay_inside_the_book() {
        let file = |url| file_for(Path::new("book"), url);
        assert_eq!(file("/"), Some("book/index.html".into()));
        assert_eq!(file("/a/b%20c.html"), Some("book/a/b c.html".into()));
        for url in ["/../a", "/a/%2e%2e/%2E%2E/b", "/a%2f..%2f..", "//a", "/C:a", "/a%5cb", "*"] {
            assert_eq!(file(url), None, "{url}");
        }
    }

    #[test]
    fn request_of_a_text_browser_does_not_count_as_shown() {
        for (agent, counts) in [("Mozilla/5.0 (X11)", true), ("Lynx/2.9.0", false)] {
            let request = Request::builder().header(USER_AGENT, agent).body(()).unwrap();
            assert_eq!(is_from_graphical_browser(&request), counts, "{agent}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn server_ends_when_unused_or_uninstalled() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let book = tempfile::tempdir().unwrap();
        for (path, lifetime) in [
            (book.path().to_owned(), FIRST_USE_TIMEOUT),
            (book.path().join("gone"), Duration::ZERO),
        ] {
            let start = Instant::now();
            accept_until_idle(&listener, path.into()).await;
            assert!((lifetime..=lifetime + POLL_INTERVAL).contains(&start.elapsed()));
        }
    }

    #[tokio::test]
    async fn server_ends_an_hour_after_its_last_file() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let book = tempfile::tempdir().unwrap();
        fs::write(book.path().join("index.html"), "").unwrap();
        let browse = async {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
            stream.read_to_end(&mut Vec::new()).await.unwrap();
            tokio::time::pause();
            Instant::now()
        };
        let ((), used_at) = tokio::join!(accept_until_idle(&listener, book.path().into()), browse);
        let early = IDLE_TIMEOUT - FIRST_USE_TIMEOUT;
        assert!((early..=IDLE_TIMEOUT + 2 * POLL_INTERVAL).contains(&used_at.elapsed()));
    }
}
