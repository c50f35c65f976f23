//! Translates between hyper's requests and responses and those of the API.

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
use super::listen::Answers;
use super::plugin::{REST, Visitor};

/// Names the last event that the reader of a stream has seen.
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

/// Lines that wait for a slow reader.
const LINES: usize = 16;

pub(crate) type Carried = Response<Either<Full<Bytes>, Streamed>>;

/// Answers the requests of one listener.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) service: Arc<Service>,
    /// What a request must show, if anybody on this machine can make one.
    pub(super) token: Option<Arc<str>>,
    /// The program that it serves, if that has some rights only.
    pub(super) visitor: Option<Arc<Visitor>>,
}

impl Server {
    /// The same for a listener.
    pub(super) fn answers(self) -> Answers {
        Arc::new(move |request, connection| self.clone().answer(request, connection).boxed())
    }

    async fn answer(
        self,
        request: Request<Incoming>,
        connection: Arc<Connection>,
    ) -> Result<Carried, Infallible> {
        let (method, target) = (request.method().clone(), request.uri().clone());
        let (answer, active) = match self.find(request, &connection).await {
            Ok((answer, active)) => (answer, Some(active)),
            Err(answer) => (answer, None),
        };
        self.service.note(method.as_str(), target.path(), &answer);
        Ok(carried_at(answer, self.visitor.as_ref().map_or(0, |_| REST), active))
    }

    async fn find(
        &self,
        request: Request<Incoming>,
        connection: &Connection,
    ) -> Result<(Answer, ActiveRequest), Answer> {
        if let Some(token) = &self.token {
            admit(request.headers(), token)?;
        }
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        let said = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
        let route = Route::of(request.method().as_str(), target)?;
        let route = route.heeding(said(ACCEPT), said(LAST_EVENT_ID))?;
        let keys = request.headers().get_all(IdempotencyKey::HEADER);
        let key = IdempotencyKey::from_headers(keys.iter().map(HeaderValue::as_bytes))?;
        let content_type = said(CONTENT_TYPE);
        let body = match route.takes_body(content_type)? {
            true => read(request.into_body()).await?,
            false => Bytes::new(),
        };
        let active = connection.begin(&route)?;
        let (key, wait) = (key.as_ref(), active.wait_limit());
        let answer = match &self.visitor {
            None => self.service.answer_with_key(route, &body, key, sleep(wait)).await,
            Some(visitor) => visitor.answer(&self.service, route, &body, key, wait).await,
        };
        Ok((answer, active))
    }
}

/// A request's body, bounded in bytes and time.
async fn read(body: Incoming) -> Result<Bytes, Failure> {
    let collected = timeout(BODY_TIMEOUT, Limited::new(body, BODY_BYTES).collect()).await;
    let body = collected.map_err(|_| body_too_slow())?.map_err(|error| {
        if error.is::<LengthLimitError>() { body_too_long() } else { body_broken() }
    })?;
    Ok(body.to_bytes())
}

pub(crate) fn carried(answer: Answer) -> Carried {
    carried_at(answer, 0, None)
}

/// The same with rests between parts that are computed, each so many times as long as the part took.
fn carried_at(answer: Answer, rest: u32, active: Option<ActiveRequest>) -> Carried {
    let retry_after = answer.retry_after();
    let Answer { status, allow, body } = answer;
    let content_type = HeaderValue::from_static(body.content_type());
    let mut response = Response::new(match body {
        Body::Json(text) | Body::Metrics(text) => Either::Left(Full::new(text)),
        Body::Lines(lines) => Either::Right(streamed(lines, rest, active)),
    });
    *response.status_mut() = StatusCode::from_u16(status).expect("the host knows HTTP's");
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

/// Lines as they become known, until they or their reader have come to an end.
fn streamed(mut lines: Lines, rest: u32, active: Option<ActiveRequest>) -> Streamed {
    let (sender, receiver) = mpsc::channel(LINES);
    let is_computed = matches!(lines, Lines::Hands(_));
    tokio::spawn(async move {
        loop {
            let begun = Instant::now();
            let line = tokio::select! {
                line = lines.next() => line,
                () = sender.closed() => return,
            };
            let Some(line) = line else { return };
            if is_computed && rest > 0 {
                sleep(rest * begun.elapsed()).await;
            }
            if sender.send(line).await.is_err() {
                return;
            }
        }
    });
    Streamed { receiver, _active: active }
}

/// Lines on their way out.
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
