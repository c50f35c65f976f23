//! BitCraps links over iroh: dial by key, hole punching and relays.
