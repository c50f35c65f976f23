//! `nearby`: networks, tables and nodes on the local network and over Bluetooth.

use std::time::Duration;

use bitcraps_host::net::lan;
use bitcraps_host::net::lan::{Found, Tables};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_tokio_node::radio;
use bitcraps_tokio_node::radio::Heard;
use serde::Serialize;

use crate::cli::output::Output;
use crate::cli::output::names::short;

#[derive(Serialize)]
struct NearbyView {
    networks: Vec<NetworkView>,
    /// The reason the Bluetooth scan failed, if it did.
    no_bluetooth: Option<String>,
}

#[derive(Serialize)]
struct NetworkView {
    /// The network id; only a prefix if it was discovered over Bluetooth alone.
    network: String,
    /// The name its nodes advertise, unverified. Not advertised over Bluetooth.
    name: Option<String>,
    /// Its open tables, according to the node that reports the most.
    tables: TablesView,
    nodes: Vec<NodeView>,
    /// The command that takes the host's code, if a node is in Bluetooth range.
    #[serde(skip_serializing_if = "Option::is_none")]
    join_command: Option<&'static str>,
}

#[derive(Default, Serialize)]
struct TablesView {
    open: u32,
    /// A subset of the tables; empty if discovered over Bluetooth alone.
    named: Vec<TableView>,
}

#[derive(Serialize)]
struct TableView {
    id: u32,
    name: String,
}

#[derive(Serialize)]
struct NodeView {
    node: String,
    /// The node's TCP listen addresses.
    addresses: Vec<String>,
    /// Its Bluetooth device and signal strength in dBm.
    #[serde(skip_serializing_if = "Option::is_none")]
    device: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rssi: Option<i16>,
}

pub(crate) async fn run(seconds: u64, output: Output) -> anyhow::Result<()> {
    output.words(&format!("searching for {seconds} s …"))?;
    let span = Duration::from_secs(seconds);
    let found = tokio::task::spawn_blocking(move || lan::look_around(span));
    let (found, heard) = tokio::join!(found, radio::look_around(span));
    let mut view = by_network(found??);
    match heard {
        Ok(heard) => add_bluetooth(&mut view, heard),
        Err(reason) => view.no_bluetooth = Some(reason),
    }
    output.answer(&view, || words(&view))
}

impl TablesView {
    /// Adopts another node's report if it lists more tables.
    fn merge(&mut self, tables: Tables) {
        if (tables.open, tables.named.len()) > (self.open, self.named.len()) {
            let named = tables.named.into_iter().map(|(id, name)| TableView { id, name });
            *self = Self { open: tables.open, named: named.collect() };
        }
    }
}

fn by_network(found: Vec<Found>) -> NearbyView {
    let mut networks: SortedMap<_, NetworkView> = SortedMap::new();
    for Found { network, name, node, tables, addresses } in found {
        let known = networks.entry((network.clone(), name.clone())).or_insert_with(|| {
            let (name, tables) = (Some(name), TablesView::default());
            NetworkView { network, name, tables, nodes: Vec::new(), join_command: None }
        });
        let addresses = addresses.iter().map(ToString::to_string).collect();
        known.nodes.push(NodeView { node, addresses, device: None, rssi: None });
        known.tables.merge(tables);
    }
    NearbyView { networks: networks.into_values().collect(), no_bluetooth: None }
}

/// Merges Bluetooth results, which carry only id and key prefixes and a count of open tables.
fn add_bluetooth(view: &mut NearbyView, heard: Vec<Heard>) {
    for Heard { network, node, tables, device, rssi } in heard {
        let index = view.networks.iter().position(|known| known.network.starts_with(&network));
        let index = index.unwrap_or_else(|| {
            let (nodes, tables) = (Vec::new(), TablesView::default());
            view.networks.push(NetworkView {
                network,
                name: None,
                tables,
                nodes,
                join_command: None,
            });
            view.networks.len() - 1
        });
        let known = &mut view.networks[index];
        known.join_command = Some("bitcraps join CODE --bluetooth on");
        let addresses = Vec::new();
        known.nodes.push(NodeView { node, addresses, device: Some(device), rssi });
        // Prefer a report with names to a bare count.
        if known.tables.named.is_empty() {
            known.tables.merge(Tables { open: tables.into(), named: Vec::new() });
        }
    }
}

