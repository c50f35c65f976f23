//! The datagrams between a page and a node's page endpoint, which `page/node/relay.js` in the web
//! client mirrors.
//!
//! ```text
//! datagram = 0 ‖ sequence, u32 LE ‖ frame
//!          | 1                               close
//! ```
//!
//! Each direction counts its frames from 0, and a page's frame 0 opens the link. A relay keeps the
//! order, but drops datagrams when it is full. The receiver then sees a gap and closes the link,
//! before the node could blame the sender for it, and the page dials again.

use iroh::EndpointId;
use iroh_relay::protos::relay::ClientToRelayMsg;

/// The maximum size of a frame, in bytes: well within the relay's limit of 64 KiB.
pub(super) const MTU: u32 = 16 * 1024;

const FRAME: u8 = 0;
const CLOSE: u8 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Datagram<'a> {
    Frame { sequence: u32, frame: &'a [u8] },
    Close,
}

impl<'a> Datagram<'a> {
    pub(super) fn decode(bytes: &'a [u8]) -> Option<Self> {
        match bytes {
            [CLOSE] => Some(Self::Close),
            [FRAME, rest @ ..] => {
                let (sequence, frame) = rest.split_first_chunk()?;
                let sequence = u32::from_le_bytes(*sequence);
                (1..=MTU as usize).contains(&frame.len()).then_some(Self::Frame { sequence, frame })
            }
            _ => None,
        }
    }

    pub(super) fn encode(self) -> Vec<u8> {
        match self {
            Self::Frame { sequence, frame } => {
                [&[FRAME][..], &sequence.to_le_bytes(), frame].concat()
            }
            Self::Close => vec![CLOSE],
        }
    }

    /// Returns the message that has the relay deliver this datagram to `page`.
    pub(super) fn addressed_to(self, page: EndpointId) -> ClientToRelayMsg {
        ClientToRelayMsg::Datagrams { dst_endpoint_id: page, datagrams: self.encode().into() }
    }
}
