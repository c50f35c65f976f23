//! `table open`.

use bitcraps_api::OperationRequest;

use crate::cli::args::OpenTable;
use crate::cli::house_rules::house_rules;
use crate::cli::session::Session;

pub(super) async fn run(session: &Session, arguments: OpenTable) -> anyhow::Result<()> {
    let OpenTable { name, bank, house, change } = arguments;
    let rules = Some(Box::new(house_rules(&house)?));
    session.change(OperationRequest::OpenTable { name, rules, bank }, change).await
}
