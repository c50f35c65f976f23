//! The WebAssembly exports that the page's script calls: numeric arguments, plus an input and an
//! output buffer. The project's only unsafe code is here, for the global instance.
//!
//! A page has one thread, and nothing here calls back into the script. The script makes no further
//! call after a panic.
#![allow(unsafe_code, reason = "exports and a static without a lock need it")]
#![allow(unreachable_pub, reason = "the page's script reaches them")]

use alloc::string::String;
use alloc::vec::Vec;
use core::cell::UnsafeCell;

use bitcraps_api::RequestError;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::time::{BlockTime, Time};
use bytes::Bytes;
use dlmalloc::GlobalDlmalloc;
use serde::Serialize;
use serde_json::json;

use crate::{Happened, Page, PageOutput, parse_phrase};

#[global_allocator]
static HEAP: GlobalDlmalloc = GlobalDlmalloc;

/// The global state.
struct Instance {
    input: Vec<u8>,
    output: Vec<u8>,
    link: LinkId,
    page: Option<Page>,
}

struct Global(UnsafeCell<Instance>);

// SAFETY: WebAssembly without shared memory has one thread.
unsafe impl Sync for Global {}

static INSTANCE: Global = Global(UnsafeCell::new(Instance {
    input: Vec::new(),
    output: Vec::new(),
    link: LinkId(0),
    page: None,
}));

/// Returns the instance. Each export calls this once and returns before another export is called.
fn instance() -> &'static mut Instance {
    // SAFETY: there is one thread, and no two of these references live at a time.
    unsafe { &mut *INSTANCE.0.get() }
}

impl Instance {
    /// Writes a result to the output buffer as JSON. Returns 0 on success and 1 on error.
    fn answer(&mut self, answer: Result<impl Serialize, RequestError>) -> u32 {
        let (code, bytes) = match answer {
            Ok(value) => (0, serde_json::to_vec(&value)),
            Err(failure) => (1, serde_json::to_vec(&failure)),
        };
        self.output = bytes.expect("answers are plain data");
        code
    }

    fn page(&mut self) -> Result<&mut Page, RequestError> {
        self.page.as_mut().ok_or_else(RequestError::halted)
    }
}

fn time(milliseconds: f64) -> Time {
    Time::from_micros((milliseconds * 1000.0) as u64)
}

fn read<'a, T: serde::Deserialize<'a>>(input: &'a [u8]) -> Result<T, RequestError> {
    serde_json::from_slice(input)
        .map_err(|error| RequestError::invalid(alloc::string::ToString::to_string(&error)))
}

/// Resizes the input buffer to `length` bytes for the next call, and returns its address.
#[unsafe(no_mangle)]
pub extern "C" fn input(length: usize) -> *mut u8 {
    let input = &mut instance().input;
    input.clear();
    input.resize(length, 0);
    input.as_mut_ptr()
}

/// Returns the address of the last call's output.
#[unsafe(no_mangle)]
pub extern "C" fn output() -> *const u8 {
    instance().output.as_ptr()
}

/// Returns the length of that output.
#[unsafe(no_mangle)]
pub extern "C" fn output_length() -> usize {
    instance().output.len()
}

/// Returns the link to which the last output of [`poll`] refers.
#[unsafe(no_mangle)]
pub extern "C" fn output_link() -> f64 {
    instance().link.0 as f64
}

/// Starts the page's node with a [`Setup`](crate::Setup).
#[unsafe(no_mangle)]
pub extern "C" fn start(now: f64) -> u32 {
    let instance = instance();
    let input = core::mem::take(&mut instance.input);
    let page = read(&input).and_then(|setup| Page::start(setup, time(now)));
    let started = page.map(|page| instance.page = Some(page));
    instance.answer(started)
}

