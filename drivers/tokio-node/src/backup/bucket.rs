//! Backups in an S3-compatible bucket.
//!
//! ```text
//! PREFIX/CREATED-….backup or .history    index: header · parts u32 · bytes u64
//! PREFIX/CREATED-….files                 its attachment, from releases up to 0.8.0
//! PREFIX/CREATED-SALT.parts/00000000     up to 8 MiB of the backup, and so on
//! ```
//!
//! The index is written last and removed first, so its parts exist whenever it
//! does. Without an index, they are leftovers. S3 multipart uploads would also work, but abandoned
//! ones do not appear in object listings, and not every store cleans them up.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bitcraps_store::backup::{
    ATTACHMENT_EXTENSION, BackupError, Found, HEADER_BYTES, Header, Target, Unfinished,
    attachment_name, is_listed, orphaned_attachments,
};
use bytes::{Buf as _, Bytes, BytesMut};
use data_encoding::HEXLOWER;
use futures_util::future::{BoxFuture, FutureExt as _};
use object_store::aws::{AmazonS3Builder, AwsCredential, Checksum};
use object_store::path::Path as Key;
use object_store::{
    ClientOptions, CredentialProvider, Error, ObjectStore, ObjectStoreExt as _, RetryConfig,
};
use tokio::runtime::{Builder, Runtime};
use tokio::task::{JoinSet, block_in_place};

use super::settings::{self, Settings};
use super::target::{S3_SCHEME, TargetError};

/// The size of a part: small enough to buffer in memory for retries.
const PART_BYTES: usize = 8 * 1024 * 1024;
/// The suffix of folders that contain parts.
const PARTS: &str = ".parts";
const INDEX_BYTES: usize = HEADER_BYTES + 4 + 8;
const CONCURRENT_READS: usize = 16;
/// The maximum number of retries after a transient error.
const RETRIES: usize = 5;
/// The time after which a request is no longer retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// The request timeout: enough for one part at 0.3 Mbit/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4 * 60);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
pub(super) struct Bucket {
    location: String,
    prefix: Key,
    store: Arc<dyn ObjectStore>,
    part_bytes: usize,
}

