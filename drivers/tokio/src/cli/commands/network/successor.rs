//! `network successor …`: founds, verifies and joins a network that continues a halted one. None of
//! these commands needs a running node.

use std::path::Path;

use bitcraps_api::names::Directory;
use bitcraps_api::ticket::Invitation;
use bitcraps_api::{PersonView, TrustView, user_file};
use bitcraps_host::api::GroupTerms;
use bitcraps_host::launch::successor;
use bitcraps_host::launch::successor::Comparison;
use bitcraps_protocol::chain::{
    Heir, Inheritance, OwnBlock, SUCCESSION_BYTES, State, Succession, SuccessionError,
};
use bitcraps_protocol::identity::{NetworkId, PeerId};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::wire::{Text, limits};
use bitcraps_store::Identity;
use bitcraps_store::data_dir::{DataDir, read_genesis, write_whole};
use bitcraps_store::history::LastFinal;
use serde::Serialize;

use crate::cli::args::{FoundSuccessor, JoinSuccessor, Successor, SuccessorFile};
use crate::cli::commands::network;
use crate::cli::exit::{No, Usage};
use crate::cli::node::validators;
use crate::cli::output::names::short;
use crate::cli::output::{Output, grouped, plain, quantity};
use crate::cli::{environment, shell};

/// A verified successor, as seen from one data directory.
#[derive(Serialize)]
struct View {
    network: String,
    name: String,
    validators: Vec<PersonView>,
    trust: TrustView,
    predecessor: String,
    height: u64,
    block: String,
    private: bool,
    accounts: usize,
    names: usize,
    supply: u64,
    /// The smallest accounts, which did not fit in the genesis.
    left_out_accounts: usize,
    left_out_chips: u64,
    /// The chips that were at tables or in escrow.
    returned: u64,
    /// The rolls that were thrown but not settled.
    void_rolls: usize,
    /// The inherited account of this node, or of `--account`.
    account: Option<AccountView>,
    own_block: Option<OwnBlock>,
    own_height: Option<u64>,
    /// The reason not to join, if this directory contradicts the successor.
    objection: Option<String>,
}

#[derive(Serialize)]
struct AccountView {
    #[serde(flatten)]
    person: PersonView,
    balance: u64,
    /// Its chips at this node's own latest final block; absent on a light node.
    own_balance: Option<u64>,
    /// Whether it did not fit in the genesis.
    left_out: bool,
    /// Whether it hosted a game on the old network.
    was_host: bool,
}

#[derive(Serialize)]
struct Founded {
    #[serde(flatten)]
    view: View,
    file: String,
    network_key: Option<String>,
}

#[derive(Serialize)]
struct Joined {
    #[serde(flatten)]
    view: View,
    data_dir: String,
    /// Whether this is a validator that starts with a lost journal.
    journal_lost: bool,
    /// Replacements for the unclaimed tickets that this node issued.
    tickets: Vec<TicketView>,
}

#[derive(Serialize)]
struct TicketView {
    ticket: String,
    chips: u64,
}

pub(crate) fn run(data_dir: &DataDir, command: Successor, output: Output) -> anyhow::Result<()> {
    match command {
        Successor::Found(arguments) => found(data_dir, arguments, output),
        Successor::Verify { source, account } => {
            let account = account.map(|it| bitcraps_api::parse_peer(&it)).transpose();
            let account = account.map_err(|failure| Usage(failure.message))?;
            let succession = decode(&read(&source.file, SUCCESSION_BYTES)?)?;
            let view = examine(data_dir, &succession, trusted(data_dir, &source)?, account)?;
            output.answer(&view, || describe(&view))?;
            view.objection.map_or(Ok(()), |objection| Err(No(objection).into()))
        }
        Successor::Join(arguments) => join(data_dir, arguments, output),
    }
}