const MACOS_PERMISSION: &str =
    "your terminal may need permission in System Settings, Privacy & Security, Local Network";

fn words(view: &NearbyView) -> String {
    let mut lines = Vec::new();
    if view.networks.is_empty() {
        lines.push("no networks found; ask a friend for a ticket".to_owned());
        lines.extend(cfg!(target_os = "macos").then(|| MACOS_PERMISSION.to_owned()));
    }
    for NetworkView { network, name, tables, nodes, join_command } in &view.networks {
        let name = name.as_ref().map_or("unnamed".to_owned(), |name| format!("\"{name}\""));
        let how = match join_command {
            Some(command) => format!("ask its host for the code, and run: {command}"),
            None => "ask one of its players for a ticket".into(),
        };
        lines.push(format!("{name} ({}): to play, {how}", short(network)));
        lines.extend(tables.named.iter().map(|it| format!("  table {}  {}", it.id, it.name)));
        let others = (tables.open as usize).saturating_sub(tables.named.len());
        if others > 0 {
            let more = if tables.named.is_empty() { "" } else { " more" };
            let tables = if others == 1 { "table" } else { "tables" };
            lines.push(format!("  {others}{more} open {tables}"));
        }
        for NodeView { node, addresses, device, rssi } in nodes {
            let rssi = rssi.map_or(String::new(), |rssi| format!(" ({rssi} dBm)"));
            let device = device.iter().map(|device| format!("Bluetooth {device}{rssi}"));
            let endpoints: Vec<String> = addresses.iter().cloned().chain(device).collect();
            lines.push(format!("  {node}  {}", endpoints.join(", ")));
        }
    }
    lines.extend(view.no_bluetooth.iter().map(|reason| format!("Bluetooth unavailable: {reason}")));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(network: &str, node: &str, tables: &[&str]) -> Found {
        let named = (1..).zip(tables.iter().map(|name| (*name).to_owned()));
        Found {
            network: network.into(),
            name: "friends".into(),
            node: node.into(),
            tables: Tables { open: tables.len() as u32, named: named.take(2).collect() },
            addresses: vec!["192.0.2.1:7711".parse().unwrap()],
        }
    }

    #[test]
    fn nodes_and_tables_are_shown_under_their_network() {
        let tables = ["kitchen", "garden", "roof", "bar"];
        let found = [found("00ff", "a", &tables[..1]), found("11ee", "b", &[])].into_iter();
        let found = found.chain([self::found("00ff", "c", &tables)]);
        assert_eq!(
            words(&by_network(found.collect())),
            "\"friends\" (00ff): to play, ask one of its players for a ticket\n  table 1  \
             kitchen\n  table 2  garden\n  2 more open tables\n  a  192.0.2.1:7711\n  c  192.0.2.1:7711\n\
             \"friends\" (11ee): to play, ask one of its players for a ticket\n  b  192.0.2.1:7711"
        );
    }

    #[test]
    fn bluetooth_results_are_merged_by_network_prefix() {
        let mut view = by_network(vec![found("00ff", "a", &["kitchen"])]);
        let heard = |network: &str| Heard {
            network: network.into(),
            node: "b".into(),
            tables: 1,
            device: "AA:BB".into(),
            rssi: Some(-60),
        };
        add_bluetooth(&mut view, vec![heard("00"), heard("11")]);
        let how = "to play, ask its host for the code, and run: bitcraps join CODE --bluetooth on";
        assert_eq!(
            words(&view).lines().collect::<Vec<_>>(),
            [
                &format!("\"friends\" (00ff): {how}"),
                "  table 1  kitchen",
                "  a  192.0.2.1:7711",
                "  b  Bluetooth AA:BB (-60 dBm)",
                &format!("unnamed (11): {how}"),
                "  1 open table",
                "  b  Bluetooth AA:BB (-60 dBm)",
            ]
        );
    }
}