impl Bucket {
    /// Opens the folder `location`, with settings from the environment or the data directory.
    pub(super) fn open(location: &str, data_dir: &Path) -> Result<Self, TargetError> {
        let invalid =
            |reason: String| TargetError::InvalidLocation { location: location.to_owned(), reason };
        let path = location.strip_prefix(S3_SCHEME).unwrap_or_default();
        let (name, prefix) = path.split_once('/').unwrap_or((path, ""));
        if name.is_empty() {
            return Err(invalid("the bucket name is missing".into()));
        }
        let prefix = prefix.trim_end_matches('/');
        let prefix = Key::parse(prefix).map_err(|error| invalid(error.to_string()))?;
        let loaded = Settings::load(data_dir, variable)?;
        let keys = Credentials { location: location.to_owned(), data_dir: data_dir.to_owned() };
        keys.read()?;
        #[expect(
            deprecated,
            reason = "the other provider compiles for minutes; backups are sealed"
        )]
        let provider = rustls::crypto::ring::default_provider();
        // Fails only if this provider is already installed.
        let _ = provider.install_default();
        let client = ClientOptions::new()
            .with_timeout(REQUEST_TIMEOUT)
            .with_connect_timeout(CONNECT_TIMEOUT);
        let retry = RetryConfig {
            max_retries: RETRIES,
            retry_timeout: RETRY_TIMEOUT,
            ..Default::default()
        };
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(name)
            .with_credentials(Arc::new(keys))
            // Buckets with object lock require a checksum.
            .with_checksum_algorithm(Checksum::SHA256)
            // Not every store supports bulk deletes, and they are not needed here.
            .with_disable_bulk_delete(true)
            .with_client_options(client)
            .with_retry(retry);
        if let Some(region) = loaded.region {
            builder = builder.with_region(region);
        }
        if let Some(endpoint) = loaded.endpoint {
            // Backups are encrypted and the secret key is never sent, so plain HTTP is allowed.
            builder = builder.with_allow_http(endpoint.starts_with("http://"));
            builder = builder.with_endpoint(endpoint);
        }
        let store = builder.build().map_err(|error| invalid(error.to_string()))?;
        let location = location.trim_end_matches('/').to_owned();
        Ok(Self { location, prefix, store: Arc::new(store), part_bytes: PART_BYTES })
    }

    fn key(&self, name: &str) -> Key {
        self.prefix.clone().join(name)
    }

    fn at(&self, name: &str) -> String {
        format!("{}/{name}", self.location)
    }

    fn failed(&self, name: &str, doing: &'static str) -> impl FnOnce(Error) -> BackupError + use<> {
        let failed = BackupError::io(&self.at(name), doing);
        move |error| failed(io::Error::other(error))
    }

    fn index(&self, name: &str) -> Result<Index, BackupError> {
        let read = wait(read(&*self.store, &self.key(name)));
        let bytes = read.map_err(self.failed(name, "read"))?;
        let not = || BackupError::NotBackup { name: name.to_owned() };
        Index::decode(&bytes).ok_or_else(not)
    }

    /// Returns the listing entry of the backup `name`.
    async fn stat(self, name: String, is_index: bool) -> Result<Found, BackupError> {
        let bytes = match is_index {
            true => read(&*self.store, &self.key(&name)).await,
            false => Ok(Bytes::new()),
        };
        let index = Index::decode(&bytes.map_err(self.failed(&name, "read"))?);
        let (header, bytes) = index.map_or((None, 0), |index| (Some(index.header), index.bytes));
        Ok(Found { name, header, bytes })
    }

    fn remove_object(&self, name: &str) -> Result<(), BackupError> {
        let removed = wait(self.store.delete(&self.key(name)));
        ignore_missing(removed).map_err(self.failed(name, "remove"))
    }

    fn remove_parts(&self, folder: &str) -> Result<(), BackupError> {
        let folder_key = self.key(folder);
        let listed = wait(self.store.list_with_delimiter(Some(&folder_key)));
        let parts = listed.map_err(self.failed(folder, "list"))?.objects;
        for part in parts {
            let removed = wait(self.store.delete(&part.location));
            ignore_missing(removed).map_err(self.failed(folder, "remove"))?;
        }
        Ok(())
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Provides credentials, reloading them for each request: temporary ones rotate every few hours,
/// while a node runs for months.
#[derive(Debug)]
struct Credentials {
    location: String,
    data_dir: PathBuf,
}

impl Credentials {
    fn read(&self) -> Result<AwsCredential, TargetError> {
        let loaded = Settings::load(&self.data_dir, variable)?;
        let (location, path) = (self.location.clone(), settings::path(&self.data_dir));
        let key = loaded.access_key_id.zip(loaded.secret_access_key);
        let (key_id, secret_key) = key.ok_or(TargetError::NoKey { location, path })?;
        Ok(AwsCredential { key_id, secret_key, token: loaded.session_token })
    }
}

impl CredentialProvider for Credentials {
    type Credential = AwsCredential;

    // The signature that `async_trait` expands to.
    fn get_credential<'this, 'future>(
        &'this self,
    ) -> BoxFuture<'future, object_store::Result<Arc<AwsCredential>>>
    where
        'this: 'future,
        Self: 'future,
    {
        let read = self.read().map(Arc::new);
        let read = read.map_err(|source| Error::Generic { store: "S3", source: source.into() });
        std::future::ready(read).boxed()
    }
}

/// The object stored under a backup's name.
#[derive(Clone, Copy)]
struct Index {
    header: [u8; HEADER_BYTES],
    parts: u32,
    bytes: u64,
}

impl Index {
    fn encode(&self) -> Bytes {
        let (parts, bytes) = (self.parts.to_le_bytes(), self.bytes.to_le_bytes());
        [&self.header[..], &parts, &bytes].concat().into()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes: &[u8; INDEX_BYTES] = bytes.try_into().ok()?;
        let (header, rest) = bytes.split_first_chunk()?;
        let (parts, bytes) = rest.split_first_chunk()?;
        Header::decode(header)?;
        let bytes = u64::from_le_bytes(bytes.try_into().ok()?);
        Some(Self { header: *header, parts: u32::from_le_bytes(*parts), bytes })
    }

    fn folder(&self) -> Option<String> {
        Header::decode(&self.header).as_ref().map(folder)
    }
}

/// Returns the folder of parts for the backup with this header.
fn folder(header: &Header) -> String {
    format!("{}-{}{PARTS}", header.created, HEXLOWER.encode(&header.salt))
}

fn part(folder: &Key, number: u32) -> Key {
    folder.clone().join(format!("{number:08}"))
}

impl Target for Bucket {
    fn place(&self) -> String {
        self.location.clone()
    }

    fn list(&self) -> Result<Vec<Result<Found, BackupError>>, BackupError> {
        let listed = wait(self.store.list_with_delimiter(Some(&self.prefix)));
        let objects = listed.map_err(self.failed("", "list"))?.objects;
        let mut names = objects.into_iter().filter_map(|object| {
            let name = object.location.filename()?;
            let is_index = object.size == INDEX_BYTES as u64;
            is_listed(name).then(|| (name.to_owned(), is_index))
        });
        let mut found = Vec::new();
        loop {
            let mut reads = JoinSet::new();
            for (name, is_index) in names.by_ref().take(CONCURRENT_READS) {
                reads.spawn_on(self.clone().stat(name, is_index), RUNTIME.handle());
            }
            if reads.is_empty() {
                return Ok(found);
            }
            found.extend(wait(reads.join_all()));
        }
    }

    fn list_names(&self) -> Result<Vec<String>, BackupError> {
        let listed = wait(self.store.list_with_delimiter(Some(&self.prefix)));
        let objects = listed.map_err(self.failed("", "list"))?.objects;
        let names = objects.iter().filter_map(|object| object.location.filename());
        Ok(names.filter(|name| is_listed(name)).map(str::to_owned).collect())
    }

    fn begin(&self, header: &Header) -> Result<Box<dyn Unfinished + '_>, BackupError> {
        let (folder, bytes) = (folder(header), header.encode());
        let index = Index { header: bytes, parts: 0, bytes: 0 };
        let buffer = BytesMut::new();
        Ok(Box::new(Upload { bucket: self, folder, index, buffer, is_kept: false }))
    }

    fn open(&self, name: &str) -> Result<Box<dyn Read + '_>, BackupError> {
        let index = self.index(name)?;
        let folder = index.folder().expect("it was decoded");
        let (folder, part) = (self.key(&folder), Bytes::new());
        Ok(Box::new(Download { bucket: self, folder, index, next: 0, bytes: 0, part }))
    }

    fn remove(&self, name: &str) -> Result<(), BackupError> {
        let folder = match self.index(name) {
            // Its parts become leftovers.
            Err(error) if error.is_damage() => None,
            index => index?.folder(),
        };
        self.remove_object(name)?;
        self.remove_object(&attachment_name(name))?;
        folder.iter().try_for_each(|folder| self.remove_parts(folder))
    }

    fn read_attachment(&self, name: &str) -> Result<Option<Vec<u8>>, BackupError> {
        let name = attachment_name(name);
        match wait(read(&*self.store, &self.key(&name))) {
            Err(Error::NotFound { .. }) => Ok(None),
            read => read.map(|bytes| Some(bytes.into())).map_err(self.failed(&name, "read")),
        }
    }

    fn leftovers(&self, began: u64) -> Result<Vec<String>, BackupError> {
        // List folders first: a backup that finishes meanwhile then shows up with its index.
        let listed = wait(self.store.list_with_delimiter(Some(&self.prefix)));
        let listed = listed.map_err(self.failed("", "list"))?;
        let names = listed.objects.iter().filter_map(|object| object.location.filename());
        let names: Vec<_> = names.map(str::to_owned).collect();
        let orphans = orphaned_attachments(self, &names, began)?;
        let mut left: Vec<String> = listed
            .common_prefixes
            .iter()
            .filter_map(|key| {
                let name = key.filename()?;
                let began_at = name.strip_suffix(PARTS)?.split('-').next()?.parse::<u64>().ok()?;
                (began_at < began).then(|| name.to_owned())
            })
            .collect();
        if left.is_empty() {
            return Ok(orphans);
        }
        for found in self.list()? {
            let Found { name, header, .. } = found?;
            match header.as_ref().and_then(Header::decode) {
                Some(header) => left.retain(|name| *name != folder(&header)),
                // Without a valid index, any folder of its date might belong to this file.
                None => left.retain(|folder| folder.split('-').next() != name.split('-').next()),
            }
        }
        Ok([left, orphans].concat())
    }

    fn remove_leftover(&self, name: &str) -> Result<(), BackupError> {
        match name.ends_with(ATTACHMENT_EXTENSION) {
            true => self.remove_object(name),
            false => self.remove_parts(name),
        }
    }
}

