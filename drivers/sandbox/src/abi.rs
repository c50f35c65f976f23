//! The WebAssembly exports that `page/worker.js` calls. Their buffers work like those of the page's
//! node, so the same script wraps both modules. Times are in milliseconds.
//!
//! A worker has one thread, and nothing here calls back into the script. The script makes no
//! further call after a panic.
#![allow(unsafe_code, reason = "exports and a static without a lock need it")]
#![allow(unreachable_pub, reason = "the worker's script reaches them")]

use alloc::vec::Vec;
use core::cell::UnsafeCell;

use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::time::Time;
use dlmalloc::GlobalDlmalloc;

use crate::{Control, Input, NightView, Options, Output, Pace, Sandbox};

#[global_allocator]
static HEAP: GlobalDlmalloc = GlobalDlmalloc;

struct Instance {
    input: Vec<u8>,
    output: Vec<u8>,
    link: LinkId,
    sandbox: Option<Sandbox>,
    /// The tournament as the script has it.
    night: Option<NightView>,
}

struct Global(UnsafeCell<Instance>);

// SAFETY: WebAssembly without shared memory has one thread.
unsafe impl Sync for Global {}

static INSTANCE: Global = Global(UnsafeCell::new(Instance {
    input: Vec::new(),
    output: Vec::new(),
    link: LinkId(0),
    sandbox: None,
    night: None,
}));

/// Returns the instance. Each export calls this once and returns before another export is called.
fn instance() -> &'static mut Instance {
    // SAFETY: there is one thread, and no two of these references live at a time.
    unsafe { &mut *INSTANCE.0.get() }
}

impl Instance {
    fn sandbox(&mut self) -> &mut Sandbox {
        self.sandbox.as_mut().expect("the script calls `start` first")
    }
}

fn time(milliseconds: f64) -> Time {
    Time::from_micros((milliseconds * 1000.0) as u64)
}

/// Resizes the input buffer to `length` bytes for the next call, and returns its address.
#[unsafe(no_mangle)]
pub extern "C" fn input(length: usize) -> *mut u8 {
    let input = &mut instance().input;
    input.resize(length, 0);
    input.as_mut_ptr()
}

/// Returns the address of the last output of [`poll`].
#[unsafe(no_mangle)]
pub extern "C" fn output() -> *const u8 {
    instance().output.as_ptr()
}

/// Returns the length of that output.
#[unsafe(no_mangle)]
pub extern "C" fn output_length() -> usize {
    instance().output.len()
}

/// Returns the link to which that output refers.
#[unsafe(no_mangle)]
pub extern "C" fn output_link() -> f64 {
    instance().link.0 as f64
}

/// Starts a network from the 32 random bytes in the input buffer. `is_tournament` is 0 or 1.
#[unsafe(no_mangle)]
pub extern "C" fn start(now: f64, unix_ms: f64, is_tournament: u32) {
    let instance = instance();
    let seed = instance.input[..].try_into().expect("a seed has 32 bytes");
    let options = Options { is_tournament: is_tournament != 0, ..Options::default() };
    instance.sandbox = Some(Sandbox::start(seed, time(now), unix_ms as u64, options));
}

/// Dials a validator from the page.
#[unsafe(no_mangle)]
pub extern "C" fn connect(now: f64, link: f64, validator: usize) {
    instance().sandbox().handle(time(now), Input::Dialled { link: LinkId(link as u64), validator });
}

/// Handles an event. `what` is 1 (link closed) or 2 (frame in the input buffer received), with the
/// link in `number`; 4 (tick); or 5 (wall clock, in `number`).
#[unsafe(no_mangle)]
pub extern "C" fn handle(now: f64, what: u32, number: f64) {
    let instance = instance();
    let link = LinkId(number as u64);
    let input = match what {
        1 => Input::Closed { link },
        2 => Input::Received { link, frame: core::mem::take(&mut instance.input).into() },
        5 => Input::WallClock { unix_ms: number as u64 },
        _ => Input::Tick,
    };
    instance.sandbox().handle(time(now), input);
}

/// Applies the control at index `what` of [`Control::ALL`]. Returns 0, or 1 if it is not offered.
#[unsafe(no_mangle)]
pub extern "C" fn control(now: f64, validator: usize, what: usize) -> u32 {
    let apply = |control: &Control| instance().sandbox().control(time(now), validator, *control);
    u32::from(Control::ALL.get(what).map(apply) != Some(Ok(())))
}

/// Sets the bots' [`Pace`]. `needs_visitor` is 0 or 1.
#[unsafe(no_mangle)]
pub extern "C" fn pace(now: f64, roll_pause_ms: u32, needs_visitor: u32) {
    let pace = Pace { roll_pause_ms, needs_visitor: needs_visitor != 0 };
    instance().sandbox().handle(time(now), Input::Paced(pace));
}

/// Asks the house for another tournament.
#[unsafe(no_mangle)]
pub extern "C" fn rematch() {
    instance().sandbox().request_rematch();
}

/// Returns 1 if the tournament has changed since the last call, and otherwise 0. The output is then
/// its [`NightView`] as JSON.
#[unsafe(no_mangle)]
pub extern "C" fn night() -> u32 {
    let Instance { sandbox, night, output, .. } = instance();
    let latest = sandbox.as_ref().and_then(Sandbox::night);
    if latest == night.as_ref() {
        return 0;
    }
    *night = latest.cloned();
    *output = serde_json::to_vec(night).expect("a night is plain data");
    1
}

/// Returns the next action: 0 (none), 1 (send the output on a link), 2 (close a link), 3 (the
/// output is an [`Update`](crate::Update) as JSON) or 4 (a link is open).
#[unsafe(no_mangle)]
pub extern "C" fn poll() -> u32 {
    let instance = instance();
    let (action, link, output) = match instance.sandbox().poll() {
        None => return 0,
        Some(Output::Send { link, frame }) => (1, link, frame.into()),
        Some(Output::Close { link }) => (2, link, Vec::new()),
        Some(Output::Update(update)) => {
            (3, LinkId(0), serde_json::to_vec(&update).expect("updates are plain data"))
        }
        Some(Output::Opened { link }) => (4, link, Vec::new()),
    };
    instance.link = link;
    instance.output = output;
    action
}

/// Returns the time of the next tick.
#[unsafe(no_mangle)]
pub extern "C" fn deadline() -> f64 {
    let due = instance().sandbox().deadline();
    // Rounded up, so that a tick at this time is never early.
    due.map_or(f64::INFINITY, |due| (due.as_micros() + 1) as f64 / 1000.0)
}

#[panic_handler]
fn halt(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
