//! This node's application to become a validator.
//!
//! The operator's request is stored in the data directory, so it survives a restart. While it
//! stands, the node applies, and approves the changes that add it. Once the application is
//! withdrawn or declined, or has expired, the node withdraws those approvals.

use bitcraps_api::{ApplicationStage as Stage, ApplicationView, Applications, Goal};
use bitcraps_protocol::chain::{Operation, TransactionId, ValidatorCard};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::node::Node;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::files::remove_file;

use crate::runtime::Handle;
use crate::sys::sync::{Mutex, StdArc, lock};

const FILE: &str = "application";

/// Makes the node of `data_dir` apply to validate when it next runs, as soon as it has chips.
pub fn apply_on_start(data_dir: &DataDir) -> Result<(), DataDirError> {
    // Repeating `join --validate` must not resubmit an application that was declined meanwhile.
    match Phase::read(data_dir) {
        Phase::New | Phase::Listed(_) => Ok(()),
        Phase::Idle | Phase::Ending => Phase::New.write(data_dir),
    }
}

/// The state of this node's application.
pub(super) struct Application {
    data_dir: DataDir,
    phase: Phase,
    /// Whether the last write of `phase` has failed.
    is_unsaved: bool,
    /// The last transaction sent for the application.
    sent: Option<TransactionId>,
    /// The reason why the node refused to send the last transaction.
    refusal: Option<String>,
    /// The outcome of the last application since the node started.
    outcome: Option<ApplicationView>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Idle,
    /// The application has not been seen on the chain.
    New,
    /// The application was on the chain at this height. Its absence means nothing below it.
    Listed(u64),
    /// The application and this node's approvals are being removed.
    Ending,
}

impl Application {
    pub(super) fn load(data_dir: DataDir) -> Self {
        Self {
            phase: Phase::read(&data_dir),
            is_unsaved: false,
            data_dir,
            sent: None,
            refusal: None,
            outcome: None,
        }
    }

    /// Returns whether the operator's request stands.
    pub(super) const fn is_wanted(&self) -> bool {
        matches!(self.phase, Phase::New | Phase::Listed(_))
    }

    /// Stores and enters a phase that the operator requested.
    pub(super) fn request(&mut self, phase: Phase) -> Result<(), DataDirError> {
        phase.write(&self.data_dir)?;
        self.phase = phase;
        self.outcome = (phase == Phase::Ending)
            .then(|| ApplicationView::new(Stage::Ended, "your application is withdrawn"));
        Ok(())
    }

    /// Sends the application's next transaction, if any. Blocks only to repeat a failed write.
    pub(super) fn advance(this: &StdArc<Mutex<Self>>, handle: &Handle) {
        lock(this).retry_write();
        let Some(card) = handle.card().filter(|_| lock(this).phase != Phase::Idle) else { return };
        let (this, submitter) = (this.clone(), handle.clone());
        handle.query(move |node| {
            let Some(operation) = lock(&this).step(node, card) else { return };
            submitter.submit(Command::Operate(operation), move |result| {
                let mut this = lock(&this);
                this.refusal = result.as_ref().err().map(ToString::to_string);
                this.sent = result.ok();
            });
        });
    }

    /// Updates the phase from the finalized state, and returns the next transaction.
    fn step(&mut self, node: &Node, card: ValidatorCard) -> Option<Operation> {
        let (applications, own) = (Applications::of(node), card.address.peer);
        if self.phase == Phase::Idle || self.pending(node).is_some() {
            return None;
        }
        if is_validator(node) {
            self.outcome = Some(validating());
            self.enter(Phase::Idle);
            return None;
        }
        if applications.is_joining(&own) {
            return None;
        }
        let height = node.header().height.0;
        match self.phase {
            Phase::Idle => None,
            Phase::New if applications.has(&own) => {
                self.enter(Phase::Listed(height));
                applications.consent()
            }
            Phase::New => {
                applications.check_eligible().ok()?;
                applications.next(&Goal::Apply(Box::new(card)))
            }
            Phase::Listed(_) if applications.has(&own) => applications.consent(),
            Phase::Listed(seen) if height < seen => None,
            Phase::Listed(_) => {
                let state = "your application to validate was declined or has expired; to apply \
                             again: bitcraps network apply";
                self.outcome = Some(ApplicationView::new(Stage::Ended, state));
                self.enter(Phase::Ending);
                None
            }
            Phase::Ending => {
                let operation = applications.next(&Goal::Remove(own));
                if operation.is_none() {
                    self.enter(Phase::Idle);
                }
                operation
            }
        }
    }