struct Upload<'a> {
    bucket: &'a Bucket,
    folder: String,
    index: Index,
    buffer: BytesMut,
    /// Whether the parts must be kept because an index may refer to them.
    is_kept: bool,
}

impl Upload<'_> {
    fn send_part(&mut self) -> io::Result<()> {
        let bytes = self.buffer.split().freeze();
        let length = bytes.len() as u64;
        let key = part(&self.bucket.key(&self.folder), self.index.parts);
        // Count the part before uploading it, so that it is cleaned up even after an error.
        self.index.parts += 1;
        wait(self.bucket.store.put(&key, bytes.into())).map_err(io::Error::other)?;
        self.index.bytes += length;
        Ok(())
    }
}

impl Write for Upload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(self.bucket.part_bytes - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..taken]);
        if self.buffer.len() == self.bucket.part_bytes {
            self.send_part()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Unfinished for Upload<'_> {
    fn place(&self) -> String {
        self.bucket.at(&self.folder)
    }

    fn finish(mut self: Box<Self>, name: &str) -> io::Result<()> {
        if !self.buffer.is_empty() {
            self.send_part()?;
        }
        let key = self.bucket.key(name);
        let put = wait(self.bucket.store.put(&key, self.index.encode().into()));
        self.is_kept = match &put {
            Ok(_) => true,
            // The index may exist despite the error; keep the parts unless deleting it succeeds.
            Err(_) => ignore_missing(wait(self.bucket.store.delete(&key))).is_err(),
        };
        put.map(|_| ()).map_err(io::Error::other)
    }
}

