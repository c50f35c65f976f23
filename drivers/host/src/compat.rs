//! Public paths of earlier releases, which the crate root re-exports.

pub(crate) mod settings;

pub use bitcraps_api::{house, saved_text, ticket};
pub use bitcraps_practice::{hands, strategy};
pub use bitcraps_store::{backup, data_dir, files, identity, journal, lock, secret};

pub use crate::launch::{exit, redeem};
pub use crate::net::lan;
pub use crate::observe::{audit, log};
pub use crate::runtime::inbox;
pub use crate::sys::clock;

/// The former path of [`net::tcp`](crate::net::tcp), with the former names of its items.
#[doc(hidden)]
pub mod tcp {
    pub use crate::net::tcp::{
        Addresses as Places, ConnectionLimiter as Seats, ConnectionPermit as Seat,
        RateLimiter as Pace, public_address as present, *,
    };
}

/// The former names of [`data_dir`].
#[deprecated(since = "0.2.0", note = "use `data_dir`, with `DataDir` and `DataDirError`")]
pub mod home {
    pub use bitcraps_store::data_dir::{
        DataDir as Home, DataDirError as HomeError, read_genesis, write_whole,
    };
}

/// The former names in [`inbox`].
pub(crate) mod inbox_names {
    pub use crate::runtime::inbox::{LightNodeQuery as LightQuestion, NodeQuery as Question};
}
