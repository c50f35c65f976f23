//! The consistency of reads: what a client can demand, and the block that a response names.
//!
//! A `Reader` records the block of each query that goes into a response. `Progress` follows the
//! node's final blocks, and `Barriers` finds a height that covers every write before a fresh read.

pub(super) mod barrier;
mod budget;
pub(super) mod progress;
pub(super) mod reader;

use std::time::Duration;

use bitcraps_protocol::block::BlockHash;

use super::query_string::{numeric, parameters};

/// The consistency level of a read. The default accepts the node's latest block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Consistency {
    /// The lowest acceptable height.
    pub min_height: Option<u64>,
    /// Whether the read must include every write that was final anywhere before it began.
    pub fresh: bool,
}

impl Consistency {
    /// A linearizable read. It costs a transaction, for which the node's account needs a chip.
    pub const FRESH: Self = Self { min_height: None, fresh: true };

    /// Demands the block at `height`, or a later one.
    pub const fn at_least(height: u64) -> Self {
        Self { min_height: Some(height), fresh: false }
    }

    /// Returns the parameters for a query string; empty for the default.
    pub fn query(self) -> String {
        let pairs = [
            self.min_height.map(|height| format!("min_height={height}")),
            self.fresh.then(|| "fresh=true".into()),
        ];
        pairs.into_iter().flatten().collect::<Vec<_>>().join("&")
    }

    /// Splits a query string into its demand and its other parameters.
    pub(super) fn split(query: &str) -> (Self, String) {
        let is_own = |pair: &&str| {
            parameters(pair).any(|(name, value)| Self::of_parameter(&name, &value).is_some())
        };
        let (own, rest): (Vec<_>, Vec<_>) = query.split('&').partition(is_own);
        (Self::parse(&own.join("&")), rest.join("&"))
    }

    /// Refuses nothing, because released nodes ignore both parameters. The strictest repeat wins.
    fn parse(query: &str) -> Self {
        let mut demand = Self::default();
        for (name, value) in parameters(query) {
            if let Some(Ok(part)) = Self::of_parameter(&name, &value) {
                demand.fresh |= part.fresh;
                demand.min_height = demand.min_height.max(part.min_height);
            }
        }
        demand
    }

    /// Returns the demand of one parameter, or why its value is invalid. `None` for other names.
    pub(super) fn of_parameter(name: &str, value: &str) -> Option<Result<Self, &'static str>> {
        Some(match name {
            "min_height" => {
                numeric(value).map(Self::at_least).map_err(|_| "it is not a block height")
            }
            "fresh" => match &*value.to_lowercase() {
                "" | "true" | "1" | "yes" => Ok(Self::FRESH),
                "false" | "0" | "no" => Ok(Self::default()),
                _ => Err("it is neither true nor false"),
            },
            _ => return None,
        })
    }
}

/// The final block whose state a response shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BlockStamp {
    /// Its height.
    pub height: u64,
    /// Its hash.
    pub hash: BlockHash,
    /// Its age at the time of the response, by the node's clock. That is up to about 20 seconds on
    /// an idle network.
    pub age: Duration,
}

impl BlockStamp {
    pub(super) const HEIGHT: &str = "bitcraps-height";
    pub(super) const HASH: &str = "bitcraps-block";
    pub(super) const AGE: &str = "bitcraps-age-ms";

    /// Reads a response's headers, given a lookup by lowercase name.
    pub fn from_headers<'a>(header: impl Fn(&str) -> Option<&'a str>) -> Option<Self> {
        Some(Self {
            height: header(Self::HEIGHT)?.parse().ok()?,
            hash: header(Self::HASH)?.parse().ok()?,
            age: Duration::from_millis(header(Self::AGE)?.parse().ok()?),
        })
    }

    /// Returns the response headers, with lowercase names.
    pub fn headers(self) -> impl Iterator<Item = (&'static str, String)> {
        [
            (Self::HEIGHT, self.height.to_string()),
            (Self::HASH, self.hash.to_string()),
            (Self::AGE, self.age.as_millis().to_string()),
        ]
        .into_iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ApiRequest;

    fn get(target: &str) -> Result<ApiRequest, u16> {
        ApiRequest::parse("GET", &format!("/v1/{target}")).map_err(|answer| answer.status)
    }

    #[test]
    fn demand_combines_with_the_parameters_of_a_route() {
        let both = Consistency { min_height: Some(7), fresh: true };
        for (target, plain, demand) in [
            ("status?fresh", "status", Consistency::FRESH),
            ("status?fresh=1", "status", Consistency::FRESH),
            ("blocks?min_height=7&from=2", "blocks?from=2", Consistency::at_least(7)),
            (
                &format!("history?player=a%26fresh&{}", both.query()),
                "history?player=a%26fresh",
                both,
            ),
        ] {
            let expected = ApiRequest::Consistent(Box::new(get(plain).unwrap()), demand);
            assert_eq!(get(target), Ok(expected));
        }
        assert_eq!(get("activity?fresh=false"), Ok(ApiRequest::Activity(0)));
    }

    #[test]
    fn malformed_or_repeated_demand_is_not_refused() {
        for query in ["fresh=1798866557", "min_height", "min_height=-1"] {
            assert_eq!(get(&format!("tables?{query}")), Ok(ApiRequest::Tables), "{query}");
        }
        let strictest = Consistency { min_height: Some(7), fresh: true };
        assert_eq!(Consistency::parse("fresh&fresh=false&min_height=7&min_height=2"), strictest);
    }

    /// A page of any origin may hold the token for events, and must not cause transactions.
    #[test]
    fn other_routes_take_no_demand() {
        assert_eq!(get("events?fresh"), Err(400));
        assert_eq!(get("metrics?fresh=yes"), Ok(ApiRequest::Metrics));
    }

    #[test]
    fn demand_does_not_exempt_a_plugin_from_throttling() {
        assert!(!get("history?min_height=0").unwrap().is_mostly_idle());
    }
}