impl Drop for Upload<'_> {
    fn drop(&mut self) {
        if !self.is_kept && self.index.parts > 0 {
            // Parts that cannot be removed now are pruned later as leftovers.
            let _ = self.bucket.remove_parts(&self.folder);
        }
    }
}

struct Download<'a> {
    bucket: &'a Bucket,
    folder: Key,
    index: Index,
    next: u32,
    /// The total size of the parts read so far.
    bytes: u64,
    part: Bytes,
}

impl Read for Download<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while self.part.is_empty() {
            if self.next == self.index.parts {
                let fits = self.bytes == self.index.bytes;
                return if fits { Ok(0) } else { Err(io::ErrorKind::InvalidData.into()) };
            }
            let key = part(&self.folder, self.next);
            self.part = match wait(read(&*self.bucket.store, &key)) {
                Err(Error::NotFound { .. }) => Err(io::ErrorKind::InvalidData.into()),
                read => read.map_err(io::Error::other),
            }?;
            self.next += 1;
            self.bytes += self.part.len() as u64;
        }
        let taken = bytes.len().min(self.part.len());
        self.part.copy_to_slice(&mut bytes[..taken]);
        Ok(taken)
    }
}

/// Reads a whole object of at most one part's size.
async fn read(store: &dyn ObjectStore, key: &Key) -> object_store::Result<Bytes> {
    let found = store.get(key).await?;
    if found.meta.size > PART_BYTES as u64 {
        let source = "the object is larger than a backup part".into();
        return Err(Error::Generic { store: "S3", source });
    }
    found.bytes().await
}

/// Treats deleting a missing object as success, as many stores do.
fn ignore_missing(removed: object_store::Result<()>) -> object_store::Result<()> {
    match removed {
        Err(Error::NotFound { .. }) => Ok(()),
        removed => removed,
    }
}

/// The runtime for requests. A backup that a stop has abandoned outlives the node's runtime, whose
/// timers would then panic.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    runtime.expect("the system provides a thread and an event queue")
});

/// Blocks on `future`, even on a runtime worker thread.
fn wait<F: Future>(future: F) -> F::Output {
    block_in_place(|| RUNTIME.block_on(future))
}

#[cfg(test)]
mod tests;
