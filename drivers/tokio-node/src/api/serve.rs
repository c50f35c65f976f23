//! Converts between hyper's requests and responses and those of the API.

use std::convert::Infallible;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};

use bitcraps_api::RequestError;
use bitcraps_host::api::route::{
    BODY_BYTES, BODY_TIMEOUT, KEEP_ALIVE_INTERVAL, STREAM_HEADERS, oversized_body, slow_body,
    truncated_body,
};
use bitcraps_host::api::{
    ActiveRequest, Answer, ApiResponse, Body, Call, Caller, Connection, Head, Header, Lines,
    Service,
};
use bytes::Bytes;
use futures_util::future::FutureExt as _;
use http_body_util::{BodyExt as _, Either, Full, LengthLimitError, Limited};
use hyper::body::{Frame, Incoming};
use hyper::header::{
    ACCESS_CONTROL_ALLOW_ORIGIN, ALLOW, CONTENT_TYPE, HeaderMap, HeaderValue, RETRY_AFTER,
    WWW_AUTHENTICATE,
};
use hyper::{Request, Response, StatusCode};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::guard::{admit, admit_reader, split_events_token};
use super::listen::Handler;
use super::plugin::{PAUSE_FACTOR, ThrottledPlugin};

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
        let reader = self.token.as_ref().and_then(|_| split_events_token(&method, &target));
        let admitted = match (&self.token, &reader) {
            (None, _) => Ok(()),
            (Some(token), None) => admit(request.headers(), token),
            (Some(token), Some((given, _))) => admit_reader(request.headers(), given, token),
        };
        let is_reader = reader.is_some() && admitted.is_ok();
        let path_and_query = target.path_and_query().map_or("", |target| target.as_str());
        let path_and_query = reader.as_ref().map_or(path_and_query, |(_, rest)| rest);
        let handled = match admitted {
            Ok(()) => self.handle(request, path_and_query, &connection).await,
            Err(failure) => Err(failure.into()),
        };
        let (served, active) = match handled {
            Ok((served, active)) => (served, Some(active)),
            Err(answer) => (answer.into(), None),
        };
        let (headers, answer) = (served.headers(), served.answer);
        self.service.note(method.as_str(), target.path(), &answer);
        let pause_factor = self.plugin.as_ref().map_or(0, |_| PAUSE_FACTOR);
        let mut response = throttled_response(answer, pause_factor, active);
        for (name, value) in headers {
            let value = HeaderValue::try_from(value).expect("the values are printable ASCII");
            response.headers_mut().append(name, value);
        }
        if is_reader {
            // The token is the only credential, so a page that has it may be of any origin.
            let any = HeaderValue::from_static("*");
            response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, any);
        }
        Ok(response)
    }

    async fn handle(
        &self,
        request: Request<Incoming>,
        target: &str,
        connection: &Connection,
    ) -> Result<(ApiResponse, ActiveRequest), Answer> {
        let (parts, body) = request.into_parts();
        let head = Head::parse(parts.method.as_str(), target, &header_list(&parts.headers))?;
        let body = read_body(body).await?;
        head.check_body(&body)?;
        let Head { request: route, key, .. } = head;
        let active = connection.start(&route)?;
        let call = Call::new(Caller::Owner, &body).key(key.as_ref());
        let answer = match &self.plugin {
            None => self.service.serve(route, call, sleep(active.wait_limit())).await,
            Some(plugin) => plugin.answer(&self.service, route, call, active.wait_limit()).await,
        };
        Ok((answer, active))
    }
}

/// Lists headers for [`Head`].
fn header_list(headers: &HeaderMap) -> Vec<Header<'_>> {
    headers.iter().map(|(name, value)| (name.as_str(), value.as_bytes())).collect()
}

/// Checks a request to a route outside `/v1`, which has neither parameters nor guards.
pub(crate) fn check_plain(request: &Request<Incoming>) -> Result<(), RequestError> {
    let target = request.uri().path_and_query().map_or("", |target| target.as_str());
    Head::check_plain(request.method().as_str(), target, &header_list(request.headers()))
}

/// Reads a request body, with a size limit and a timeout.
pub(crate) async fn read_body(body: Incoming) -> Result<Bytes, RequestError> {
    let collected = timeout(BODY_TIMEOUT, Limited::new(body, BODY_BYTES).collect()).await;
    let body = collected.map_err(|_| slow_body())?.map_err(|error| {
        if error.is::<LengthLimitError>() { oversized_body() } else { truncated_body() }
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
    let is_stream = matches!(body, Body::Lines(_));
    let mut response = Response::new(match body {
        Body::Json(text) | Body::Metrics(text) => Either::Left(Full::new(text)),
        Body::Lines(lines) => Either::Right(streamed(lines, pause_factor, active)),
    });
    *response.status_mut() =
        StatusCode::from_u16(status).expect("the host uses valid status codes");
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    if is_stream {
        for (name, value) in STREAM_HEADERS {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
    }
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
    let keep_alive = lines.keep_alive();
    tokio::spawn(async move {
        loop {
            let started = Instant::now();
            let mut next = pin!(lines.next());
            let line = loop {
                tokio::select! {
                    line = &mut next => break line,
                    () = sender.closed() => return,
                    () = sleep(KEEP_ALIVE_INTERVAL), if keep_alive.is_some() => {
                        // A full buffer has something to send already.
                        let _ = keep_alive.clone().map(|comment| sender.try_send(comment));
                    }
                }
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
