//! Deprecated methods of [`Service`].

use super::{Answer, Failure, Service};
use crate::api::key_copies::Source;

impl Service {
    /// Like [`answer_page_from`](Self::answer_page_from), with one rate limit for all senders.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `answer_page_from`")]
    pub async fn answer_page(
        &self,
        body: &[u8],
        admit: impl FnOnce() -> Result<(), Failure> + Send,
    ) -> Result<Answer, Failure> {
        self.answer_key_request(Source::Other, body, admit).await
    }
}
