//! The parts of joining without a network that need no radio: `join --genesis`, mistyped codes,
//! and the offers of real nodes. `drivers/btleplug/tests` has the radio's part.

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_host::api::{RadioCode, RadioOffer};
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio_node::runtime::Running;

use crate::cli::{answer, fails, run, text};
use crate::cluster::{free_place, until};
use crate::night::Terminal;
use crate::support::{config, one_validator};

#[tokio::test]
async fn mistyped_codes_are_explained_before_any_search() {
    let home = tempfile::tempdir().unwrap();
    for (typed, expected) in [
        ("3333-3333-3334", "a typing mistake"),
        ("3333-3333-333O", "never contain \"O\""),
        ("3333-3333-333", "not 11"),
        ("K7HM-3XPD", "for browsers"),
        ("127.0.0.1:7713 K7HM-3XPD", "the host's whole link"),
        ("http://127.0.0.1:7713/K7HM-3XPD", "the host's whole link"),
        ("3333 3333 3333 --bluetooth off", "only over Bluetooth"),
        ("friday", "the ticket "),
    ] {
        let arguments: Vec<_> = ["join"].into_iter().chain(typed.split(' ')).collect();
        let output = run(home.path(), &arguments).await;
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(text(&output.stderr).contains(expected), "{output:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn guest_joins_with_a_genesis_file_and_both_offers_follow_the_link() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let listen = free_place();
    let arguments = ["host", "--listen", &listen, "--web", &free_place()];
    let mut host = Terminal::start(directory, "host", &arguments);
    let link = host.link().await;
    host.process.kill().await.unwrap();

    let other = one_validator(directory).0.join("genesis");
    let arguments = ["join", &link, "--genesis", other.to_str().unwrap()];
    let error = fails(&directory.join("ann"), &arguments).await;
    assert!(error.contains("but the ticket is for"), "{error}");
    // No node runs, so only the file can give the genesis.
    let genesis = host.home.join("genesis");
    let mut ann =
        Terminal::join(directory, "ann", &link, &["--genesis", genesis.to_str().unwrap()]);
    ann.prints("created an identity").await;
    let mut settings = config(&host.home);
    settings.listen.value = Some(listen.parse().unwrap());
    let host_node = Running::launch(&settings, None, false).await.unwrap();
    ann.prints("with a buy-in of 1000 chips").await;
    ann.process.kill().await.unwrap();

    let ticket: RoutedTicket = link.parse().unwrap();
    RadioOffer::store_ticket(&DataDir::new(&ann.home), &ticket).unwrap();
    let ann_node = Running::launch(&config(&ann.home), None, false).await.unwrap();
    let both_offer = async |code: &Option<RadioCode>, has_expired| {
        for node in [&host_node, &ann_node] {
            until("the offer follows the link", async || {
                let offer = node.radio_offer().await?;
                let offered = offer.ticket.as_ref().and_then(RadioCode::of);
                (offered == *code && offer.has_expired == has_expired).then_some(())
            })
            .await;
        }
    };
    let code = RadioCode::of(&ticket);
    both_offer(&code, false).await;
    answer(&host.home, &["network", "rotate", "--yes"]).await;
    let rotated = until("the code changes with the key", async || {
        let current = host.client.current_invitation().await.unwrap().ticket;
        Some(RadioCode::of(&current.parse().unwrap())).filter(|current| *current != code)
    })
    .await;
    both_offer(&rotated, false).await;
    answer(&host.home, &["invite", "--group", "--expires", "3s"]).await;
    both_offer(&rotated, true).await;
    answer(&host.home, &["game", "revoke"]).await;
    both_offer(&None, false).await;
}