    /// Returns the last transaction sent for the application, while it is pending.
    pub(super) fn pending(&self, node: &Node) -> Option<TransactionId> {
        self.sent.filter(|sent| node.withdrawals().iter().any(|(id, _)| id == sent))
    }

    fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        if let Err(error) = phase.write(&self.data_dir) {
            tracing::warn!(%error, "cannot store the application to validate; check the disk");
            self.is_unsaved = true;
        }
    }

    fn retry_write(&mut self) {
        self.is_unsaved = self.is_unsaved && self.phase.write(&self.data_dir).is_err();
    }

    /// Returns the progress of the application, or the outcome of the last one.
    pub(super) fn view(&mut self, node: &Node) -> Option<ApplicationView> {
        let (applications, own) = (Applications::of(node), node.address().peer);
        // Once an application has been reported as listed, its absence means that it was declined.
        if self.phase == Phase::New && applications.has(&own) && self.pending(node).is_none() {
            self.enter(Phase::Listed(node.header().height.0));
        }
        if !self.is_wanted() {
            let is_current =
                |it: &ApplicationView| (it.stage == Stage::Validating) == is_validator(node);
            return self.outcome.clone().filter(is_current);
        }
        if is_validator(node) {
            return Some(validating());
        }
        let (stage, state) = if applications.is_joining(&own) {
            (Stage::Preparing, "confirmed; the new validators are generating their dice key".into())
        } else if applications.has(&own) {
            (Stage::Applied, applications.progress())
        } else if let Phase::Listed(_) = self.phase {
            (Stage::Waiting, "checking your application to validate".into())
        } else if let Some(why) = applications
            .check_eligible()
            .err()
            .map(|it| it.message)
            .or_else(|| self.refusal.clone())
        {
            let state = format!(
                "cannot apply to validate yet: {why}. The node keeps trying; to give up: bitcraps \
                 network apply --withdraw"
            );
            (Stage::Waiting, state)
        } else {
            (Stage::Waiting, "applying to validate".into())
        };
        Some(ApplicationView::new(stage, state))
    }
}

impl Phase {
    /// Reads the stored phase. A damaged file counts as no request.
    fn read(data_dir: &DataDir) -> Self {
        match data_dir.read(FILE).ok().flatten().unwrap_or_default().trim() {
            "new" => Self::New,
            "ending" => Self::Ending,
            other => {
                let height = other.strip_prefix("listed ").and_then(|it| it.parse().ok());
                height.map_or(Self::Idle, Self::Listed)
            }
        }
    }

    fn write(self, data_dir: &DataDir) -> Result<(), DataDirError> {
        let text = match self {
            Self::New => "new\n".into(),
            Self::Listed(height) => format!("listed {height}\n"),
            Self::Ending => "ending\n".into(),
            Self::Idle => {
                let path = data_dir.directory().join(FILE);
                return remove_file(&path).map_err(|source| DataDirError::Io { path, source });
            }
        };
        data_dir.write(FILE, text.as_bytes())
    }
}

fn is_validator(node: &Node) -> bool {
    let own = node.address().peer;
    match node.state().reconfiguration() {
        Some(reconfiguration) => reconfiguration.has(&own),
        None => node.genesis().validators.iter().any(|card| card.address.peer == own),
    }
}

fn validating() -> ApplicationView {
    let state = "this node is now a validator: it votes on blocks and holds a share of the dice \
                 key. Keep it running whenever anybody plays, and write down its recovery phrase: \
                 bitcraps key export";
    ApplicationView::new(Stage::Validating, state)
}