/// Handles an event. `what` is 0 (link up), 1 (link down), 2 (frame in the input buffer received)
/// or 3 (oldest frame sent), with the link in `number`; 4 (tick); or 5 (wall clock, in `number`).
#[unsafe(no_mangle)]
pub extern "C" fn handle(now: f64, what: u32, number: f64) {
    let instance = instance();
    let frame = Bytes::from(core::mem::take(&mut instance.input));
    let link = LinkId(number as u64);
    let Some(page) = &mut instance.page else { return };
    page.handle(
        time(now),
        match what {
            0 => Happened::Up { link },
            1 => Happened::Down { link },
            2 => Happened::Received { link, frame },
            3 => Happened::Sent { link },
            5 => Happened::Clock { unix_ms: number as u64 },
            _ => Happened::Tick,
        },
    );
}

/// Reports that a link is up, on the route that the input buffer names.
#[unsafe(no_mangle)]
pub extern "C" fn open_link(now: f64, link: f64, mtu: u32) {
    let Instance { input, page: Some(page), .. } = instance() else { return };
    page.open_link(time(now), LinkId(link as u64), &String::from_utf8_lossy(input), mtu);
}

/// Outputs the key of the node at a link, or `null` until the handshake is done.
#[unsafe(no_mangle)]
pub extern "C" fn peer(link: f64) -> u32 {
    let instance = instance();
    let peer = instance.page().map(|page| page.peer(LinkId(link as u64)));
    instance.answer(peer.map(|peer| json!(peer.map(|it| bitcraps_api::hex(&it.0)))))
}

/// Starts the [`PageRequest`](crate::PageRequest) in the input buffer, with `number` as its id.
#[unsafe(no_mangle)]
pub extern "C" fn ask(now: f64, number: u32) -> u32 {
    let instance = instance();
    let input = core::mem::take(&mut instance.input);
    let asked = instance.page().and_then(|page| page.request(time(now), number, read(&input)?));
    instance.answer(asked)
}

/// Follows a table, or none if `table` is 0.
#[unsafe(no_mangle)]
pub extern "C" fn follow(now: f64, table: u32) {
    if let Some(page) = &mut instance().page {
        page.follow(time(now), (table != 0).then_some(TableId(table)));
    }
}

/// Returns the next action: 0 (none), 1 (send the output on a link), 2 (close a link) or 3 (the
/// output is JSON: a response, an event, a value to store, or a change notification).
#[unsafe(no_mangle)]
pub extern "C" fn poll() -> u32 {
    let instance = instance();
    let Some(output) = instance.page.as_mut().and_then(Page::poll_output) else {
        return 0;
    };
    let message = match output {
        PageOutput::Send { link, frame } => {
            (instance.link, instance.output) = (link, frame.to_vec());
            return 1;
        }
        PageOutput::Close { link, reason } => {
            (instance.link, instance.output) = (link, reason.into_bytes());
            return 2;
        }
        PageOutput::Response { request_id: request, response: Ok(answer) } => {
            json!({ "question": request, "answer": answer })
        }
        PageOutput::Response { request_id: request, response: Err(failure) } => {
            json!({ "question": request, "failure": failure })
        }
        PageOutput::Event(event) => json!({ "event": event }),
        PageOutput::Keep { name, value } => json!({ "keep": name, "value": value }),
        PageOutput::Changed => json!({ "changed": true }),
    };
    instance.answer(Ok(message));
    3
}

/// Returns the time of the next tick.
#[unsafe(no_mangle)]
pub extern "C" fn deadline() -> f64 {
    let due = instance().page.as_ref().and_then(Page::deadline);
    due.map_or(f64::INFINITY, |due| due.as_micros() as f64 / 1000.0)
}

/// Whether the script should open links.
#[unsafe(no_mangle)]
pub extern "C" fn wants_link() -> u32 {
    u32::from(instance().page.as_ref().is_some_and(Page::wants_link))
}

