//! Asks the node, which runs on its own thread, and waits for the answer with futures that need no
//! particular runtime.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Command, CommandId, Refusal};
use bitcraps_protocol::light::{Proven, Subject};
use bitcraps_protocol::node::{LightNode, Node, NotTaken};
use bytes::Bytes;
use futures_channel::oneshot;

use super::{Code, Failure};
use crate::runtime::Handle;

/// Calls `question` with the node and returns the result.
pub(crate) async fn query<T: Send + 'static>(
    handle: &Handle,
    question: impl FnOnce(&Node) -> T + Send + 'static,
) -> Result<T, Failure> {
    let (sender, receiver) = oneshot::channel();
    handle.query(move |node| {
        // Fails only if the request was cancelled.
        let _ = sender.send(question(node));
    });
    receiver.await.map_err(|_| Failure::halted())
}

/// Calls `question` with the light node and returns the result.
pub(super) async fn query_light<T: Send + 'static>(
    handle: &Handle,
    question: impl FnOnce(&LightNode) -> T + Send + 'static,
) -> Result<T, Failure> {
    let (sender, receiver) = oneshot::channel();
    handle.query_light(move |node| {
        // Fails only if the request was cancelled.
        let _ = sender.send(question(node));
    });
    receiver.await.map_err(|_| Failure::halted())
}

/// Reads records of final blocks from the height `from` on.
pub(crate) async fn blocks(handle: &Handle, from: Height) -> Result<Vec<(Height, Bytes)>, Failure> {
    let (sender, receiver) = oneshot::channel();
    handle.blocks(from, move |records| {
        // Fails only if the request was cancelled.
        let _ = sender.send(records);
    });
    let records = receiver.await.map_err(|_| Failure::halted())?;
    records.map_err(|reason| Failure::new(Code::Failed, reason))
}

/// Has the neighbours of a light node prove something.
pub(crate) fn prove(
    handle: &Handle,
    subject: Subject,
) -> impl Future<Output = Result<Proven, Failure>> + use<> {
    let (sender, receiver) = oneshot::channel();
    // Asked at once, so that several can be asked before the first answer.
    handle.prove(subject, move |answer| {
        // Fails only if the request was cancelled.
        let _ = sender.send(answer);
    });
    async { receiver.await.map_err(|_| Failure::halted())?.map_err(Failure::from) }
}

/// Submits a command. A light node answers once a neighbour has taken it.
pub(crate) async fn submit(handle: &Handle, command: Command) -> Result<CommandId, Failure> {
    Ok(try_submit(handle, command).await?)
}

/// As [`submit`], with the exact reason for a refusal.
pub(super) async fn try_submit(handle: &Handle, command: Command) -> Result<CommandId, NotTaken> {
    let (sender, receiver) = oneshot::channel();
    // Fails only if the request was cancelled.
    let reply = move |answer| drop(sender.send(answer));
    if handle.status().light {
        handle.submit_light(command, reply);
    } else {
        handle.submit(command, |answer| reply(answer.map_err(NotTaken::Refused)));
    }
    receiver.await.unwrap_or(Err(NotTaken::Refused(Refusal::Halted)))
}