fn found(data_dir: &DataDir, arguments: FoundSuccessor, output: Output) -> anyhow::Result<()> {
    let FoundSuccessor { validators, name, out, private, drop_smallest } = arguments;
    let (old, cards) = (data_dir.genesis()?, network::cards(&validators)?);
    let name = Text::new(name.unwrap_or_else(|| old.name.to_string()));
    let name = name.map_err(|error| Usage(format!("the network's name is {error}")))?;
    let key_path = (private || is_private(data_dir)?).then(|| network::key_path(&out));
    if let Some(taken) = key_path.iter().chain([&out]).find(|path| path.exists()) {
        return Err(
            Usage(format!("{} already exists; choose another --out", taken.display())).into()
        );
    }
    let Some(LastFinal { header, finality, state }) = successor::last_final(data_dir, &old)? else {
        let text = "this data directory has no final state: found the successor on a full node";
        return Err(Usage(text.into()).into());
    };
    let succession = Succession::found(&old, (header, finality, &state), name, cards);
    let mut succession = succession.map_err(|refusal| Usage(refusal.to_string()))?;
    let key = NetworkKey::first(&mut environment::entropy()?);
    succession.key = key_path.as_ref().map(|_| key.id(succession.genesis.network()));
    // The founder runs the players' checks, so that nobody is handed a file that fails them.
    let bytes = succession.encode();
    let view = examine(data_dir, &decode(&bytes)?, old.network(), None)?;
    if let Some(left_out) = left_out(&view).filter(|_| !drop_smallest) {
        let text = format!("this would leave out {left_out}. To accept that, add --drop-smallest");
        return Err(Usage(text).into());
    }
    if let Some(path) = &key_path {
        write_whole(path, format!("{key}\n").as_bytes())?;
    }
    write_whole(&out, &bytes)?;
    network::warn_of_few(validators.len());
    let network_key = key_path.map(|path| path.display().to_string());
    let founded = Founded { view, file: out.display().to_string(), network_key };
    output.answer(&founded, || {
        let (files, flag) = match &founded.network_key {
            Some(key) => (format!(" and {key}; give them to members only"), " --network-key KEY"),
            None => ("; give it to the validators and players".into(), ""),
        };
        format!(
            "{}\nwrote {}{files}. Each of them, and you, runs:\n  bitcraps network successor join \
             FILE --into NEW_DIR{flag}",
            describe(&founded.view),
            founded.file
        )
    })
}

fn join(old: &DataDir, arguments: JoinSuccessor, output: Output) -> anyhow::Result<()> {
    let JoinSuccessor { source, into, network_key, force } = arguments;
    let succession = decode(&read(&source.file, SUCCESSION_BYTES)?)?;
    let genesis = &succession.genesis;
    if old.has_genesis() && old.genesis()?.network() == genesis.network() {
        let (directory, start) = (old.directory().display(), shell::start(Some(old.directory())));
        let text = format!("{directory} has already joined this successor; run: {start} node");
        return Err(Usage(text).into());
    }
    let predecessor = trusted(old, &source)?;
    let view = examine(old, &succession, predecessor, None)?;
    if let Some(objection) = view.objection.as_ref().filter(|_| !force) {
        output.answer(&view, || describe(&view))?;
        return Err(No(format!("{objection}. To join it anyway, add --force")).into());
    }
    let Some(peer) = own_key(old)? else {
        let text = format!(
            "{} has no key, so it would not get your chips. Use your old --data-dir, or restore \
             the key from its 24 words with `bitcraps key import`",
            old.directory().display()
        );
        return Err(Usage(text).into());
    };
    let key = network_key.as_deref().map(read_key).transpose()?;
    check_key(&succession, key.as_ref(), is_private(old)? && !force)?;
    let new = destination(old, into.as_deref())?;
    if into.is_some() {
        successor::copy_key(old, &new, peer, genesis)?;
    }
    let is_validator = genesis.validators.iter().any(|card| card.address.peer == peer);
    let journal_lost = is_validator && successor::has_lost_journal(&new, peer)?;
    if let Some(key) = &key {
        new.adopt_key(key.clone())?;
    }
    let tickets = successor::renew_tickets(old, &new, genesis, key.as_ref())?.into_iter();
    let tickets = tickets.map(|(it, chips)| TicketView { ticket: it.to_string(), chips: chips.0 });
    if let Some(invitation) = succession.verify(predecessor).map_err(refused)?.invitation(&peer) {
        GroupTerms::current(old, Some(invitation.terms.into()), 0).store(&new)?;
    }
    // Written last, so that no node starts from a partial directory.
    new.adopt(genesis)?;
    let has_gateways = successor::has_gateways(&new)?;
    let data_dir = new.directory().display().to_string();
    let joined = Joined { view, data_dir, journal_lost, tickets: tickets.collect() };
    output.answer(&joined, || {
        let mut lines = vec![describe(&joined.view)];
        lines.extend(joined.tickets.iter().map(|TicketView { ticket, chips }| {
            format!(
                "replacement for your unclaimed ticket with {}: {ticket}",
                quantity(*chips, "chip")
            )
        }));
        if into.is_some() {
            let old = old.directory().display();
            lines.push(format!("{old} keeps the old network, and its settings were not copied"));
        }
        let start = shell::start(Some(new.directory()));
        lines.push(format!("joined. Stop your old node, then run: {start} node --peers HOST:PORT"));
        if has_gateways {
            lines.push(
                "Your gateways were copied. To reach a validator through one, use --peers \
                 KEY@GATEWAY from its `status` in the successor, where every node has a new KEY"
                    .into(),
            );
        }
        if joined.view.account.as_ref().is_some_and(|it| it.was_host) {
            lines.push(
                "You hosted a game, and its link no longer works. Run `host` in place of `node`, \
                 and send everybody the new link"
                    .into(),
            );
        }
        if journal_lost {
            lines.push(format!(
                "warning: this key may have voted from another directory, so this validator \
                 abstains until enough others tell it when. With three or fewer validators, or \
                 too many in this state, that never happens. Only if this key has never run the \
                 successor anywhere else, and never will, run once: {start} node --accept-lost-journal"
            ));
        }
        lines.join("\n")
    })
}

