//! `network successor …`: founds, verifies and joins a network that continues a halted one. None of
//! these commands needs a running node.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use bitcraps_host::Identity;
use bitcraps_host::api::names::Directory;
use bitcraps_host::api::{self, PersonView, TrustView};
use bitcraps_host::launch::successor::{self, Comparison, LastFinal};
use bitcraps_protocol::chain::{
    Genesis, GenesisRefusal, Inheritance, OwnBlock, SUCCESSION_BYTES, State, Succession,
};
use bitcraps_protocol::identity::{NetworkId, PeerId};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::wire::{Text, limits};
use bitcraps_tokio::data_dir::{DataDir, read_genesis, write_whole};
use bitcraps_tokio::ticket::Invitation;
use serde::Serialize;

use super::args::{FoundSuccessor, JoinSuccessor, Successor, SuccessorFile};
use super::exit::{No, Usage};
use super::output::words::short;
use super::output::{Output, aside, grouped, plain};
use super::{network, shell, validators};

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
    accounts: usize,
    names: usize,
    supply: u64,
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
            let account = account.map(|it| api::peer(&it)).transpose();
            let account = account.map_err(|failure| Usage(failure.message))?;
            let (_, view) = verify(data_dir, &source, account)?;
            output.answer(&view, || describe(&view))?;
            view.objection.map_or(Ok(()), |objection| Err(No(objection).into()))
        }
        Successor::Join(arguments) => join(data_dir, arguments, output),
    }
}

fn found(data_dir: &DataDir, arguments: FoundSuccessor, output: Output) -> anyhow::Result<()> {
    let FoundSuccessor { validators, name, out, private } = arguments;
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
    let succession = succession.map_err(|refusal| match refusal {
        GenesisRefusal::TooLarge => Usage(format!(
            "{} accounts and {} validators do not fit in a genesis of {} KiB",
            grouped(Inheritance::of(&header, &state).heirs.len() as u64),
            validators.len(),
            limits::GENESIS_BYTES / 1024
        )),
        refusal => Usage(refusal.to_string()),
    })?;
    // The founder runs the players' checks, so that nobody is handed a file that fails them.
    let bytes = succession.encode();
    let (_, view) = examine(data_dir, &bytes, old.network(), None)?;
    if let Some(path) = &key_path {
        let key = NetworkKey::first(&mut network::entropy()?);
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
            "{}\nwrote {}{files}. Each of them, and you, runs: bitcraps network successor join \
             FILE --into NEW_DIR{flag}",
            describe(&founded.view),
            founded.file
        )
    })
}

