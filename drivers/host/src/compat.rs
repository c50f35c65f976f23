//! Public paths of earlier releases, which the crate root re-exports.

pub use bitcraps_api::{house, saved_text, ticket};
pub use bitcraps_practice::{hands, strategy};
pub use bitcraps_store::{backup, data_dir, identity, journal, lock, secret};

pub use crate::launch::{exit, redeem};
pub use crate::net::{lan, tcp};
pub use crate::observe::{audit, log};
pub use crate::runtime::inbox;
pub use crate::sys::clock;

/// The former names of [`data_dir`].
#[deprecated(since = "0.2.0", note = "use `data_dir`, with `DataDir` and `DataDirError`")]
pub mod home {
    pub use bitcraps_store::data_dir::{
        DataDir as Home, DataDirError as HomeError, read_genesis, write_whole,
    };
}
