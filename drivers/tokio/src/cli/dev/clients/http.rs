//! Plain requests to a node's API. Unlike the Rust client, they hide no wrong response behind a
//! check or a retry.

use std::path::Path;
use std::time::Duration;

use bitcraps_host::api::{BlockStamp, IdempotencyKey, SOCKET_NAME};
use bitcraps_tokio_node::sys::connect;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::history::{Demand, Outcome, Payment};

/// Longer than a node's own longest wait.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// A response. Its body is null if the connection broke or timed out.
#[derive(Default)]
pub(super) struct Response {
    pub(super) body: Value,
    pub(super) block: Option<BlockStamp>,
}

impl Response {
    pub(super) fn outcome(&self) -> Outcome {
        match self.body["height"].as_u64() {
            Some(height) if self.body["state"] == "final" => Outcome::Final { height },
            _ if self.field("effect").as_deref() == Some("none") => Outcome::None,
            _ => Outcome::Unknown,
        }
    }

    pub(super) fn error(&self) -> Option<String> {
        let text = ["message", "reason", "waiting_for"].into_iter().find_map(|it| self.field(it));
        text.or_else(|| self.body.is_null().then(|| "no response".into()))
    }

    /// Returns a string of the error, or else of the result.
    pub(super) fn field(&self, name: &str) -> Option<String> {
        self.body.get("error").unwrap_or(&self.body)[name].as_str().map(Into::into)
    }
}

/// Submits a payment and waits for it. Returns `None` if the node is down, and nothing was sent.
pub(super) async fn pay(node: &Path, payment: &Payment) -> Option<Response> {
    let mut request = Request::post("/v1/transactions").header(CONTENT_TYPE, "application/json");
    if let Some(key) = &payment.key {
        request = request.header(IdempotencyKey::HEADER, key);
    }
    let operation = json!({ "type": "transfer", "to": payment.to, "amount": payment.amount });
    send(node, request, json!({ "operation": operation, "wait": true }).to_string().into()).await
}

/// Reads an account. Returns `None` if the node is down.
pub(super) async fn read(node: &Path, account: &str, demand: Demand) -> Option<Response> {
    let query = match demand {
        // As the control of the check, it must also succeed on a node that is cut off.
        Demand::Ordinary => "?stale".into(),
        Demand::MinHeight(height) => format!("?min_height={height}"),
        Demand::Fresh => "?fresh".into(),
    };
    send(node, Request::get(format!("/v1/accounts/{account}{query}")), Bytes::new()).await
}

async fn send(node: &Path, request: Builder, body: Bytes) -> Option<Response> {
    let stream = connect(&node.join(SOCKET_NAME)).await.ok()?;
    let exchange = async {
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let request = request.header(HOST, "localhost").body(Full::new(body))?;
        let response = sender.send_request(request).await?;
        let block = BlockStamp::from_headers(|name| response.headers().get(name)?.to_str().ok());
        let body = serde_json::from_slice(&response.into_body().collect().await?.to_bytes())?;
        anyhow::Ok(Response { body, block })
    };
    Some(timeout(REQUEST_TIMEOUT, exchange).await.ok().and_then(Result::ok).unwrap_or_default())
}
