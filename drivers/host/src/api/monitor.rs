//! The routes of the monitoring listener: health probes and metrics.

use bitcraps_api::{CauseCode, Code, RequestError};

use super::{Answer, Probe};
use crate::runtime::Handle;

/// Handles a request to the listener that serves only health probes and metrics. `node` is the
/// node's handle or, while it has none, the name of its startup phase.
pub fn monitor(method: &str, path: &str, node: Result<&Handle, &str>) -> Answer {
    let probe = match path {
        "/metrics" => None,
        "/health" => Some(Probe::Live),
        "/ready" => Some(Probe::Ready),
        path => match path.strip_prefix("/health/").and_then(Probe::named) {
            Some(probe) => Some(probe),
            None => {
                let message =
                    "the paths are /health/live, /health/ready, /health/startup and /metrics";
                return RequestError::new(Code::NotFound, CauseCode::NO_SUCH_PATH, message).into();
            }
        },
    };
    if !matches!(method, "GET" | "HEAD") {
        let failure = RequestError::new(
            Code::MethodNotAllowed,
            CauseCode::WRONG_METHOD,
            "only GET and HEAD are allowed",
        );
        return Answer { allow: Some("GET, HEAD"), ..Answer::from(failure) };
    }
    match probe {
        None => Answer::metrics(node.map_or_else(|_| "# EOF\n".to_owned(), Handle::metrics)),
        Some(probe) => probe.examine_at(node.ok(), node.err().unwrap_or_default()).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starting_node_is_live_and_not_ready() {
        let status = |path: &str| monitor("GET", path, Err("starting")).status;
        let paths = ["/health", "/health/live", "/ready", "/health/ready", "/health/startup"];
        assert_eq!(paths.map(status), [200, 200, 503, 503, 503]);
        assert_eq!(["/metrics", "/", "/health/", "/v1/status"].map(status), [200, 404, 404, 404]);
        let refused = monitor("POST", "/health", Err("starting"));
        assert_eq!((refused.status, refused.allow), (405, Some("GET, HEAD")));
    }
}
