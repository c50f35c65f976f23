//! Converts between hyper's requests and responses and those of the API.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bitcraps_host::api::route::{
    BODY_BYTES, BODY_TIMEOUT, body_broken, body_too_long, body_too_slow,
};
use bitcraps_host::api::{
    ActiveRequest, Answer, Body, Connection, Failure, IdempotencyKey, Lines, Route, Service,
};
use bytes::Bytes;
use futures_util::future::FutureExt as _;
use http_body_util::{BodyExt as _, Either, Full, LengthLimitError, Limited};
use hyper::body::{Frame, Incoming};
use hyper::header::{
    ACCEPT, ALLOW, CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use hyper::{Request, Response, StatusCode};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::guard::admit;
use super::listen::Handler;
use super::plugin::{PAUSE_FACTOR, ThrottledPlugin};

/// The header with which a client resumes an event stream.
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

/// The number of lines buffered for a slow client.
const BUFFERED_LINES: usize = 16;

pub(crate) type HttpResponse = Response<Either<Full<Bytes>, Streamed>>;

#[derive(Clone)]
pub(super) struct Server {
    pub(super) service: Arc<Service>,
    /// The required bearer token, if any local user can reach the listener.
    pub(super) token: Option<Arc<str>>,
    /// The plugin that this listener serves, if any.
    pub(super) plugin: Option<Arc<ThrottledPlugin>>,
}

impl Server {
    pub(super) fn into_handler(self) -> Handler {
        Arc::new(move |request, connection| self.clone().answer(request, connection).boxed())
    }

    async fn answer(
        self,
        request: Request<Incoming>,
        connection: Arc<Connection>,
    ) -> Result<HttpResponse, Infallible> {
        let (method, target) = (request.method().clone(), request.uri().clone());
        let (answer, active) = match self.handle(request, &connection).await {
            Ok((answer, active)) => (answer, Some(active)),
            Err(answer) => (answer, None),
        };
        self.service.note(method.as_str(), target.path(), &answer);
        Ok(throttled_response(answer, self.plugin.as_ref().map_or(0, |_| PAUSE_FACTOR), active))
    }

    async fn handle(
        &self,
        request: Request<Incoming>,
        connection: &Connection,
    ) -> Result<(Answer, ActiveRequest), Answer> {
        if let Some(token) = &self.token {
            admit(request.headers(), token)?;
        }
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        let header = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
        let route = Route::of(request.method().as_str(), target)?;
        let route = route.heeding(header(ACCEPT), header(LAST_EVENT_ID))?;
        let keys = request.headers().get_all(IdempotencyKey::HEADER);
        let key = IdempotencyKey::from_headers(keys.iter().map(HeaderValue::as_bytes))?;
        let content_type = header(CONTENT_TYPE);
        let body = match route.takes_body(content_type)? {
            true => read_body(request.into_body()).await?,
            false => Bytes::new(),
        };
        let active = connection.begin(&route)?;
        let (key, wait) = (key.as_ref(), active.wait_limit());
        let answer = match &self.plugin {
            None => self.service.answer_with_key(route, &body, key, sleep(wait)).await,
            Some(plugin) => plugin.answer(&self.service, route, &body, key, wait).await,
        };
        Ok((answer, active))
    }
}

/// Reads a request body, with a size limit and a timeout.
pub(crate) async fn read_body(body: Incoming) -> Result<Bytes, Failure> {
    let collected = timeout(BODY_TIMEOUT, Limited::new(body, BODY_BYTES).collect()).await;
    let body = collected.map_err(|_| body_too_slow())?.map_err(|error| {
        if error.is::<LengthLimitError>() { body_too_long() } else { body_broken() }
    })?;
    Ok(body.to_bytes())
}

pub(crate) fn carried(answer: Answer) -> HttpResponse {
    throttled_response(answer, 0, None)
}

/// Converts an answer to a response. After each computed chunk of a stream, it sleeps
/// `pause_factor` times as long as the chunk took.
fn throttled_response(
    answer: Answer,
    pause_factor: u32,
    active: Option<ActiveRequest>,
) -> HttpResponse {
    let retry_after = answer.retry_after();
    let Answer { status, allow, body } = answer;
    let content_type = HeaderValue::from_static(body.content_type());
    let mut response = Response::new(match body {
        Body::Json(text) | Body::Metrics(text) => Either::Left(Full::new(text)),
        Body::Lines(lines) => Either::Right(streamed(lines, pause_factor, active)),
    });
    *response.status_mut() =
        StatusCode::from_u16(status).expect("the host uses valid status codes");
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    if let Some(allow) = allow {
        response.headers_mut().insert(ALLOW, HeaderValue::from_static(allow));
    }
    if let Some(delay) = retry_after {
        response.headers_mut().insert(RETRY_AFTER, delay.as_secs().into());
    }
    if status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}

/// Forwards lines until the stream ends or the client disconnects.
fn streamed(mut lines: Lines, pause_factor: u32, active: Option<ActiveRequest>) -> Streamed {
    let (sender, receiver) = mpsc::channel(BUFFERED_LINES);
    let is_computed = matches!(lines, Lines::Hands(_));
    tokio::spawn(async move {
        loop {
            let started = Instant::now();
            let line = tokio::select! {
                line = lines.next() => line,
                () = sender.closed() => return,
            };
            let Some(line) = line else { return };
            if is_computed && pause_factor > 0 {
                sleep(pause_factor * started.elapsed()).await;
            }
            if sender.send(line).await.is_err() {
                return;
            }
        }
    });
    Streamed { receiver, _active: active }
}

/// A streaming response body.
pub(crate) struct Streamed {
    receiver: mpsc::Receiver<Bytes>,
    _active: Option<ActiveRequest>,
}

impl hyper::body::Body for Streamed {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        self.receiver.poll_recv(context).map(|line| line.map(|line| Ok(Frame::data(line))))
    }
}
