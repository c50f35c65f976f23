//! Handles reads that demand a minimum height or a fresh block.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use bitcraps_protocol::block::Height;
use futures_channel::oneshot;

use super::{
    Answer, ApiRequest, Caller, CauseCode, Code, Context, Reader, RequestError, Service, Timeout,
};
use crate::api::Consistency;
use crate::api::request::Permission;
use crate::api::route::no_path;
use crate::sys::sync::{Mutex, lock};

/// How often a read of several proofs is tried before it fails for never seeing a single block.
const ATTEMPTS: usize = 8;
/// The number of reads that run at once; below the limits on pending proofs and on threads.
const CONCURRENT_READS: usize = 32;

/// Staggers the reads that one block releases together. Holds the last read of each queue.
#[derive(Default)]
pub(super) struct Turns(Mutex<VecDeque<oneshot::Receiver<()>>>);

impl Turns {
    /// Waits for a turn, which ends when the result is dropped.
    async fn take(&self) -> oneshot::Sender<()> {
        let (turn, ended) = oneshot::channel();
        let previous = {
            let mut queues = lock(&self.0);
            queues.retain_mut(|ended| ended.try_recv().is_ok());
            queues.push_back(ended);
            if queues.len() > CONCURRENT_READS { queues.pop_front() } else { None }
        };
        if let Some(previous) = previous {
            let _ = previous.await;
        }
        turn
    }
}

impl Service {
    /// Waits for the block that a read demands, and returns an equivalent request that does not
    /// wait. A driver that handles a caller's requests in turn calls this before it takes one.
    #[doc(hidden)]
    pub async fn await_demand(
        &self,
        request: ApiRequest,
        caller: Caller<'_>,
        timeout: impl Future<Output = ()> + Send,
    ) -> Result<ApiRequest, Answer> {
        let (read, demand) = match request {
            ApiRequest::Consistent(read, demand) if demand.needs_block() => (read, demand),
            request => return Ok(request),
        };
        let reached = self.reach(&read, demand, caller, pin!(timeout)).await;
        let least = reached.map_err(|error| self.error_response(error))?;
        let reached = Consistency { stale: demand.stale, ..Consistency::at_least(least.0) };
        Ok(ApiRequest::Consistent(read, reached))
    }

    /// Responds from one block that meets `demand`, or fails.
    pub(super) async fn read_consistently(
        &self,
        reader: &Reader<'_>,
        request: ApiRequest,
        demand: Consistency,
        caller: Caller<'_>,
        context: &Context<'_>,
        mut timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        let least = self.reach(&request, demand, caller, timeout.as_mut()).await?;
        let _turn = within(timeout.as_mut(), self.turns.take()).await.ok_or_else(crowded)?;
        for _ in 0..ATTEMPTS {
            let result =
                self.dispatch(reader, request.clone(), &[], context, timeout.as_mut()).await;
            if result.is_err() && reader.oldest().is_none() {
                return result;
            }
            // The history's index may lag behind the node.
            let shown = reader.oldest().map_or(Height(0), |block| block.height);
            if shown >= least && !reader.is_mixed() {
                return result;
            }
            reader.reset();
            if shown < least {
                return Err(behind(shown, least));
            }
        }
        let message = "new blocks kept arriving between the parts of this read: try again";
        Err(RequestError::new(Code::Busy, CauseCode::OUTDATED_REQUEST, message))
    }

    /// Waits for a block that meets `demand`, and returns its height.
    async fn reach(
        &self,
        request: &ApiRequest,
        demand: Consistency,
        caller: Caller<'_>,
        mut timeout: Timeout<'_>,
    ) -> Result<Height, RequestError> {
        self.admit_demand(request, demand, caller)?;
        // First, because a node that is behind may not know its own account yet.
        let mut least = Height(demand.min_height.unwrap_or(0));
        let reached = within(timeout.as_mut(), self.reader().wait_for(least)).await;
        reached.ok_or_else(|| behind(self.handle.status().height, least))??;
        if demand.fresh {
            let begin = || self.barriers.begin(&self.handle, &self.hub, &self.submitter);
            let passed = within(timeout.as_mut(), self.barriers.pass(begin)).await;
            least = least.max(passed.ok_or_else(unconfirmed)??);
        }
        Ok(least)
    }

    fn admit_demand(
        &self,
        request: &ApiRequest,
        demand: Consistency,
        caller: Caller<'_>,
    ) -> Result<(), RequestError> {
        match caller {
            Caller::Owner => {}
            Caller::Plugin(guest) => {
                guest.admit(request.policy().permission)?;
                // A barrier uses the owner's key, nonces and allowance.
                if demand.fresh {
                    guest.admit(Permission::Play)?;
                }
            }
            Caller::Page { .. } => return Err(no_path()),
        }
        if !request.reads_chain() {
            return Err(RequestError::invalid("only a read of the chain can demand a block"));
        }
        if self.is_relay {
            let message = "this is a relay, which follows no blocks; ask a member's node";
            return Err(RequestError::new(Code::Refused, CauseCode::NEEDS_FULL_NODE, message));
        }
        Ok(())
    }
}

/// Returns the result of `work`, unless `timeout` completes first.
pub(super) async fn within<T>(
    mut timeout: Timeout<'_>,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut work = pin!(work);
    poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Ready(result) => Poll::Ready(Some(result)),
        Poll::Pending => timeout.as_mut().poll(context).map(|()| None),
    })
    .await
}

fn behind(shown: Height, least: Height) -> RequestError {
    let message = format!(
        "this node can show block {shown}, but not yet block {least}: try again, or see what it \
         waits for with `bitcraps status`"
    );
    RequestError::new(Code::Busy, CauseCode::CATCHING_UP, message)
}

fn unconfirmed() -> RequestError {
    let message = "the network did not confirm a fresh read in time: try again, or see what the \
                   node waits for with `bitcraps status`";
    RequestError::new(Code::Busy, CauseCode::NOT_FINAL, message)
}

fn crowded() -> RequestError {
    let message = "too many reads are in progress: try again";
    RequestError::new(Code::Busy, CauseCode::TOO_MANY_REQUESTS, message)
}

#[cfg(all(test, not(feature = "loom")))]
mod tests {
    use std::task::{Context, Waker};

    use super::*;

    #[test]
    fn read_beyond_the_limit_waits_for_the_oldest() {
        let (turns, mut context) = (Turns::default(), Context::from_waker(Waker::noop()));
        let mut running: VecDeque<_> =
            (0..CONCURRENT_READS).map(|_| pin!(turns.take()).poll(&mut context)).collect();
        assert!(running.iter().all(Poll::is_ready));
        let mut next = pin!(turns.take());
        assert!(next.as_mut().poll(&mut context).is_pending());
        running.pop_front();
        assert!(next.poll(&mut context).is_ready());
    }
}
