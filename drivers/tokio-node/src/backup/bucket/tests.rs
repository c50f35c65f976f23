use std::io::{BufRead as _, BufReader};
use std::net::{SocketAddr, TcpListener};
use std::sync::mpsc;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::wire::Hash;
use bitcraps_store::journal::Origin;
use object_store::memory::InMemory;

use super::*;

const NAME: &str = "10-0-7.backup";

fn bucket() -> Bucket {
    let store = Arc::new(InMemory::new());
    let (location, prefix) = ("s3://bucket/prefix".to_owned(), Key::from("prefix"));
    Bucket { location, prefix, store, part_bytes: 100 }
}

fn header(created: u64) -> Header {
    let origin = Origin { network: Hash([1; 32]), peer: PeerId([2; 32]) };
    Header { version: 2, origin, created, after: Height(0), salt: [3; 16] }
}

fn bytes(count: usize) -> Vec<u8> {
    (0..count).map(|number| u8::try_from(number % 251).unwrap()).collect()
}

fn write(bucket: &Bucket, created: u64, count: usize, name: Option<&str>) {
    let mut upload = bucket.begin(&header(created)).unwrap();
    upload.write_all(&bytes(count)).unwrap();
    match name {
        Some(name) => upload.finish(name).unwrap(),
        // Simulates a crash.
        None => std::mem::forget(upload),
    }
}

/// Stores an attachment as releases up to 0.8.0 did.
fn attach(bucket: &Bucket, name: &str) {
    wait(bucket.store.put(&bucket.key(&attachment_name(name)), "keys".into())).unwrap();
}

fn content(bucket: &Bucket, name: &str) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    bucket.open(name).map_err(io::Error::other)?.read_to_end(&mut content)?;
    Ok(content)
}

fn objects(bucket: &Bucket) -> usize {
    let count = |key: &Key| wait(bucket.store.list_with_delimiter(Some(key))).unwrap();
    let top = count(&bucket.prefix);
    let below = top.common_prefixes.iter().map(|folder| count(folder).objects.len());
    top.objects.len() + below.sum::<usize>()
}

