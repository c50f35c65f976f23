//! The short code of `host`: its exchange for the ticket, and the screen that shows it.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use serde_json::{Value, json};
use tokio::net::TcpSocket;
use tokio::process::Command;

use crate::cli::{BITCRAPS, run, text};
use crate::cluster::{free_place, until};
use crate::http::{JSON, exchange};
use crate::support::{has, has_loopback_aliases};
use crate::{night, terminal};

/// A running `host`, and its first announcement.
struct Host {
    terminal: night::Terminal,
    web: String,
    announced: Value,
}

impl Host {
    async fn start(directory: &Path, flags: &[&str]) -> Self {
        let web = free_place();
        let arguments = ["host", "--json", "--listen", "127.0.0.1:0", "--web", &web];
        let terminal = night::Terminal::start(directory, "host", &[&arguments, flags].concat());
        let announced = serde_json::from_str(&terminal.prints("\"hosting\"").await).unwrap();
        Self { terminal, web, announced }
    }

    fn announced(&self, key: &str) -> &str {
        self.announced["short_code"][key].as_str().unwrap()
    }
}

/// Posts to `/code` from 127.0.0.`device`. Returns the response, or the code of its error.
async fn post(web: &str, device: u8, headers: &str, body: Value) -> Result<Value, String> {
    let (socket, body) = (TcpSocket::new_v4().unwrap(), body.to_string());
    socket.bind(SocketAddr::from((Ipv4Addr::new(127, 0, 0, device), 0))).unwrap();
    let stream = socket.connect(web.parse().unwrap()).await.unwrap();
    let length = body.len();
    let request = format!(
        "POST /code HTTP/1.1\r\nConnection: close\r\nContent-Length: {length}\r\n{JSON}{headers}\r\n\
         {body}"
    );
    match exchange(stream, request.as_bytes()).await {
        (200, response) => Ok(response),
        (status, response) => {
            Err(response["error"]["code"].as_str().map_or(status.to_string(), Into::into))
        }
    }
}

fn page_at(host: &str) -> String {
    format!("Host: {host}\r\nOrigin: http://{host}\r\n")
}

