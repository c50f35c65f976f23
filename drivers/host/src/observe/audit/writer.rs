//! The audit log's thread. While the log cannot be written, it holds the events, and reopens the
//! log with a backoff.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use bitcraps_protocol::identity::{Keypair, NetworkId};

use super::log::Log;
use super::{AUDIT_ADVICE, AuditError, Event, QUEUE_CAPACITY};
use crate::runtime::Links;
use crate::sys::clock::unix_ms;

/// The bounds of the delay before a retry, which doubles. Each retry verifies the latest file.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(60);

pub(crate) struct Writer {
    data_dir: PathBuf,
    keypair: Keypair,
    network: NetworkId,
    /// `None` after an error, which may have left a partial line.
    log: Option<Log>,
    /// The unwritten events, each with its time in Unix milliseconds.
    held: VecDeque<(u64, Event)>,
}

impl Writer {
    /// Creates a writer that holds the event `first`, without opening the log.
    pub(crate) fn new(data_dir: &Path, keypair: Keypair, network: NetworkId, first: Event) -> Self {
        let held = [(unix_ms(), first)].into();
        Self { data_dir: data_dir.to_owned(), keypair, network, log: None, held }
    }

    /// Writes and syncs the held events. Those that it cannot write stay.
    pub(crate) fn flush(&mut self) -> Result<(), AuditError> {
        let open = || Log::open(&self.data_dir, self.keypair.clone(), self.network);
        let mut log = self.log.take().map_or_else(open, Ok)?;
        while let Some((time_ms, event)) = self.held.front() {
            log.append(*time_ms, event.clone())?;
            self.held.pop_front();
        }
        log.sync()?;
        self.log = Some(log);
        Ok(())
    }

    /// Writes events until the channel closes.
    pub(super) fn run(mut self, events: &Receiver<Event>, links: &Links) {
        let mut delay = FIRST_DELAY;
        loop {
            if self.log.is_some() {
                let Ok(event) = events.recv() else { return };
                self.hold(event);
                events.try_iter().take(QUEUE_CAPACITY - 1).for_each(|event| self.hold(event));
                delay = FIRST_DELAY;
            } else {
                // Once the node has stopped, another one may own the log.
                if !self.hold_for(delay, events) || links.are_over() {
                    return;
                }
                delay = MAX_DELAY.min(2 * delay);
            }
            report(&self.flush(), links);
        }
    }

    /// Collects events for `time`. Returns `false` if the channel closes.
    fn hold_for(&mut self, time: Duration, events: &Receiver<Event>) -> bool {
        let until = Instant::now() + time;
        while let Some(left) = until.checked_duration_since(Instant::now()) {
            match events.recv_timeout(left) {
                Ok(event) => self.hold(event),
                Err(RecvTimeoutError::Timeout) => break,
                Err(RecvTimeoutError::Disconnected) => return false,
            }
        }
        true
    }

    /// Holds an event, or only counts it if too many are held.
    fn hold(&mut self, event: Event) {
        if self.held.len() < QUEUE_CAPACITY {
            return self.held.push_back((unix_ms(), event));
        }
        let count = if let Event::Missed { events } = event { events } else { 1 };
        if let Some((_, Event::Missed { events })) = self.held.back_mut() {
            *events += count;
        } else {
            self.held.push_back((unix_ms(), Event::Missed { events: count }));
        }
    }
}

/// Sets the health of the service to the result of a flush.
pub(crate) fn report(flushed: &Result<(), AuditError>, links: &Links) {
    match flushed {
        Ok(()) => links.services().works("audit"),
        Err(error) => links.services().fails("audit", error.to_string(), AUDIT_ADVICE),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::{AUDIT_DIRECTORY, verify};
    use super::*;

    fn event(height: u64) -> Event {
        Event::Done { transaction: "00".into(), height, table: None }
    }

    fn writer(data_dir: &Path) -> Writer {
        Writer::new(data_dir, Keypair::from_seed([6; 32]), NetworkId::default(), event(0))
    }

    #[test]
    fn events_of_an_outage_continue_the_chain() {
        let home = tempfile::tempdir().unwrap();
        let mut writer = writer(home.path());
        writer.flush().unwrap();
        // The next line needs a new file, whose name is taken.
        writer.log.as_mut().unwrap().file_bytes = 1;
        let obstacle = home.path().join(AUDIT_DIRECTORY).join(format!("{:020}.log", 1));
        fs::create_dir(&obstacle).unwrap();
        for height in [1, 2] {
            writer.hold(event(height));
            writer.flush().unwrap_err();
        }
        fs::remove_dir(obstacle).unwrap();
        writer.flush().unwrap();
        let (peer, mut logged) = (writer.keypair.peer(), Vec::new());
        verify(home.path(), peer, writer.network, |it, _| logged.push(it.event.clone())).unwrap();
        assert_eq!(logged, [0, 1, 2].map(event));
    }

    #[test]
    fn events_beyond_the_limit_are_counted() {
        let mut writer = writer(Path::new("unused"));
        (1..QUEUE_CAPACITY + 2).for_each(|_| writer.hold(event(1)));
        writer.hold(Event::Missed { events: 5 });
        let beyond = writer.held.into_iter().skip(QUEUE_CAPACITY).map(|(_, event)| event);
        assert_eq!(beyond.collect::<Vec<_>>(), [Event::Missed { events: 7 }]);
    }
}
