//! `network …`: creates a network, prints its latest header, and changes its validators and key.

pub(crate) mod change;
pub(crate) mod export_page;
#[cfg(feature = "internet")]
pub(crate) mod gateway;
pub(crate) mod nearby;
pub(crate) mod relay;
pub(super) mod rotate;
mod successor;

use std::path::{Path, PathBuf};

use bitcraps_api::{ApplicationStage, ChangeRequest, ChangesView, ProposalStage, StatusView};
use bitcraps_host::api::NewKeyRequest;
use bitcraps_protocol::beacon::generation::MEMBERS;
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::night::counted;
use bitcraps_protocol::wire::Text;
use bitcraps_store::data_dir::DataDir;
use serde::Serialize;

use self::change::Consent;
use crate::cli::args::{Network, NewNetwork};
use crate::cli::environment::{entropy, now};
use crate::cli::exit::Usage;
use crate::cli::node::validators;
use crate::cli::output::{Output, aside, file, names, words};
use crate::cli::session::Session;

pub(crate) async fn run(
    data_dir: &DataDir,
    session: &Session,
    command: Network,
    consent: Consent,
) -> anyhow::Result<()> {
    match command {
        Network::New(network) => new(data_dir, network, session.output),
        Network::Header => {
            let view = session.client.header().await?;
            session.output.answer(&view, || view.header.clone())
        }
        Network::Rotate { without, with, dry_run, without_undecided, yes } => {
            let mut request = NewKeyRequest::default();
            (request.without, request.with) = (without, with);
            (request.dry_run, request.without_undecided) = (dry_run, without_undecided);
            rotate::propose(session, request, yes).await
        }
        Network::Endorse { rotation } => rotate::endorse(session, rotation).await,
        Network::Changes => show(session, &session.client.changes().await?).await,
        Network::Change { add, remove, rules, yes } => {
            change::vote(
                session,
                ChangeRequest::Propose { add, remove, rules },
                consent.unless(yes),
            )
            .await
        }
        Network::Approve { proposer, yes } => {
            change::vote(session, ChangeRequest::Approve { proposer }, consent.unless(yes)).await
        }
        Network::Withdraw { proposer } => {
            change::run(session, ChangeRequest::Withdraw { proposer }).await
        }
        Network::Apply { withdraw } => {
            change::run(session, ChangeRequest::Apply { withdraw }).await
        }
        Network::Confirm(arguments) => change::confirm(session, arguments).await,
        Network::Decline { applicant } => {
            change::run(session, ChangeRequest::Decline { applicant }).await
        }
        Network::Successor(command) => successor::run(data_dir, command, session.output),
        Network::Upgrade => {
            let view = change::send(session, &ChangeRequest::Upgrade {}).await?;
            if view.rules >= view.known_rules {
                let rules = view.rules;
                return session.output.answer(&view, || {
                    format!("nothing to upgrade: the network has rules {rules}, the newest known")
                });
            }
            if session.client.status().await?.validator.is_none() {
                return show(session, &view).await;
            }
            session.output.answer(&view, || {
                format!(
                    "this node voted to upgrade to rules {}; the upgrade takes effect once {} of {} \
                     validators have voted",
                    view.known_rules,
                    view.approvals_needed,
                    view.validators.len()
                )
            })
        }
    }
}

pub(crate) async fn show(session: &Session, view: &ChangesView) -> anyhow::Result<()> {
    let status = session.client.status().await?;
    session.output.answer(view, || describe(view, &status))
}

/// Lists the applicants, with this node's next step as an applicant or a validator.
pub(crate) fn applicants(view: &ChangesView, own: &str) -> Vec<String> {
    let called: Vec<&str> = view.applicants.iter().map(|it| it.called.as_str()).collect();
    let list = (!called.is_empty()).then(|| format!("applicants: {}", called.join(", ")));
    let application = view.application.iter().filter(|it| it.stage != ApplicationStage::Validating);
    let application = application.map(|it| it.state.clone());
    list.into_iter().chain(application).chain(validators::decisions(view, own)).collect()
}

