//! A node inside another program, which needs this crate and the protocol's types only.

use std::path::Path;
use std::time::Duration;

use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use bitcraps_tokio::api::{OperationRequest, TransactionState, TransactionView};
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio::config::{Overrides, Settings};
use bitcraps_tokio::data_dir::DataDir;
use bitcraps_tokio::runtime::{Exit, Identity, Running};
use tokio::runtime::Builder;

use crate::cluster::until;

const BITS: u8 = 4;

/// The configuration of a data directory whose node is a network by itself.
fn single_validator(data_dir: &Path) -> Settings {
    let (identity, _) = Identity::load_or_create(data_dir, BITS, None).unwrap();
    let cards = vec![ValidatorCard::new(&identity.keypair, identity.proof)];
    let accounts = vec![(identity.address(), Chips(10_000))];
    let genesis = Genesis::new(Text::new("alone").unwrap(), cards, accounts, BlockTime(1), BITS);
    DataDir::new(data_dir).adopt(&genesis.unwrap()).unwrap();
    let mut flags = Overrides::in_dir(data_dir);
    flags.layer.listen = Some("off".into());
    flags.layer.lan = Some("off".into());
    Settings::load(flags, []).unwrap().settings
}

/// Starts the node as soon as its data directory is free.
async fn start(config: &Settings) -> Running {
    until("the data directory is free", async || {
        let started = Running::launch(config, None, false).await;
        started.map_err(|error| assert!(error.to_string().contains("is in use by"), "{error}")).ok()
    })
    .await
}

#[tokio::test]
async fn client_exports_request_and_response_types() {
    let directory = tempfile::tempdir().unwrap();
    let node = start(&single_validator(directory.path())).await;
    let open = OperationRequest::OpenTable { name: "den".into(), rules: None, bank: 5_000 };
    let client = Client::new(node.data_dir());
    let opened: TransactionView = client.execute(open, |_| {}).await.unwrap();
    assert!(matches!(opened.state, TransactionState::Final { table: Some(1), .. }), "{opened:?}");
    assert_eq!(node.stop().await, Exit::Stopped);
}

#[tokio::test]
async fn dropping_a_node_stops_it_and_frees_its_data_directory() {
    let directory = tempfile::tempdir().unwrap();
    let config = single_validator(directory.path());
    let node = start(&config).await;
    let handle = node.handle().clone();
    let client = Client::new(node.data_dir());
    client.status().await.unwrap();
    drop(node);
    assert!(client.status().await.is_err());
    let next = start(&config).await;
    assert!(handle.has_stopped());
    assert_eq!(next.stop().await, Exit::Stopped);
}

#[test]
fn cancelled_start_releases_the_data_directory() {
    let directory = tempfile::tempdir().unwrap();
    let config = single_validator(directory.path());
    let runtime = Builder::new_current_thread().enable_all().max_blocking_threads(1).build();
    runtime.unwrap().block_on(async {
        // While the only blocking thread is occupied, the start cannot finish.
        let (release, released) = std::sync::mpsc::channel();
        tokio::task::spawn_blocking(move || released.recv());
        let abandoned = Running::launch(&config, None, false);
        assert!(tokio::time::timeout(Duration::ZERO, abandoned).await.is_err());
        release.send(()).unwrap();
        assert_eq!(start(&config).await.stop().await, Exit::Stopped);
    });
}