/// Checks that `key` is the successor's network key, or that neither exists.
fn check_key(
    succession: &Succession,
    key: Option<&NetworkKey>,
    must_be_private: bool,
) -> Result<(), Usage> {
    let text = match (succession.key, key.map(|key| key.id(succession.genesis.network()))) {
        (Some(_), None) => {
            "the successor is private: ask the founder for its key file, and add --network-key FILE"
        }
        (Some(wanted), Some(given)) if wanted != given => {
            "--network-key is not this successor's key: ask the founder for its key file"
        }
        (None, Some(_)) => "the successor is not private: leave out --network-key",
        (None, None) if must_be_private => {
            "the old network is private, but the successor is not. To join it anyway, add --force"
        }
        (Some(_), Some(_)) | (None, None) => return Ok(()),
    };
    Err(Usage(text.into()))
}

/// Returns the successor's data directory: an empty one, or `old` if that has no network.
fn destination(old: &DataDir, into: Option<&Path>) -> Result<DataDir, Usage> {
    match into {
        None if old.has_genesis() => Err(Usage(format!(
            "{} keeps the old network; name a new data directory with --into DIR",
            old.directory().display()
        ))),
        None => Ok(old.clone()),
        Some(_) if !old.has_genesis() => {
            Err(Usage("this data directory has no network yet: leave out --into".into()))
        }
        Some(path) if path.read_dir().is_ok_and(|mut entries| entries.next().is_some()) => {
            Err(Usage(format!("{} is not empty; choose another --into", path.display())))
        }
        Some(path) => Ok(DataDir::new(path)),
    }
}

/// Returns the id of the old network.
fn trusted(data_dir: &DataDir, source: &SuccessorFile) -> anyhow::Result<NetworkId> {
    match &source.network {
        Some(text) => network_id(text),
        None if data_dir.has_genesis() => Ok(data_dir.genesis()?.network()),
        None => {
            let text = "this data directory has no network; name the old one with --network and \
                        its id, genesis file or any of its tickets";
            Err(Usage(text.into()).into())
        }
    }
}

fn decode(bytes: &[u8]) -> anyhow::Result<Succession> {
    Succession::decode(bytes).map_err(refused)
}