fn describe(view: &ChangesView, status: &StatusView) -> String {
    let called: Vec<&str> = view.validators.iter().map(|it| it.called.as_str()).collect();
    let mut lines = vec![format!(
        "{}, {} needed: {}",
        counted(called.len() as u64, "validator"),
        counted(view.approvals_needed, "approval"),
        called.join(", ")
    )];
    lines.extend(status.trust().as_ref().map(validators::sentences));
    lines.extend(validators::upgrade(view, status));
    if let Some(preparing) = &view.preparing {
        let next: Vec<&str> = preparing.validators.iter().map(|it| it.called.as_str()).collect();
        lines.push(format!("next: {}; {}", next.join(", "), preparing.state));
    }
    for proposal in &view.proposals {
        lines.push(format!("proposed by {}: {}", proposal.proposer.called, proposal.state));
        if matches!(proposal.stage, ProposalStage::Open | ProposalStage::Preparing) {
            lines.extend(change::proposal_warning(view, proposal));
        }
    }
    lines.extend(applicants(view, &status.peer));
    lines.extend(view.marked.iter().map(words::mark));
    if let [first, ..] = &view.marked[..]
        && called.len() > 1
    {
        let key = names::short(&first.validator.peer);
        lines.push(format!(
            "marked validators are removed by the next change. A change that only removes them \
             needs no approval: bitcraps network change --remove {key}"
        ));
    }
    lines.join("\n")
}

#[derive(Serialize)]
struct View {
    network: String,
    name: String,
    validators: usize,
    tolerated_faults: usize,
    insecure_dealer: bool,
    genesis: String,
    /// The key file of a private network.
    network_key: Option<String>,
}

fn new(data_dir: &DataDir, network: NewNetwork, output: Output) -> anyhow::Result<()> {
    let NewNetwork { validators, name, chips, out, insecure_dealer, private } = network;
    let cards = cards(&validators)?;
    let allocations = cards.iter().map(|card| (card.address, Chips(chips))).collect();
    let name = Text::new(name).map_err(|error| Usage(format!("the network's name is {error}")))?;
    let count = cards.len();
    let bits = ProofOfWork::DEFAULT_BITS;
    let genesis = if insecure_dealer {
        Genesis::insecure(name, cards, allocations, now(), bits, &mut entropy()?)
    } else {
        Genesis::new(name, cards, allocations, now(), bits)
    };
    let genesis = genesis.map_err(|refusal| Usage(refusal.to_string()))?;
    let path = match out {
        Some(path) => {
            // Even an earlier genesis is kept, because it cannot be made again.
            file::replace(&path, &genesis.encode(), |_| false)?;
            path
        }
        None => {
            data_dir.adopt(&genesis)?;
            data_dir.genesis_path()
        }
    };
    let network_key = if private {
        let key = NetworkKey::first(&mut entropy()?);
        let key_path = key_path(&path);
        // Even an earlier key is kept, because it cannot be made again.
        file::replace(&key_path, format!("{key}\n").as_bytes(), |_| false)?;
        if path == data_dir.genesis_path() {
            data_dir.adopt_key(key)?;
        }
        Some(key_path.display().to_string())
    } else {
        None
    };
    let view = View {
        network: genesis.network().to_string(),
        name: genesis.name.to_string(),
        validators: count,
        tolerated_faults: count.saturating_sub(1) / 3,
        insecure_dealer,
        genesis: path.display().to_string(),
        network_key,
    };
    warn_of_few(count);
    if insecure_dealer && count > MEMBERS {
        aside(
            "warning: the dice key was generated on this machine, and whoever runs it could \
             predict every roll: use it for play money only",
        );
    } else if insecure_dealer {
        aside(
            "note: the validators replace the dealt dice key with their own before the first roll",
        );
    }
    output.answer(&view, || {
        let (files, give, flag) = match &view.network_key {
            Some(key) => (
                format!("{} and {key}", view.genesis),
                "give both files to the other validators, and keep the key secret",
                " --network-key FILE",
            ),
            None => (view.genesis.clone(), "give this file to the other validators", ""),
        };
        format!(
            "created the network \"{}\" ({}) with {}: {files}\n{give}; each \
             runs:\n  bitcraps node --genesis FILE{flag}\nbehind routers, start the first \
             with `node --via GATEWAY`; the others pass the ticket from its `invite` to \
             `join`",
            view.name,
            names::short(&view.network),
            counted(count as u64, "validator"),
        )
    })
}

/// Parses the cards given with `--validator`.
pub(crate) fn cards(validators: &[String]) -> Result<Vec<ValidatorCard>, Usage> {
    let cards = validators.iter().map(|card| {
        let parsed = card.parse::<ValidatorCard>();
        parsed.map_err(|error| Usage(format!("the card {}… {error}", names::short(card))))
    });
    cards.collect()
}

/// Returns the path of a private network's key, next to the file that founds it.
pub(crate) fn key_path(file: &Path) -> PathBuf {
    let mut path = file.as_os_str().to_owned();
    path.push(".key");
    path.into()
}

/// Warns if a new network with `count` validators tolerates no fault.
pub(crate) fn warn_of_few(count: usize) {
    if count <= 3 {
        aside(&format!(
            "warning: a network of {count} tolerates no faulty validator: it stops if one of them \
             stops, and cannot outvote one that cheats. Four validators tolerate one"
        ));
    }
}
