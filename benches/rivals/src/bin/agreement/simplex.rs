//! The rival's validators, with the application of its own tests.
//!
//! They verify lazily and in batches, as the rival's docs describe for Ed25519, and their journals
//! have the aligned pages that those docs advise. One thread does all the work, because more would
//! not save CPU time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use bitcraps_benches::agreement::{DELTA, Measured, WARM_UP};
use bitcraps_benches::cpu_time;
use commonware_actor::Feedback;
use commonware_consensus::simplex::elector::RoundRobin;
use commonware_consensus::simplex::mocks::{application, relay};
use commonware_consensus::simplex::scheme::ed25519::{Scheme, fixture};
use commonware_consensus::simplex::types::Activity;
use commonware_consensus::simplex::{Config, Engine, Floor, ForwardPolicy, SkipBudget, SkipPolicy};
use commonware_consensus::types::{Epoch, ViewDelta};
use commonware_consensus::{Handoff, Reporter};
use commonware_cryptography::certificate::mocks::Fixture;
use commonware_cryptography::sha256::{Digest, Sha256};
use commonware_parallel::Sequential;
use commonware_runtime::buffer::paged::{CacheRef, page_size};
use commonware_runtime::{Clock as _, Runner as _, Supervisor as _, deterministic};
use commonware_utils::{NZDuration, NZUsize};

use crate::network::{NoBlocker, channel};

/// The progress of a view.
#[derive(Clone, Copy, Default)]
struct Happened {
    proposed: Option<SystemTime>,
    /// Number of validators that know it to be final, and when the last of them learned it.
    finals: usize,
    last: Option<SystemTime>,
}

#[derive(Default)]
struct Views {
    happened: BTreeMap<u64, Happened>,
    /// Newest final view of each validator.
    newest: BTreeMap<usize, u64>,
}

type Shared = Arc<Mutex<Views>>;

fn lock(views: &Shared) -> MutexGuard<'_, Views> {
    views.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Records final views.
#[derive(Clone)]
struct Log {
    validator: usize,
    clock: Arc<deterministic::Context>,
    views: Shared,
}

impl Reporter for Log {
    type Activity = Activity<Scheme, Digest>;

    fn report(&mut self, activity: Self::Activity) -> Feedback {
        let Activity::Finalization(block) = activity else { return Feedback::Ok };
        let view = block.proposal.round.view().get();
        let now = self.clock.current();
        let Views { happened, newest } = &mut *lock(&self.views);
        let newest = newest.entry(self.validator).or_default();
        // All earlier views are final too.
        for view in *newest + 1..=view {
            let happened = happened.entry(view).or_default();
            happened.finals += 1;
            happened.last = Some(now);
        }
        *newest = view.max(*newest);
        Feedback::Ok
    }
}

/// Runs until this many views after the warm-up are final at all validators.
pub(crate) fn measure(nodes: u16, views: u64, handoff: Handoff<()>) -> Measured {
    // Its clock moves in steps. Steps below a hundredth of the latency change only the CPU time.
    let config = deterministic::Config::new().with_cycle(Duration::from_micros(100));
    deterministic::Runner::new(config).start(async move |mut context: deterministic::Context| {
        let Fixture { participants, schemes, .. } =
            fixture(&mut context, b"rival", u32::from(nodes));
        let log = Shared::default();
        let relay = Arc::new(relay::Relay::new());
        let [mut votes, mut certificates, mut resolver] = ["votes", "certificates", "resolver"]
            .map(|name| channel(context.child(name), &participants).into_iter());
        for (validator, (me, scheme)) in participants.iter().zip(schemes).enumerate() {
            let context = context.child("validator").with_attribute("public_key", me);
            let (mut actor, application) = application::Application::new(
                context.child("application"),
                application::Config::<Sha256, _> {
                    relay: relay.clone(),
                    me: me.clone(),
                    propose_latency: (0.0, 0.0),
                    verify_latency: (0.0, 0.0),
                    certify_latency: (0.0, 0.0),
                    should_certify: application::Certifier::Always,
                },
            );
            let clock = Arc::new(context.child("clock"));
            let observer = Log { validator, clock, views: log.clone() };
            let reporter = observer.clone();
            actor.set_propose_observer(Box::new(move |context| {
                let mut views = lock(&observer.views);
                let view = views.happened.entry(context.round.view().get()).or_default();
                // Leaders are also asked one view ahead, so the last time counts.
                view.proposed = Some(observer.clock.current());
            }));
            actor.set_handoff(handoff);
            actor.start();
            let engine = Engine::new(
                context.child("engine"),
                Config {
                    scheme,
                    elector: RoundRobin::<Sha256>::default(),
                    blocker: NoBlocker,
                    automaton: application.clone(),
                    relay: application,
                    reporter,
                    strategy: Sequential,
                    partition: me.to_string(),
                    mailbox_size: NZUsize!(1024),
                    epoch: Epoch::new(1),
                    floor: Floor::Genesis(application::genesis::<Sha256>(Epoch::new(1))),
                    leader_timeout: Duration::from_secs(2),
                    certification_timeout: Duration::from_secs(3),
                    timeout_retry: Duration::from_secs(10),
                    fetch_timeout: NZDuration!(Duration::from_secs(1)),
                    fetch_retry_delay: Duration::from_millis(100),
                    view_retention: ViewDelta::new(10),
                    skip: SkipPolicy::Enabled {
                        timeout: Duration::from_secs(12),
                        budget: SkipBudget::Participants,
                    },
                    replay_buffer: NZUsize!(1024 * 1024),
                    write_buffer: NZUsize!(1024 * 1024),
                    page_cache: CacheRef::new(page_size(4096), NZUsize!(256)),
                    forward: ForwardPolicy::Disabled,
                    track_historical_votes: false,
                },
            );
            let [votes, certificates, resolver] = [&mut votes, &mut certificates, &mut resolver]
                .map(|ends| ends.next().expect("every validator has its ends"));
            engine.start(votes, certificates, resolver);
        }
        // Waits until all validators know a view to be final.
        let reached = async |view: u64| loop {
            let known = lock(&log).happened.get(&view).copied();
            match known {
                Some(known) if known.finals == participants.len() => break known,
                _ => context.sleep(DELTA / 10).await,
            }
        };
        let first = reached(WARM_UP).await;
        let start = cpu_time();
        let last = reached(WARM_UP + views).await;
        let time = cpu_time() - start;
        let apart = |from: Option<SystemTime>, to: Option<SystemTime>| {
            let apart = to.expect("it is final").duration_since(from.expect("it was proposed"));
            apart.expect("one after the other").div_duration_f64(DELTA)
        };
        let log = lock(&log);
        let measured = log.happened.range(WARM_UP + 1..=WARM_UP + views);
        let finality: f64 = measured.map(|(_, view)| apart(view.proposed, view.last)).sum();
        Measured {
            time,
            finality: finality / views as f64,
            block_time: apart(first.last, last.last) / views as f64,
        }
    })
}