fn refused(why: SuccessionError) -> anyhow::Error {
    anyhow::anyhow!("the successor is refused: {why}. Do not join it")
}

/// Verifies a successor against the network `trusted`, and compares it with `data_dir`.
fn examine(
    data_dir: &DataDir,
    succession: &Succession,
    trusted: NetworkId,
    account: Option<PeerId>,
) -> anyhow::Result<View> {
    let state = succession.verify(trusted).map_err(refused)?;
    let has_chain = data_dir.has_genesis() && data_dir.genesis()?.network() == trusted;
    let own = has_chain.then(|| successor::compare(data_dir, succession)).transpose()?;
    Ok(view(succession, &state, own.as_ref(), account.or(own_key(data_dir)?)))
}

fn view(
    succession: &Succession,
    old: &State,
    own: Option<&Comparison>,
    peer: Option<PeerId>,
) -> View {
    let genesis = &succession.genesis;
    let inherited = genesis.inheritance().expect("a verified successor has an inheritance");
    let complete = Inheritance::of(&succession.header, old);
    let left_out: Vec<&Heir> =
        complete.heirs.iter().filter(|it| inherited.heir(&it.peer).is_none()).collect();
    let left_out_chips: u64 = left_out.iter().map(|it| it.balance.0).sum();
    let names = Directory::of(old);
    let person = |peer: PeerId| PersonView::new(peer, names.label(&peer));
    let own_accounts = own.and_then(|it| it.inheritance.as_ref());
    let in_accounts: u64 = old.accounts().map(|(_, account)| account.balance.0).sum();
    let count = u16::try_from(genesis.validators.len()).unwrap_or(u16::MAX);
    View {
        network: genesis.network().to_string(),
        name: genesis.name.to_string(),
        validators: genesis.validators.iter().map(|card| person(card.address.peer)).collect(),
        trust: TrustView::new(count, false),
        predecessor: inherited.network.to_string(),
        height: inherited.height.0,
        block: inherited.block.to_string(),
        accounts: inherited.heirs.len(),
        private: succession.key.is_some(),
        names: inherited.heirs.iter().filter(|it| it.name.is_some()).count(),
        supply: old.supply().0 - left_out_chips,
        left_out_accounts: left_out.len(),
        left_out_chips,
        returned: old.supply().0 - in_accounts,
        void_rolls: old.meta().pending.len(),
        account: peer.map(|peer| AccountView {
            person: person(peer),
            balance: inherited.balance(&peer).0,
            own_balance: own_accounts.map(|it| it.balance(&peer).0),
            left_out: left_out.iter().any(|it| it.peer == peer),
            was_host: old.game(&peer).is_some(),
        }),
        own_block: own.and_then(|it| it.position),
        own_height: own.and_then(|it| Some(it.header?.height.0)),
        objection: own.and_then(|own| objection(&complete, old, own)),
    }
}

fn objection(inherited: &Inheritance, old: &State, own: &Comparison) -> Option<String> {
    let has_same_heirs = own.inheritance.as_ref().is_some_and(|own| own.heirs == inherited.heirs);
    let is_harmless = own.header.is_some_and(|header| {
        header.height > inherited.height
            && (has_same_heirs || header.commitments.state == old.root())
    });
    let text = match own.position? {
        OwnBlock::Same | OwnBlock::Earlier => return None,
        // Idle networks finalize empty blocks, which not every node receives before a halt.
        OwnBlock::Later if is_harmless => return None,
        OwnBlock::Later => {
            "this node knows a later final block, so the successor may undo bets or payments. Ask \
             for a successor from the node with the highest block"
        }
        OwnBlock::Conflicting => {
            "the successor's block is not on this node's chain: old validators have signed two \
             histories, so its balances cannot be trusted"
        }
    };
    Some(text.into())
}

