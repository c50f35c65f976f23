//! Sampling for tests that sweep over many similar cases.

/// Returns every `sampled`th case, or all of them in an exhaustive run.
pub fn sample<I: Iterator>(cases: I, sampled: usize) -> core::iter::StepBy<I> {
    cases.step_by(step(sampled))
}

/// Returns `sampled`, or 1 in an exhaustive run.
pub fn step(sampled: usize) -> usize {
    choose(sampled, 1)
}

/// Returns `quick`, or `exhaustive` if `BITCRAPS_EXHAUSTIVE` is set, as in `.ci/long sweeps`.
pub fn choose<T>(quick: T, exhaustive: T) -> T {
    if std::env::var_os("BITCRAPS_EXHAUSTIVE").is_some() { exhaustive } else { quick }
}
