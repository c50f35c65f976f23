//! Former public paths, kept for compatibility.

use bitcraps_host::api::{OperationRequest, TransactionView};
#[allow(deprecated, reason = "programs that use the former name of `data_dir` keep working")]
pub use bitcraps_host::home;

#[doc(hidden)]
pub use crate::backup::target;
use crate::client::{Client, ClientError};

impl Client {
    /// The former name of [`Client::execute`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `execute`")]
    pub async fn carry_out(
        &self,
        operation: OperationRequest,
        still_waiting: impl FnMut(&str),
    ) -> Result<TransactionView, ClientError> {
        self.execute(operation, still_waiting).await
    }
}