fn describe(view: &View) -> String {
    let keyed = |it: &PersonView| match it.called.contains(short(&it.peer)) {
        true => it.called.clone(),
        false => format!("{} ({})", it.called, short(&it.peer)),
    };
    let validators: Vec<String> = view.validators.iter().map(keyed).collect();
    let mut lines = vec![
        format!("successor   \"{}\" ({})", plain(&view.name), view.network),
        format!("continues   {} from final block {}", view.predecessor, grouped(view.height)),
        format!(
            "verified    {}, {} and {}, {} of them returned from tables \
             and invitations",
            quantity(view.accounts as u64, "account"),
            quantity(view.names as u64, "name"),
            quantity(view.supply, "chip"),
            grouped(view.returned)
        ),
        format!("validators  {}", validators.join(", ")),
        format!("trust       {}", validators::sentences(&view.trust)),
    ];
    lines.extend(left_out(view).map(|it| format!("left out    {it}")));
    if view.private {
        lines.push("private     joining needs the founder's key file".into());
    }
    if view.void_rolls > 0 {
        lines.push(format!("void rolls  {} thrown but not settled", view.void_rolls));
    }
    if let Some(AccountView { person, balance, own_balance, .. }) = &view.account {
        let differs = own_balance.filter(|own| own != balance);
        let differs = differs.map(|own| format!(", but {} at this node's block", grouped(own)));
        let (who, differs) = (keyed(person), differs.unwrap_or_default());
        lines.push(format!("account     {who} has {}{differs}", quantity(*balance, "chip")));
    }
    let own = view.own_height.map_or("a later epoch".into(), |it| format!("block {}", grouped(it)));
    let position = match view.own_block {
        Some(OwnBlock::Same) => "has the same last final block".into(),
        Some(OwnBlock::Earlier) => {
            format!("is behind, at {own}; ask whether anyone has a later one")
        }
        Some(OwnBlock::Later) if view.objection.is_none() => {
            format!("has the later {own}, with the same balances and names")
        }
        Some(OwnBlock::Later) => format!("WARNING: is ahead of the successor, at {own}"),
        Some(OwnBlock::Conflicting) => "WARNING: has a different chain".into(),
        None => "has no old blocks; ask whether anyone has a later one".into(),
    };
    lines.push(format!("this node   {position}"));
    lines.join("\n")
}

/// Describes the accounts that did not fit in the genesis, if there are any.
fn left_out(view: &View) -> Option<String> {
    let own = view.account.as_ref().map(|it| {
        let verb = if it.left_out { "IS" } else { "is not" };
        format!("; the account {} {verb} among them", it.person.called)
    });
    (view.left_out_accounts > 0).then(|| {
        format!(
            "the {} with {} in all, which do not fit in a genesis of {} \
             KiB{}",
            quantity(view.left_out_accounts as u64, "smallest account"),
            quantity(view.left_out_chips, "chip"),
            limits::GENESIS_BYTES / 1024,
            own.unwrap_or_default()
        )
    })
}

/// Parses a network id, or takes it from a ticket or a genesis file.
fn network_id(text: &str) -> anyhow::Result<NetworkId> {
    if let Ok(id) = text.trim().parse() {
        return Ok(id);
    }
    if let Ok(invitation) = text.parse::<Invitation>() {
        return Ok(invitation.ticket.network);
    }
    if !Path::new(text).is_file() {
        let text = "--network needs the old network's id (64 digits), genesis file or ticket";
        return Err(Usage(text.into()).into());
    }
    Ok(read_genesis(Path::new(text))?.network())
}

fn own_key(data_dir: &DataDir) -> anyhow::Result<Option<PeerId>> {
    Ok(Identity::outside(data_dir.directory())?.map(|it| it.address.peer))
}

fn is_private(data_dir: &DataDir) -> anyhow::Result<bool> {
    Ok(data_dir.keys()? != StoredKeys::nothing())
}

fn read_key(path: &Path) -> Result<NetworkKey, Usage> {
    let text = user_file::read_text(path, 4096).map_err(|error| Usage(error.to_string()))?;
    let key = text.parse();
    key.map_err(|reason| Usage(format!("the network key in {} {reason}", path.display())))
}

fn read(path: &Path, limit: usize) -> Result<Vec<u8>, Usage> {
    user_file::read(path, limit).map_err(|error| Usage(error.to_string()))
}
