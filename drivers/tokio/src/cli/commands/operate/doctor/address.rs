//! Checks of the addresses at which other devices reach the node and its page.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use bitcraps_api::ConditionView;
use bitcraps_host::api::CheckView;
use bitcraps_host::config::Settings;
use bitcraps_host::net::interfaces::{is_ipv6_only, local_addresses};
use bitcraps_protocol::collections::SortedMap;

use super::{Finding, check};
use crate::cli::night::reach::{self, LinkAddress};

/// Lists the machine's addresses. Having none is no failure, because a node may run offline.
pub(super) fn addresses(config: &Settings) -> CheckView {
    let listeners = [config.listen.value, config.web.value];
    let is_ipv6_only = is_ipv6_only();
    let has_ipv6 = is_ipv6_only || listeners.iter().flatten().any(SocketAddr::is_ipv6);
    let wildcard =
        if has_ipv6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
    let addresses: Vec<_> = local_addresses(wildcard).iter().map(reach::describe).collect();
    let has_ipv4_wildcard = listeners.iter().flatten().any(|at| at.ip() == Ipv4Addr::UNSPECIFIED);
    let state = match addresses.len() {
        _ if is_ipv6_only && has_ipv4_wildcard => format!(
            "{}; warning: {}; replace 0.0.0.0 with [::] in `listen` and `web`",
            addresses.join(", "),
            reach::WRONG_FAMILY
        ),
        0 => "this computer is not on any network".into(),
        1 => addresses.concat(),
        _ => format!("{}; links and tickets use the first by default", addresses.join(", ")),
    };
    check("addresses", Ok(state))
}

/// Checks the address in links, if they open the node's own page directly.
pub(super) fn link(
    condition: &ConditionView,
    metrics: &SortedMap<String, f64>,
) -> Option<CheckView> {
    let page = condition.link_page.as_deref()?;
    let listeners = metrics.iter().filter_map(|(name, count)| {
        let labels = name.strip_prefix("bitcraps_remote_connections_total{listener=\"")?;
        Some((labels.strip_suffix("\"}")?.parse().ok()?, *count as u64))
    });
    let address = LinkAddress::of_page(page, &listeners.collect())?;
    Some(check("link", finding(page, &address)))
}

fn finding(page: &str, address: &LinkAddress) -> Finding {
    if address.is_offline() && address.lacks_ipv6() {
        let state = format!("{page} works only on this computer: {}", reach::WRONG_FAMILY);
        return Err((state, reach::IPV6_ADVICE));
    }
    if address.is_offline() {
        return Err((format!("{page} {}", reach::OFFLINE), reach::OFFLINE_ADVICE));
    }
    Ok(if address.is_loopback() {
        format!("{page} works only on this computer, as configured")
    } else if address.remote_connections > 0 {
        format!("{page}; other devices have connected")
    } else {
        format!("{page}. {}", address.usual_causes().join(" "))
    })
}