async fn redeem(web: &str, device: u8, code: &str) -> Result<Value, String> {
    let response = post(web, device, &page_at(web), json!({"type": "redeem", "code": code})).await;
    response.map(|response| response["ticket"].clone())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn code_yields_the_ticket_only_while_the_invitation_is_valid() {
    let directory = tempfile::tempdir().unwrap();
    let host = Host::start(directory.path(), &[]).await;
    let (web, ticket, terminal) = (&host.web, &host.announced["ticket"], &host.terminal);
    let codes = [host.announced("code"), host.announced("qr_link")];
    let redeem_both = async || [redeem(web, 1, codes[0]).await, redeem(web, 1, codes[1]).await];
    let both =
        |result: Result<&Value, &str>| [(); 2].map(|()| result.cloned().map_err(String::from));
    let show = async |ticket: &Value| {
        post(web, 1, &page_at(web), json!({"type": "show", "ticket": ticket})).await
    };
    assert_eq!(redeem_both().await, both(Ok(ticket)));
    assert_eq!(show(ticket).await.as_ref(), Ok(&host.announced["short_code"]));
    assert!(terminal.runs(&["game", "show"]).await.contains(codes[0]));

    for (headers, refusal) in [
        (format!("Host: {web}\r\nOrigin: http://other.example\r\n"), "forbidden"),
        (page_at("rebound.example"), "421"),
        (page_at("203.0.113.1:7713"), "not_found"),
        (page_at(web) + "X-Forwarded-For: 203.0.113.1\r\n", "not_found"),
    ] {
        let request = json!({"type": "redeem", "code": codes[0]});
        assert_eq!(post(web, 1, &headers, request).await, Err(refusal.into()), "{headers}");
    }

    // The chain rejects an invitation that expires before its block.
    for lifetime in ["1s", "4s", "16s"] {
        if run(&terminal.home, &["invite", "--group", "--expires", lifetime]).await.status.success()
        {
            break;
        }
    }
    until("the code expires", async || show(ticket).await.err()).await;
    assert_eq!(redeem_both().await, both(Err("refused")));
    let renewed = run(&terminal.home, &["invite", "--group", "--link", "--expires", "1h"]).await;
    assert!(text(&renewed.stderr).contains(codes[0]), "{renewed:?}");
    assert_eq!(redeem_both().await, both(Ok(ticket)));

    terminal.runs(&["invite", "--group", "--new-link"]).await;
    assert_eq!(redeem_both().await, both(Err("forbidden")));
    assert_eq!(show(ticket).await, Err("not_found".into()));
    let new = terminal.client.current_invitation().await.unwrap();
    let code = new.short_code.unwrap().code;
    assert_eq!(redeem(web, 1, &code).await, Ok(new.ticket.clone().into()));

    // Neither an old code nor an old link leads to a new network key.
    terminal.runs(&["network", "rotate", "--yes"]).await;
    let rotated = until("the ticket has the new key", async || {
        let current = terminal.client.current_invitation().await.unwrap();
        (current.ticket != new.ticket).then_some(current)
    })
    .await;
    assert_eq!(redeem(web, 1, &code).await, Err("forbidden".into()));
    assert_eq!(show(&new.ticket.into()).await, Err("not_found".into()));
    let code = rotated.short_code.unwrap().code;
    assert_eq!(redeem(web, 1, &code).await, Ok(rotated.ticket.into()));

    terminal.runs(&["game", "revoke"]).await;
    assert_eq!(redeem(web, 1, &code).await, Err("not_found".into()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guessing_blocks_neither_the_qr_code_nor_other_devices() {
    if !has_loopback_aliases() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let host = Host::start(directory.path(), &[]).await;
    let (web, ticket) = (&host.web, Ok(host.announced["ticket"].clone()));
    let mut guesses = 0;
    while redeem(web, 2, "AAAA-AAAA").await == Err("forbidden".into()) {
        guesses += 1;
        assert!(guesses < 30, "guessing is not limited");
    }
    assert!(guesses >= 10, "typos are not tolerated");
    assert_eq!(redeem(web, 2, host.announced("qr_link")).await, ticket);
    assert_eq!(redeem(web, 3, host.announced("code")).await, ticket);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_behind_a_proxy_has_no_code() {
    let directory = tempfile::tempdir().unwrap();
    let host = Host::start(directory.path(), &["--web-url", "http://pi.local/"]).await;
    assert_eq!(host.announced["short_code"], Value::Null);
    let probe = post(&host.web, 1, &page_at(&host.web), json!({"type": "probe"})).await;
    assert_eq!(probe, Err("not_found".into()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn start_at_another_address_says_once_that_the_last_link_is_dead() {
    let directory = tempfile::tempdir().unwrap();
    let web = free_place();
    let port = web.rsplit_once(':').unwrap().1;
    let dead = format!("note: the address has changed; links with 10.0.0.2:{port} no longer work.");
    for (host, note) in
        [("10.0.0.2", None), ("127.0.0.1", None), ("10.0.0.3", Some(&*dead)), ("10.0.0.3", None)]
    {
        let url = format!("http://{host}:{port}/");
        let flags = ["host", "--listen", "off", "--web", &web, "--web-url", &url];
        let mut terminal = night::Terminal::start(directory.path(), "host", &flags);
        terminal.prints("Type help").await;
        let output = terminal.take_output();
        assert_eq!(output.lines().find(|line| line.contains("no longer work")), note, "{host}");
        terminal.types("quit").await;
        terminal.process.wait().await.unwrap();
    }
}

#[tokio::test]
async fn last_screenful_has_the_invitation_and_a_qr_code_that_scans_in_both_schemes() {
    let test = "the test of the QR code on the screen";
    if !has("tmux", test) || !has("zbarimg", test) {
        return;
    }
    let (directory, web) = (tempfile::tempdir().unwrap(), free_place());
    let (home, terminal) =
        (directory.path().join("host"), terminal::Terminal::open(directory.path()).await);
    let flags = format!("--approve --lan off --log error --listen 127.0.0.1:0 --web {web}");
    let command = format!("exec {BITCRAPS} --data-dir {} host friday {flags}", home.display());
    terminal.press(&[&command, "Enter"]).await;
    terminal.wait_for("8 places left, 1,000 chips each").await;
    // Three lines of news must not push any of it off the screen.
    terminal.press(&["Enter", "Enter", "Enter", "typing"]).await;
    let screen = terminal.wait_for("typing").await;
    let current =
        bitcraps_tokio::api_client::Client::new(&home).current_invitation().await.unwrap();
    let short = current.short_code.unwrap();
    for expected in [&web, &short.code, "with approval", "Type help", "last-hand", "this TV"] {
        assert!(screen.contains(expected), "no {expected} in:\n{screen}");
    }
    let history = terminal.tmux(&["capture-pane", "-p", "-J", "-S", "-"]).await;
    assert!(history.contains(&current.ticket) && history.contains("#host="), "{history}");
    assert!(!screen.contains("#host="), "{screen}");

    let coloured = terminal.tmux(&["capture-pane", "-p", "-e", "-N"]).await;
    for (scheme, colours) in [("light", [20, 250]), ("dark", [220, 15])] {
        let path = directory.path().join(format!("{scheme}.pgm"));
        std::fs::write(&path, picture(&coloured, colours)).unwrap();
        let scan = Command::new("zbarimg").args(["--quiet", "--raw"]).arg(&path).output().await;
        let scanned = text(&scan.unwrap().stdout);
        assert_eq!(scanned.trim(), short.qr_link, "{scheme}:\n{coloured}");
        assert_eq!(redeem(&web, 1, &scanned).await, Ok(current.ticket.clone().into()));
    }
}

/// Draws a captured 80×24 screen as a greyscale PGM image, given the `scheme`'s default foreground
/// and background. A character other than a block becomes a box.
fn picture(screen: &str, scheme: [u8; 2]) -> Vec<u8> {
    const CELL: (usize, usize) = (8, 16);
    let (width, height) = (80 * CELL.0, 24 * CELL.1);
    let (mut pixels, mut colours) = (vec![scheme[1]; width * height], scheme);
    for (row, line) in screen.lines().enumerate() {
        let (mut symbols, mut column) = (line.chars(), 0);
        while let Some(symbol) = symbols.next() {
            if symbol == '\u{1b}' {
                let sequence: String = symbols.by_ref().take_while(|end| *end != 'm').collect();
                match sequence.as_str() {
                    "[0" => colours = scheme,
                    "[39" => colours[0] = scheme[0],
                    "[49" => colours[1] = scheme[1],
                    "[38;5;231" => colours[0] = 255,
                    "[48;5;16" => colours[1] = 0,
                    other => panic!("unknown escape sequence {other}"),
                }
                continue;
            }
            for (x, y) in (0..CELL.0).flat_map(|x| (0..CELL.1).map(move |y| (x, y))) {
                let is_drawn = match symbol {
                    ' ' => false,
                    '█' => true,
                    '▀' => y < CELL.1 / 2,
                    '▄' => y >= CELL.1 / 2,
                    _ => (1..CELL.0 - 1).contains(&x) && (4..CELL.1 - 2).contains(&y),
                };
                let at = (row * CELL.1 + y) * width + column * CELL.0 + x;
                pixels[at] = colours[usize::from(!is_drawn)];
            }
            column += 1;
        }
    }
    [format!("P5 {width} {height} 255\n").into_bytes(), pixels].concat()
}
