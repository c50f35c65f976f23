//! The API's named pipe, which replaces the Unix socket.
//!
//! All users share one namespace of pipes, so the name is random, and is stored in `api.pipe` in the
//! data directory. Only the node's user may open the pipe. Anybody can take over the name of a
//! stopped node, so a client checks the pipe's owner before it sends anything.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io, mem};

use bitcraps_store::access::replaceable;
use bitcraps_store::files;
use data_encoding::HEXLOWER;
use tokio::net::windows::named_pipe::{
    ClientOptions, NamedPipeClient, NamedPipeServer, ServerOptions,
};
use tokio::time::sleep;
use windows_permissions::constants::{SeObjectType, SecurityInformation};
use windows_permissions::utilities::current_process_sid;
use windows_permissions::wrappers::{GetSecurityInfo, SetSecurityInfo};
use windows_permissions::{LocalBox, SecurityDescriptor};

const PREFIX: &str = r"\\.\pipe\bitcraps-";
/// All instances are connected, and the node has not yet created the next one.
const ERROR_PIPE_BUSY: i32 = 231;
const BUSY_INTERVAL: Duration = Duration::from_millis(5);

/// Accepts connections from this user on this machine.
pub(crate) struct LocalListener {
    name: String,
    /// The instance for the next client. There always is one, so the name is never free.
    next: NamedPipeServer,
}

impl LocalListener {
    /// Listens in place of a socket at `path`. The caller must hold the data directory's lock.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let mut random = [0; 16];
        getrandom::fill(&mut random).map_err(io::Error::other)?;
        let name = format!("{PREFIX}{}", HEXLOWER.encode(&random));
        let mut first = options();
        let mut next =
            first.first_pipe_instance(true).write_dac(true).write_owner(true).create(&name)?;
        // Until then other users can only read, so they cannot send a request.
        restrict(&mut next)?;
        files::create_whole(&name_file(path), name.as_bytes())?;
        Ok(Self { name, next })
    }

    /// Cancel-safe.
    pub(crate) async fn accept(&mut self) -> io::Result<NamedPipeServer> {
        let connected = self.next.connect().await;
        let stream = mem::replace(&mut self.next, options().create(&self.name)?);
        connected.map(|()| stream)
    }
}

fn options() -> ServerOptions {
    let mut options = ServerOptions::new();
    options.reject_remote_clients(true);
    options
}

/// Makes this user the owner and the only user of all instances of `pipe`. The default owner of an
/// elevated process is a group.
fn restrict(pipe: &mut NamedPipeServer) -> io::Result<()> {
    let user = current_process_sid()?;
    let descriptor: LocalBox<SecurityDescriptor> = format!("D:(A;;FA;;;{user})").parse()?;
    let parts = SecurityInformation::Owner | SecurityInformation::Dacl;
    let kind = SeObjectType::SE_KERNEL_OBJECT;
    SetSecurityInfo(pipe, kind, parts, Some(&user), None, descriptor.dacl(), None)
}

/// Fails if [`LocalListener::open`] could not store the pipe's name. It changes nothing.
pub(crate) fn check_socket(path: &Path) -> io::Result<()> {
    replaceable(&name_file(path))
}

/// Connects to the API that listens in place of a socket at `path`.
pub async fn connect(path: &Path) -> io::Result<NamedPipeClient> {
    let name = fs::read_to_string(name_file(path))?;
    // Any other name could be a file, or a pipe on another machine.
    if !name.strip_prefix(PREFIX).is_some_and(|id| id.bytes().all(|byte| byte.is_ascii_hexdigit()))
    {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "api.pipe is damaged"));
    }
    let pipe = loop {
        // By default, the server may identify this client, but not impersonate it.
        match ClientOptions::new().open(&name) {
            Err(error) if error.raw_os_error() == Some(ERROR_PIPE_BUSY) => {
                sleep(BUSY_INTERVAL).await;
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Err(foreign()),
            opened => break opened?,
        }
    };
    let found = GetSecurityInfo(&pipe, SeObjectType::SE_KERNEL_OBJECT, SecurityInformation::Owner)?;
    if found.owner() == Some(&*current_process_sid()?) { Ok(pipe) } else { Err(foreign()) }
}

fn foreign() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "its pipe belongs to another user")
}

fn name_file(socket: &Path) -> PathBuf {
    socket.with_extension("pipe")
}