fn join(old: &DataDir, arguments: JoinSuccessor, output: Output) -> anyhow::Result<()> {
    let JoinSuccessor { source, into, network_key, force } = arguments;
    let (Succession { genesis, .. }, view) = verify(old, &source, None)?;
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
    if key.is_none() && is_private(old)? {
        let text = "the old network is private: ask the founder for the successor's key file, and \
                    add --network-key FILE";
        return Err(Usage(text.into()).into());
    }
    let new = destination(old, into.as_deref())?;
    if into.is_some() && !successor::copy_key(old, &new, peer, &genesis)? {
        aside(
            "warning: this key has joined the successor before. Run only one of its data \
             directories; as a validator, this one starts like a node that has lost its journal",
        );
    }
    if let Some(key) = &key {
        new.adopt_key(key.clone())?;
    }
    let tickets = successor::renew_tickets(old, &new, &genesis, key.as_ref())?.into_iter();
    let tickets = tickets.map(|(it, chips)| TicketView { ticket: it.to_string(), chips: chips.0 });
    // Written last, so that no node starts from a partial directory.
    new.adopt(&genesis)?;
    let data_dir = new.directory().display().to_string();
    let joined = Joined { view, data_dir, tickets: tickets.collect() };
    output.answer(&joined, || {
        let mut lines = vec![describe(&joined.view)];
        lines.extend(joined.tickets.iter().map(|TicketView { ticket, chips }| {
            format!(
                "replacement for your unclaimed ticket with {} chips: {ticket}",
                grouped(*chips)
            )
        }));
        if into.is_some() {
            let old = old.directory().display();
            lines.push(format!("{old} keeps the old network, and its settings were not copied"));
        }
        let start = shell::start(Some(new.directory()));
        lines.push(format!("joined. Stop your old node, then run: {start} node --peers HOST:PORT"));
        lines.join("\n")
    })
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

fn verify(
    data_dir: &DataDir,
    source: &SuccessorFile,
    account: Option<PeerId>,
) -> anyhow::Result<(Succession, View)> {
    let trusted = match &source.network {
        Some(text) => network_id(text)?,
        None if data_dir.has_genesis() => data_dir.genesis()?.network(),
        None => {
            let text = "this data directory has no network; name the old one with --network and \
                        its id, genesis file or any of its tickets";
            return Err(Usage(text.into()).into());
        }
    };
    examine(data_dir, &read(&source.file, SUCCESSION_BYTES)?, trusted, account)
}

/// Verifies a successor file against the network `trusted`, and compares it with `data_dir`.
fn examine(
    data_dir: &DataDir,
    bytes: &[u8],
    trusted: NetworkId,
    account: Option<PeerId>,
) -> anyhow::Result<(Succession, View)> {
    let verified = Succession::decode(bytes).and_then(|it| Ok((it.verify(trusted)?, it)));
    let (state, succession) = verified
        .map_err(|why| anyhow::anyhow!("the successor is refused: {why}. Do not join it"))?;
    let has_chain = data_dir.has_genesis() && data_dir.genesis()?.network() == trusted;
    let own = has_chain.then(|| successor::compare(data_dir, &succession)).transpose()?;
    let view = view(&succession.genesis, &state, own.as_ref(), account.or(own_key(data_dir)?));
    Ok((succession, view))
}

fn view(genesis: &Genesis, old: &State, own: Option<&Comparison>, peer: Option<PeerId>) -> View {
    let inherited = genesis.inheritance().expect("a verified successor has an inheritance");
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
        names: old.names().count(),
        supply: old.supply().0,
        returned: old.supply().0 - in_accounts,
        void_rolls: old.meta().pending.len(),
        account: peer.map(|peer| AccountView {
            person: person(peer),
            balance: inherited.balance(&peer).0,
            own_balance: own_accounts.map(|it| it.balance(&peer).0),
        }),
        own_block: own.and_then(|it| it.position),
        own_height: own.and_then(|it| Some(it.header?.height.0)),
        objection: own.and_then(|own| objection(inherited, old, own)),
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
            "verified    {} accounts, {} names and all {} chips, {} of them returned from tables \
             and invitations",
            grouped(view.accounts as u64),
            grouped(view.names as u64),
            grouped(view.supply),
            grouped(view.returned)
        ),
        format!("validators  {}", validators.join(", ")),
        format!("trust       {}", validators::sentences(&view.trust)),
    ];
    if view.void_rolls > 0 {
        lines.push(format!("void rolls  {} thrown but not settled", view.void_rolls));
    }
    if let Some(AccountView { person, balance, own_balance }) = &view.account {
        let differs = own_balance.filter(|own| own != balance);
        let differs = differs.map(|own| format!(", but {} at this node's block", grouped(own)));
        let (who, differs) = (keyed(person), differs.unwrap_or_default());
        lines.push(format!("account     {who} has {} chips{differs}", grouped(*balance)));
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
    let key = String::from_utf8_lossy(&read(path, 4096)?).parse();
    key.map_err(|reason| Usage(format!("the network key in {} {reason}", path.display())))
}

fn read(path: &Path, limit: usize) -> Result<Vec<u8>, Usage> {
    let cannot = |error| Usage(format!("cannot read {}: {error}", path.display()));
    let (file, mut bytes) = (File::open(path).map_err(cannot)?, Vec::new());
    if file.metadata().map_err(cannot)?.len() > limit as u64 {
        let (path, limit) = (path.display(), grouped(limit as u64));
        return Err(Usage(format!("{path} is the wrong file: it is larger than {limit} bytes")));
    }
    file.take(limit as u64).read_to_end(&mut bytes).map_err(cannot)?;
    Ok(bytes)
}
