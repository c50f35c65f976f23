//! Renews the game's link on behalf of `host`.

use bitcraps_api::CauseCode;
use bitcraps_api::group::GroupRenewal;
use bitcraps_tokio::api_client::{Client, ClientError};

/// The number of requests, each of which waits 20 s for a block. A restored host makes none for at
/// least that long, while it takes back its friends' blocks.
const ATTEMPTS: u32 = 6;

/// Renews the link, and waits until that is final.
pub(in crate::cli::night) async fn renew_link(
    client: &Client,
    renewal: &GroupRenewal,
) -> Result<(), ClientError> {
    until_final(|| client.renew_group(renewal)).await.map(drop)
}

async fn until_final<T, F>(mut request: impl FnMut() -> F) -> Result<T, ClientError>
where
    F: Future<Output = Result<T, ClientError>>,
{
    for _ in 1..ATTEMPTS {
        match request().await {
            Err(ClientError::Refused(error)) if error.cause.is(CauseCode::NOT_FINAL) => {}
            result => return result,
        }
    }
    request().await
}

#[cfg(test)]
mod tests {
    use bitcraps_api::{Code, RequestError};

    use super::*;

    #[tokio::test]
    async fn only_a_renewal_that_is_not_final_is_repeated_and_at_most_five_times() {
        for (cause, failures, expected) in [
            (CauseCode::NOT_FINAL, 2, (true, 3)),
            (CauseCode::NOT_FINAL, 6, (false, 6)),
            (CauseCode::NO_INVITATION, 2, (false, 1)),
        ] {
            let mut requests = 0;
            let result = until_final(|| {
                requests += 1;
                let error = RequestError::new(Code::Failed, cause, "refused");
                std::future::ready(if requests > failures { Ok(()) } else { Err(error.into()) })
            });
            assert_eq!((result.await.is_ok(), requests), expected);
        }
    }
}
