//! Connecting to a name with several addresses, of which some may be dead (RFC 8305).

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::task::Poll;
use std::time::Duration;

use super::no_address;

/// How long an address has to answer before the next one is tried as well (RFC 8305, section 5).
pub const HEAD_START: Duration = Duration::from_millis(250);

/// Connects to one of `addresses` with `connect`: the first that answers. Each gets a head start of
/// one `pause` over the next, unless it fails before. Fails with the last error if all do.
pub async fn race<S, C, P>(
    addresses: impl IntoIterator<Item = SocketAddr>,
    connect: impl Fn(SocketAddr) -> C,
    pause: impl Fn() -> P,
) -> io::Result<S>
where
    C: Future<Output = io::Result<S>>,
    P: Future<Output = ()>,
{
    let mut waiting = in_turns(addresses);
    let mut attempts = Vec::new();
    let mut head_start = None;
    let mut last = no_address();
    poll_fn(move |context| {
        loop {
            let begun = attempts.len();
            for index in (0..begun).rev() {
                let attempt: &mut std::pin::Pin<Box<C>> = &mut attempts[index];
                match attempt.as_mut().poll(context) {
                    Poll::Ready(Ok(stream)) => return Poll::Ready(Ok(stream)),
                    Poll::Ready(Err(error)) => {
                        last = error;
                        drop(attempts.remove(index));
                    }
                    Poll::Pending => {}
                }
            }
            if waiting.is_empty() {
                let error = std::mem::replace(&mut last, no_address());
                return if attempts.is_empty() { Poll::Ready(Err(error)) } else { Poll::Pending };
            }
            let has_failed = attempts.len() < begun || begun == 0;
            let is_over =
                |pause: &mut std::pin::Pin<Box<P>>| pause.as_mut().poll(context).is_ready();
            if !has_failed && !head_start.as_mut().is_none_or(is_over) {
                return Poll::Pending;
            }
            attempts.extend(waiting.pop_front().map(|address| Box::pin(connect(address))));
            head_start = Some(Box::pin(pause()));
        }
    })
    .await
}

/// The addresses, with those of IPv6 and IPv4 in turns, so that a network on which one of the two is
/// broken costs one head start only (RFC 8305, section 4).
fn in_turns(addresses: impl IntoIterator<Item = SocketAddr>) -> VecDeque<SocketAddr> {
    let mut rest: VecDeque<SocketAddr> = addresses.into_iter().collect();
    let mut turns = VecDeque::with_capacity(rest.len());
    while let Some(next) = rest.pop_front() {
        turns.push_back(next);
        let other = rest.iter().position(|it| it.is_ipv6() != next.is_ipv6());
        turns.extend(other.and_then(|index| rest.remove(index)));
    }
    turns
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::{pending, ready};
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    fn poll<T>(future: impl Future<Output = T>) -> Poll<T> {
        pin!(future).poll(&mut Context::from_waker(Waker::noop()))
    }

    #[test]
    fn a_dead_address_costs_a_head_start_and_a_refusal_nothing() {
        let [dead, refuses, alive] = ["[2001:db8::1]:1", "192.0.2.2:1", "192.0.2.3:1"].map(address);
        let tried = RefCell::new(Vec::new());
        let connect = async |at: SocketAddr| {
            tried.borrow_mut().push(at);
            match at {
                at if at == dead => pending().await,
                at if at == refuses => Err(io::ErrorKind::ConnectionRefused.into()),
                at => Ok(at),
            }
        };
        let found = poll(race([dead, alive, refuses], connect, || ready(())));
        assert!(matches!(found, Poll::Ready(Ok(at)) if at == alive), "{found:?}");
        let found = poll(race([refuses, alive], connect, pending));
        assert!(matches!(found, Poll::Ready(Ok(at)) if at == alive), "{found:?}");
        tried.borrow_mut().clear();
        assert!(poll(race([dead, alive], connect, pending)).is_pending());
        assert_eq!(*tried.borrow(), [dead], "it has its head start");
    }

    #[test]
    fn it_fails_when_all_have_failed() {
        let refuse = |_| ready(Err::<(), _>(io::ErrorKind::ConnectionRefused.into()));
        let [one, other] = ["192.0.2.1:1", "192.0.2.2:1"].map(address);
        let failed = poll(race([one, other], refuse, pending));
        let Poll::Ready(Err(error)) = failed else { panic!("{failed:?}") };
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        let Poll::Ready(Err(error)) = poll(race([], refuse, pending)) else { panic!("no address") };
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }

    #[test]
    fn both_kinds_of_addresses_take_turns() {
        let six = ["[2001:db8::1]:1", "[2001:db8::2]:1", "[2001:db8::3]:1"].map(address);
        let four = ["192.0.2.1:1"].map(address);
        let turns = in_turns(six.into_iter().chain(four));
        assert_eq!(turns, [six[0], four[0], six[1], six[2]]);
    }
}
