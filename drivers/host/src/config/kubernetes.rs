//! Recognises the variables that Kubernetes sets in a pod for each Service of its namespace.
//!
//! For a Service called `bitcraps` or `bitcraps-web`, they have the prefix of this program's
//! settings (see `pkg/kubelet/envvars` in Kubernetes).

/// Returns whether a variable describes a Service. `name` is the part after `BITCRAPS_`.
pub(super) fn is_service_variable(name: &str, value: &str) -> bool {
    let words: Vec<&str> = name.split('_').collect();
    let is_service = |pair: &[&str]| matches!(pair, ["SERVICE", "HOST" | "PORT"]);
    let is_port = |triple: &[&str]| matches!(triple, ["PORT", _, "TCP" | "UDP" | "SCTP"]);
    let is_url = matches!(value.split_once("://"), Some(("tcp" | "udp" | "sctp", _)));
    words.windows(2).any(is_service)
        || words.windows(3).any(is_port)
        || (words.last() == Some(&"PORT") && is_url)
}

#[cfg(test)]
mod tests {
    use crate::config::{Overrides, Settings};

    #[test]
    fn service_variables_are_not_settings() {
        let loaded = |pairs: &[(&str, &str)]| {
            let variables =
                pairs.iter().map(|(name, value)| (format!("BITCRAPS_{name}"), (*value).into()));
            Settings::load(Overrides::without_data_dir(), variables)
        };
        let service = [
            ("PORT", "tcp://10.0.0.1:7711"),
            ("PORT_7711_TCP", "tcp://10.0.0.1:7711"),
            ("PORT_7711_TCP_ADDR", "10.0.0.1"),
            ("SERVICE_HOST", "10.0.0.1"),
            ("SERVICE_PORT_PEERS", "7711"),
            ("WEB_PORT", "tcp://10.0.0.2:7713"),
            ("0_SERVICE_PORT", "7711"),
        ];
        assert_eq!(loaded(&service).unwrap(), loaded(&[]).unwrap());
        assert_eq!(loaded(&[("PORT", "9")]).unwrap().settings.listen.value.unwrap().port(), 9);
        assert!(loaded(&[("PORT", "nine")]).is_err());
    }
}
