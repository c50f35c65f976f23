//! The state of the Bluetooth radio, as `status` and `doctor` show it.

use bitcraps_api::{AdapterView, BluetoothView, NearbyNodeView};

use super::words;

/// Maximum number of nearby nodes that are listed.
const LISTED: usize = 12;

/// Formats the radio of a node of `network` for `status`.
pub(crate) fn status(view: &BluetoothView, network: &str) -> String {
    let mut text = String::new();
    for (index, line) in lines(view, Some(network)).iter().enumerate() {
        words::line(&mut text, if index == 0 { "bluetooth" } else { "" }, line);
    }
    text
}

/// Describes the adapters, the nearby nodes and the problems, which start with `warning: `.
pub(crate) fn lines(view: &BluetoothView, network: Option<&str>) -> Vec<String> {
    let mut lines: Vec<String> = view.adapters.iter().map(adapter).collect();
    if lines.is_empty() && view.failure.is_none() {
        lines.push("waiting for the system's Bluetooth service".into());
    }
    lines.extend(view.limitation.clone());
    lines.extend(view.nearby.iter().take(LISTED).map(|node| nearby(node, network)));
    if view.nearby.len() > LISTED {
        lines.push(format!("nearby: {} more", view.nearby.len() - LISTED));
    }
    if view.nearby.is_empty() && view.adapters.iter().any(|adapter| adapter.scanning) {
        lines.push(
            "no node is advertising nearby: the host must run Linux, and guests need this \
             program, not a browser"
                .into(),
        );
    }
    lines.extend(view.problems().iter().map(|problem| format!("warning: {problem}")));
    lines
}

fn adapter(view: &AdapterView) -> String {
    if !view.on {
        return format!("{}: off", view.name);
    }
    let not = |is_active| if is_active { "" } else { "not " };
    format!(
        "{}: on, {}scanning, {}advertising",
        view.name,
        not(view.scanning),
        not(view.advertising)
    )
}

fn nearby(view: &NearbyNodeView, own: Option<&str>) -> String {
    let network = match own.is_some_and(|own| own.starts_with(&view.network)) {
        true => "this network".to_owned(),
        false => format!("network {}", view.network),
    };
    let signal = view.rssi.map(|rssi| format!(" ({rssi} dBm)")).unwrap_or_default();
    format!("nearby: node {} of {network}, at {}{signal}", view.node, view.device)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn adapters_nodes_and_problems_are_listed() {
        let view = json!({
            "adapters": [
                {"name": "hci0", "on": true, "scanning": true, "advertising": false,
                 "advertising_problem": "refused; update"},
                {"name": "hci1", "on": false, "scanning": false, "advertising": false,
                 "power_problem": "off; switch it on"},
            ],
            "nearby": [
                {"node": "01", "network": "aa", "device": "A", "rssi": -60},
                {"node": "02", "network": "bb", "device": "B"},
            ],
            "frames_sent": 0,
            "bytes_sent": 0,
        });
        assert_eq!(
            lines(&serde_json::from_value(view).unwrap(), Some("aa77")),
            [
                "hci0: on, scanning, not advertising",
                "hci1: off",
                "nearby: node 01 of this network, at A (-60 dBm)",
                "nearby: node 02 of network bb, at B",
                "warning: hci0: refused; update",
                "warning: hci1: off; switch it on",
            ]
        );
    }
}
