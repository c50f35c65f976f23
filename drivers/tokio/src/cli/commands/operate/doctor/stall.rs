//! Adds a running node's own diagnosis, which overrides what can be guessed from its files.

use bitcraps_api::ConditionView;
use bitcraps_host::api::CheckView;

pub(super) fn amend(condition: &ConditionView, checks: &mut Vec<CheckView>) {
    if let Some(stall) = &condition.stall {
        let name = if stall.is_disk() { "disk" } else { "progress" };
        let mut failed = CheckView::failed(name, stall.description.clone(), None, &stall.next);
        match checks.iter_mut().find(|check| check.name == name) {
            Some(space) => {
                failed.state = format!("{}; {}", failed.state, space.state);
                *space = failed;
            }
            None => checks.push(failed),
        }
    }
    if let Some(ahead) = &condition.block_time_ahead {
        // This also explains files with timestamps in the future.
        checks.retain(|check| check.name != "time" && (check.name != "clock" || check.ok));
        checks.push(CheckView::failed("time", ahead.description.clone(), None, &ahead.next));
    }
}