/// Outputs the node's status.
#[unsafe(no_mangle)]
pub extern "C" fn condition() -> u32 {
    #[derive(Serialize)]
    struct Extended {
        #[serde(flatten)]
        condition: crate::Condition,
        lacks_network_key: bool,
    }
    let instance = instance();
    let condition = instance.page().map(|page| Extended {
        condition: page.condition(),
        lacks_network_key: page.lacks_network_key(),
    });
    instance.answer(condition)
}

/// Outputs the page's ticket, or `null`.
#[unsafe(no_mangle)]
pub extern "C" fn invitation() -> u32 {
    let instance = instance();
    let invitation = instance.page().map(|page| page.invitation());
    instance.answer(invitation)
}

/// Outputs the most recent chat messages at a table.
#[unsafe(no_mangle)]
pub extern "C" fn lines(table: u32) -> u32 {
    let instance = instance();
    let lines = instance.page().map(|page| page.lines(TableId(table)));
    instance.answer(lines)
}

/// Outputs the recovery phrase of the page's key.
#[unsafe(no_mangle)]
pub extern "C" fn words() -> u32 {
    let instance = instance();
    let words = instance.page().map(|page| page.words());
    instance.answer(words)
}

/// Decodes the recovery phrase in the input buffer.
#[unsafe(no_mangle)]
pub extern "C" fn seed() -> u32 {
    let instance = instance();
    let input = core::mem::take(&mut instance.input);
    instance.answer(parse_phrase(&String::from_utf8_lossy(&input)))
}

/// Runs the stateless function that the input buffer describes.
#[unsafe(no_mangle)]
pub extern "C" fn tool() -> u32 {
    let instance = instance();
    let input = core::mem::take(&mut instance.input);
    instance.answer(crate::call_tool(&input))
}

/// Applies the rule of a night that the input buffer names.
#[unsafe(no_mangle)]
pub extern "C" fn rule() -> u32 {
    let instance = instance();
    let input = core::mem::take(&mut instance.input);
    instance.answer(read(&input).map(crate::rules::Call::answer))
}

/// Takes over what an earlier visit has stored as `records` and as `rolls`, which the input buffer
/// has with a space between them.
#[unsafe(no_mangle)]
pub extern "C" fn restore_nights() {
    let Instance { input, page: Some(page), .. } = instance() else { return };
    let stored = String::from_utf8_lossy(input);
    let (records, rolls) = stored.split_once(' ').unwrap_or_default();
    page.restore_nights(records, rolls);
}

/// Chooses the nights whose scores are checked. The input buffer lists them, the latest last.
#[unsafe(no_mangle)]
pub extern "C" fn check_nights(now: f64) -> u32 {
    let instance = instance();
    let input = core::mem::take(&mut instance.input);
    let chosen =
        instance.page().and_then(|page| page.check_nights(time(now), &read::<Vec<_>>(&input)?));
    instance.answer(chosen)
}

/// Outputs the plan and the checked scores of the night with this start, or `null` without its record.
#[unsafe(no_mangle)]
pub extern "C" fn night_report(started_ms: f64) -> u32 {
    let instance = instance();
    let report = instance.page().map(|page| page.night_report(BlockTime(started_ms as u64)));
    instance.answer(report)
}

/// Outputs the file with that night's result, or nothing while it lacks receipts. Each line of the input
/// buffer has a player's key, a space and a name.
#[unsafe(no_mangle)]
pub extern "C" fn night_proof(started_ms: f64) {
    let Instance { input, output, page, .. } = instance();
    let (started, names) = (BlockTime(started_ms as u64), String::from_utf8_lossy(input));
    *output = page.as_mut().and_then(|page| page.night_proof(started, &names)).unwrap_or_default();
}

/// Verifies the receipt in the input buffer.
#[unsafe(no_mangle)]
pub extern "C" fn check() -> u32 {
    let instance = instance();
    let input = core::mem::take(&mut instance.input);
    let verdict = instance.page().and_then(|page| page.verify(&input));
    instance.answer(verdict)
}

#[panic_handler]
fn halt(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
