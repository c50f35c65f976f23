//! Threads that read tables through the validators' APIs, to learn the result of each roll.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use bitcraps_protocol::craps::Round;
use serde::Deserialize;

use crate::api;
use crate::counts::Counts;
use crate::operations::table_id;

/// The wait before each attempt. A roll usually settles within it, so that one request suffices.
const DELAY: Duration = Duration::from_millis(150);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The fields of `GET /v1/tables/{id}` that players need.
#[derive(Deserialize)]
pub(super) struct View {
    pub(super) round: Round,
    pub(super) point: Option<u8>,
    pub(super) shooter: Option<String>,
}

/// One thread per validator. They exit once this is dropped.
pub(super) struct Lookups {
    requests: Vec<Sender<Request>>,
    results: Receiver<Result<(usize, View)>>,
    errors: Counts,
}

struct Request {
    table: usize,
    round: Round,
    at: Instant,
}

impl Lookups {
    pub(super) fn start(sockets: impl Iterator<Item = PathBuf>) -> Self {
        let (sender, results) = mpsc::channel();
        let spawn = |socket: PathBuf| {
            let ((requests, incoming), sender) = (mpsc::channel(), sender.clone());
            thread::spawn(move || serve(&socket, &incoming, &sender));
            requests
        };
        Self { requests: sockets.map(spawn).collect(), results, errors: Counts::default() }
    }

    /// Requests a view of the table with this index, once it has reached `round`.
    pub(super) fn request(&self, table: usize, round: Round) {
        let request = Request { table, round, at: Instant::now() + DELAY };
        let thread = &self.requests[table % self.requests.len()];
        thread.send(request).expect("the thread runs until its sender is dropped");
    }

    /// Returns the views that have arrived, each with its table's index.
    pub(super) fn poll(&mut self) -> Vec<(usize, View)> {
        let mut count = |error: anyhow::Error| self.errors.add(&error.root_cause().to_string());
        self.results.try_iter().filter_map(|result| result.map_err(&mut count).ok()).collect()
    }

    pub(super) const fn errors(&self) -> &Counts {
        &self.errors
    }
}

fn serve(socket: &Path, incoming: &Receiver<Request>, results: &Sender<Result<(usize, View)>>) {
    let mut queue = VecDeque::new();
    loop {
        match incoming.try_recv() {
            Ok(request) => {
                queue.push_back(request);
                continue;
            }
            Err(TryRecvError::Disconnected) => return,
            Err(TryRecvError::Empty) => {}
        }
        let is_due = queue.front().is_some_and(|request| request.at <= Instant::now());
        let Some(request) = is_due.then(|| queue.pop_front()).flatten() else {
            thread::sleep(POLL_INTERVAL);
            continue;
        };
        // Sending fails only after the run, which the next iteration notices.
        match api::get::<View>(socket, &format!("tables/{}", table_id(request.table).0)) {
            Ok(view) if view.round >= request.round => {
                let _ = results.send(Ok((request.table, view)));
                continue;
            }
            Ok(_) => {}
            Err(error) => _ = results.send(Err(error)),
        }
        queue.push_back(Request { at: Instant::now() + DELAY, ..request });
    }
}
