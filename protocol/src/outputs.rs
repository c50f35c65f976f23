//! The output queues of state machines.

use alloc::collections::VecDeque;

/// The capacity that a queue retains when it is empty.
const USUAL_OUTPUTS: usize = 64;

/// Takes the next output. Frees the room of a burst, such as a broadcast's output for each link.
pub(crate) fn pop<T>(queue: &mut VecDeque<T>) -> Option<T> {
    if queue.is_empty() {
        queue.shrink_to(USUAL_OUTPUTS);
    }
    queue.pop_front()
}