#[tokio::test(flavor = "multi_thread")]
async fn multipart_backup_round_trips() {
    let bucket = bucket();
    for count in [0, 1, 99, 100, 101, 250, 300] {
        write(&bucket, 10, count, Some(NAME));
        assert_eq!(content(&bucket, NAME).unwrap(), bytes(count));
        let header = Some(header(10).encode());
        let found = Found { name: NAME.into(), header, bytes: count as u64 };
        let listed: Vec<Found> = bucket.list().unwrap().into_iter().map(Result::unwrap).collect();
        assert_eq!((listed, bucket.list_names().unwrap()), (vec![found], vec![NAME.into()]));
        assert_eq!(bucket.read_attachment(NAME).unwrap(), None);
        attach(&bucket, NAME);
        assert_eq!(bucket.read_attachment(NAME).unwrap().unwrap(), b"keys");
        assert_eq!(bucket.list().unwrap().len(), 1);
        assert_eq!(bucket.leftovers(u64::MAX).unwrap(), Vec::<String>::new());
        bucket.remove(NAME).unwrap();
        assert_eq!(objects(&bucket), 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn incomplete_backup_is_unlisted_and_removable() {
    let bucket = bucket();
    write(&bucket, 10, 300, Some(NAME));
    write(&bucket, 20, 300, None);
    assert_eq!(bucket.list().unwrap().len(), 1);
    assert_eq!(bucket.leftovers(20).unwrap(), Vec::<String>::new(), "it may still be written");
    let left = bucket.leftovers(21).unwrap();
    assert_eq!(left, ["20-03030303030303030303030303030303.parts"]);
    bucket.remove_leftover(&left[0]).unwrap();
    assert_eq!((bucket.leftovers(21).unwrap().len(), objects(&bucket)), (0, 4));
    assert_eq!(content(&bucket, NAME).unwrap(), bytes(300));

    let mut dropped = bucket.begin(&header(30)).unwrap();
    dropped.write_all(&bytes(300)).unwrap();
    assert_eq!(objects(&bucket), 7);
    drop(dropped);
    assert_eq!(objects(&bucket), 4, "it cleans up");
}

#[tokio::test(flavor = "multi_thread")]
async fn attachment_without_an_index_is_a_leftover() {
    let bucket = bucket();
    let [whole, orphan] = [10, 20].map(|created| format!("{created}-{:032}-0-7.backup", 0));
    attach(&bucket, &whole);
    attach(&bucket, &orphan);
    write(&bucket, 10, 100, Some(&whole));
    assert_eq!(bucket.leftovers(20).unwrap(), [""; 0], "it may still be committed");
    assert_eq!(bucket.leftovers(21).unwrap(), [attachment_name(&orphan)]);
    bucket.remove_leftover(&attachment_name(&orphan)).unwrap();
    assert_eq!((bucket.read_attachment(&orphan).unwrap(), objects(&bucket)), (None, 3));
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_parts_and_wrong_lengths_are_noticed() {
    let bucket = bucket();
    let folder = bucket.key(&folder(&header(10)));
    for number in 0..3 {
        write(&bucket, 10, 300, Some(NAME));
        let key = part(&folder, number);
        wait(bucket.store.put(&key, bytes(99).into())).unwrap();
        assert_eq!(content(&bucket, NAME).unwrap_err().kind(), io::ErrorKind::InvalidData);
        wait(bucket.store.delete(&key)).unwrap();
        assert_eq!(content(&bucket, NAME).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn truncated_or_corrupt_index_is_rejected() {
    let bucket = bucket();
    write(&bucket, 10, 300, Some(NAME));
    let key = bucket.key(NAME);
    let index = wait(read(&*bucket.store, &key)).unwrap();
    for length in 0..index.len() {
        wait(bucket.store.put(&key, index.slice(..length).into())).unwrap();
        assert!(content(&bucket, NAME).is_err(), "cut to {length}");
        assert!(bucket.leftovers(u64::MAX).unwrap().is_empty(), "the parts may be its own");
    }
    // The rest of the header is checked against the first part.
    for position in HEADER_BYTES..index.len() {
        let mut changed = index.to_vec();
        changed[position] ^= 1;
        wait(bucket.store.put(&key, changed.into())).unwrap();
        assert!(content(&bucket, NAME).is_err(), "byte {position}");
    }
}

struct Received {
    line: String,
    headers: Vec<(String, String)>,
}

impl Received {
    fn header(&self, name: &str) -> Option<&str> {
        let header = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        header.map(|(_, value)| value.as_str())
    }

    /// Returns the response of a store with object lock and without bulk deletes.
    fn answer(&self) -> &'static str {
        let has_checksum = ["content-md5", "x-amz-checksum-sha256"];
        match self.line.split(' ').next() {
            Some("PUT") if !has_checksum.iter().any(|name| self.header(name).is_some()) => {
                "400 Bad Request"
            }
            Some("PUT") => "200 OK\r\netag: \"1\"",
            Some("DELETE") => "204 No Content",
            _ => "501 Not Implemented",
        }
    }
}

/// Starts a mock store that serves requests sequentially and reports each one.
fn strict_store() -> (SocketAddr, mpsc::Receiver<Received>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let at = listener.local_addr().unwrap();
    let (sender, received) = mpsc::channel();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let mut lines = Vec::new();
            loop {
                let mut line = String::new();
                stream.read_line(&mut line).unwrap();
                match line.trim_end() {
                    "" => break,
                    line => lines.push(line.to_owned()),
                }
            }
            let Some((line, headers)) = lines.split_first() else { continue };
            let headers = headers.iter().filter_map(|line| line.split_once(": "));
            let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned()));
            let received = Received { line: line.clone(), headers: headers.collect() };
            let length =
                received.header("content-length").map_or(0, |length| length.parse().unwrap());
            stream.read_exact(&mut vec![0; length]).unwrap();
            let answer = received.answer();
            let answer =
                format!("HTTP/1.1 {answer}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
            stream.get_mut().write_all(answer.as_bytes()).unwrap();
            if sender.send(received).is_err() {
                return;
            }
        }
    });
    (at, received)
}

#[tokio::test(flavor = "multi_thread")]
async fn strict_store_accepts_backups_and_credentials_are_reloaded() {
    let directory = tempfile::tempdir().unwrap();
    let (at, received) = strict_store();
    let settings = settings::path(directory.path());
    let write_keys = |id: &str, token: &str| {
        let text = format!(
            "endpoint = 'http://{at}'\naccess-key-id = '{id}'\nsecret-access-key = 's'\n\
             session-token = '{token}'\n"
        );
        bitcraps_store::data_dir::write_whole(&settings, text.as_bytes()).unwrap();
    };
    write_keys("first", "morning");
    let bucket = Bucket::open("s3://bucket/prefix", directory.path()).unwrap();
    write(&bucket, 10, 100, Some(NAME));
    for _part_and_index in 0..2 {
        let put = received.recv().unwrap();
        assert!(put.line.starts_with("PUT /bucket/prefix/"), "{}", put.line);
        assert!(put.header("authorization").unwrap().contains("Credential=first/"));
        assert_eq!(put.header("x-amz-security-token"), Some("morning"));
    }
    write_keys("second", "noon");
    wait(bucket.store.delete(&bucket.key(NAME))).unwrap();
    let delete = received.recv().unwrap();
    assert!(delete.line.starts_with("DELETE /bucket/prefix/10-0-7.backup "), "{}", delete.line);
    assert!(delete.header("authorization").unwrap().contains("Credential=second/"));
    assert_eq!(delete.header("x-amz-security-token"), Some("noon"));
}
