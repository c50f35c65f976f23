//! Checks with porcupine-rs that the payments and fresh reads in each history file are
//! linearizable. As a control, it must reject at least one file once the ordinary reads of
//! partitioned nodes are added. A timeout is neither an acceptance nor a rejection.
//!
//! It ignores the heights that nodes report. The chain only tells it which payments with an unknown
//! effect to leave out, because each would double the rest of the search.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;
use std::{env, fs};

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};
use serde::Deserialize;

const TIMEOUT: Duration = Duration::from_secs(60);
const USAGE: &str = "usage: bitcraps-linearizable MIN_FAULTS MIN_PAYMENTS FILE...";
/// The end of a payment that was never acknowledged.
const NEVER: i64 = i64::MAX;

#[derive(Deserialize)]
struct History {
    outages: Vec<Outage>,
    writes: Vec<Write>,
    reads: Vec<Read>,
    blocks: BTreeMap<u64, Block>,
}

#[derive(Deserialize)]
struct Outage {
    node: String,
    start_us: i64,
    end_us: i64,
    round: u64,
    fault: String,
}

#[derive(Deserialize)]
struct Write {
    start_us: i64,
    end_us: i64,
    to: String,
    amount: u64,
    effect: String,
}

#[derive(Deserialize)]
struct Read {
    node: String,
    start_us: i64,
    end_us: i64,
    account: String,
    demand: String,
    balance: Option<u64>,
}

#[derive(Deserialize)]
struct Block {
    transfers: Vec<Transfer>,
}

#[derive(Deserialize)]
struct Transfer {
    amount: u64,
}

/// Independent accounts that start empty, and only receive.
#[derive(Clone)]
struct Accounts;

#[derive(Clone, Debug)]
enum Step {
    Pay(u64),
    Read(u64),
}

impl Model for Accounts {
    type State = u64;
    type Op = Step;
    /// The account.
    type Metadata = String;

    fn partition_operations(history: &[Operation<Self>]) -> Vec<Vec<Operation<Self>>> {
        let mut accounts = BTreeMap::<_, Vec<_>>::new();
        for operation in history {
            accounts.entry(&operation.metadata).or_default().push(operation.clone());
        }
        accounts.into_values().collect()
    }

    fn init() -> u64 {
        0
    }

    fn step(balance: &u64, step: &Step) -> (bool, u64) {
        match step {
            Step::Pay(amount) => (true, balance + amount),
            Step::Read(seen) => (seen == balance, *balance),
        }
    }
}

fn main() -> ExitCode {
    let Err(error) = run(&env::args().skip(1).collect::<Vec<_>>()) else {
        return ExitCode::SUCCESS;
    };
    eprintln!("error: {error}");
    ExitCode::FAILURE
}

fn run(arguments: &[String]) -> Result<(), Box<dyn Error>> {
    let [min_faults, min_payments, _, ..] = arguments else { return Err(USAGE.into()) };
    let (Ok(min_faults), Ok(min_payments)) = (min_faults.parse(), min_payments.parse()) else {
        return Err(USAGE.into());
    };
    let (mut faults, mut payments, mut has_rejected) = (0, 0, false);
    for path in &arguments[2..] {
        println!("{path}");
        let history: History = serde_json::from_slice(&fs::read(path)?)?;
        let fresh = history.reads(|it| it.demand == "fresh");
        if fresh.is_empty() || judge(&history, &fresh, "fresh reads") != CheckResult::Ok {
            return Err(format!("{path} does not show that fresh reads are linearizable").into());
        }
        let cut_off = history.reads(|it| it.demand == "ordinary" && history.is_partitioned(it));
        let what = "reads, including ordinary ones on partitioned nodes";
        has_rejected |= judge(&history, &[fresh, cut_off].concat(), what) == CheckResult::Illegal;
        faults += history.outages.iter().map(|it| it.round).collect::<BTreeSet<_>>().len();
        payments += history.payments().iter().filter(|it| it.return_time != NEVER).count();
    }
    println!("{faults} faults, {payments} acknowledged payments");
    if faults < min_faults || payments < min_payments {
        return Err(format!("expected {min_faults} faults and {min_payments} payments").into());
    }
    if has_rejected { Ok(()) } else { Err("the control has failed: nothing was rejected".into()) }
}

fn judge(history: &History, reads: &[Operation<Accounts>], what: &str) -> CheckResult {
    let result = check_operations_timeout(&[&history.payments(), reads].concat(), TIMEOUT);
    let verdict = match result {
        CheckResult::Ok => "linearizable",
        CheckResult::Illegal => "not linearizable",
        CheckResult::Unknown => "timed out",
    };
    println!("  {} {what}: {verdict}", reads.len());
    result
}

impl History {
    /// Returns one operation per payment, from the first attempt that can have had an effect to the
    /// first acknowledgement.
    fn payments(&self) -> Vec<Operation<Accounts>> {
        let mut payments = BTreeMap::new();
        for write in self.writes.iter().filter(|it| it.effect != "none") {
            let new = operation(&write.to, Step::Pay(write.amount), write.start_us, NEVER);
            let payment = payments.entry(write.amount).or_insert(new);
            if write.effect == "final" {
                payment.return_time = payment.return_time.min(write.end_us);
            }
        }
        let transfers = self.blocks.values().flat_map(|block| &block.transfers);
        let paid: BTreeSet<_> = transfers.map(|it| it.amount).collect();
        payments.retain(|amount, it| it.return_time != NEVER || paid.contains(amount));
        payments.into_values().collect()
    }

    fn reads(&self, is_wanted: impl Fn(&&Read) -> bool) -> Vec<Operation<Accounts>> {
        let answered = |it: &Read| {
            Some(operation(&it.account, Step::Read(it.balance?), it.start_us, it.end_us))
        };
        self.reads.iter().filter(is_wanted).filter_map(answered).collect()
    }

    fn is_partitioned(&self, read: &Read) -> bool {
        let mut outages = self.outages.iter().filter(|it| it.node == read.node);
        outages.any(|it| it.fault == "partition" && (it.start_us..it.end_us).contains(&read.end_us))
    }
}

fn operation(account: &str, op: Step, call_time: i64, return_time: i64) -> Operation<Accounts> {
    Operation { client_id: None, call_time, return_time, op, metadata: Some(account.into()) }
}
