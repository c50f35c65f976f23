#!/usr/bin/env python3
"""Connects an independent Noise implementation to a real node: noise_peer.py BITCRAPS

Follows "Sessions" in protocol/docs/formats.md, as the initiator and as the responder. Needs the packages
noiseprotocol, blake3 and pynacl.
"""
import contextlib
import itertools
import json
import os
import select
import socket
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from blake3 import blake3
from nacl.public import PrivateKey
from nacl.signing import SigningKey, VerifyKey
from noise.connection import Keypair, NoiseConnection

TIMEOUT = 30
WORK_BITS = 16
PROLOGUE = b"bitcraps/session/" + struct.pack("<H", 1)
INITIATOR, RESPONDER = 0, 1
RECORD, FIRST, LAST = 4, 1, 2
PAYLOAD, ASK_GENESIS, GENESIS = b"\x02", b"\x05", b"\x06"


def digest(context, data):
    return blake3(data, derive_key_context=f"bitcraps 2026 {context}").digest()


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def sized(data):
    return varint(len(data)) + data


def has_work(key, proof):
    work = digest("identity proof of work", key + struct.pack("<Q", proof))
    return int.from_bytes(work, "big") >> (256 - WORK_BITS) == 0


class Peer:
    """A new identity, and its side of one session."""

    def __init__(self, network, role):
        self.network, self.role = network, role
        identity, static = SigningKey.generate(), PrivateKey.generate()
        key = bytes(identity.verify_key)
        proof = next(proof for proof in itertools.count() if has_work(key, proof))
        signature = identity.sign(self.statement(bytes(static.public_key), role)).signature
        self.credentials = network + key + varint(proof) + signature
        self.noise = NoiseConnection.from_name(b"Noise_XX_25519_ChaChaPoly_BLAKE2s")
        self.noise.set_prologue(PROLOGUE)
        self.noise.set_keypair_from_private_bytes(Keypair.STATIC, bytes(static))
        self.sent = self.received = 0

    def statement(self, static, role):
        return b"bitcraps/1/session\0" + self.network + struct.pack("<Q", 0) + static + bytes([role])

    def handshake(self, connection):
        """Returns the node's identity, once its credentials are verified."""
        self.connection, self.deadline = connection, time.monotonic() + TIMEOUT
        noise = self.noise
        (noise.set_as_initiator if self.role == INITIATOR else noise.set_as_responder)()
        noise.start_handshake()
        # The library drops this state after the last message.
        state = noise.noise_protocol.handshake_state
        if self.role == INITIATOR:
            self.write_frame(1, noise.write_message())
            theirs = bytes(noise.read_message(self.read_frame(2)))
            self.write_frame(3, noise.write_message(self.credentials))
        else:
            assert noise.read_message(self.read_frame(1)) == b"", "message 1 has a payload"
            self.write_frame(2, noise.write_message(self.credentials))
            theirs = bytes(noise.read_message(self.read_frame(3)))
        network, key, proof, signature = theirs[:32], theirs[32:64], theirs[64:-64], theirs[-64:]
        assert network == self.network, "the node names another network"
        proof = sum((byte & 127) << (7 * index) for index, byte in enumerate(proof))
        assert has_work(key, proof), "the node's proof of work is invalid"
        VerifyKey(key).verify(self.statement(state.rs.public_bytes, 1 - self.role), signature)
        return key

    def write_frame(self, kind, content):
        self.connection.sendall(struct.pack(">IB", 1 + len(content), kind) + content)

    def read_frame(self, kind):
        frame = self.read(int.from_bytes(self.read(4), "big"))
        assert frame[0] == kind, f"expected a frame of kind {kind}, not {frame[0]}"
        return frame[1:]

    def read(self, length):
        data = b""
        while len(data) < length:
            wait_for(self.connection, "the node's response", self.deadline - time.monotonic())
            more = self.connection.recv(length - len(data))
            if not more:
                raise ConnectionError("the node closed the link")
            data += more
        return data

    def seal(self, flags, fragment):
        self.sent += 1
        return struct.pack("<Q", self.sent - 1) + self.noise.encrypt(bytes([flags]) + fragment)

    def receive(self):
        record = self.read_frame(RECORD)
        assert record[:8] == struct.pack("<Q", self.received), "a record is out of order"
        self.received += 1
        plain = self.noise.decrypt(record[8:])
        assert plain[0] == FIRST | LAST, "a small message is fragmented"
        return plain[1:]


def wait_for(stream, what, seconds=TIMEOUT):
    assert seconds > 0 and select.select([stream], [], [], seconds)[0], f"timed out waiting for {what}"


def check(name, peer, connection, node_key, genesis):
    assert peer.handshake(connection).hex() == node_key, "the node has another identity"
    request, response = PAYLOAD + sized(ASK_GENESIS), PAYLOAD + sized(GENESIS + sized(genesis))
    peer.write_frame(RECORD, peer.seal(FIRST, request[:1]))
    peer.write_frame(RECORD, peer.seal(LAST, request[1:]))
    while peer.receive() != response:
        pass
    print(f"as {name}: verified the node's credentials, and decrypted {peer.received} records up to its genesis")


def check_damaged_record(peer):
    record = peer.seal(FIRST | LAST, PAYLOAD + sized(ASK_GENESIS))
    peer.write_frame(RECORD, record[:-1] + bytes([record[-1] ^ 1]))
    # The deadline comes before the node would close a silent link.
    with contextlib.suppress(ConnectionError):
        while True:
            peer.receive()
    print("the node closes the link after a record with a wrong tag")


def main(program, directory, listener):
    command = [program, "--data-dir", directory]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("BITCRAPS_")}

    def run(*arguments):
        return subprocess.check_output([*command, *arguments], env=environment, text=True, timeout=TIMEOUT).strip()

    run("network", "new", "--validator", run("key", "card"))
    genesis = Path(directory, "genesis").read_bytes()
    key = Path(directory, "identity").read_text().splitlines()[1].removeprefix("key ")
    initiator, responder = (Peer(digest("genesis", genesis), role) for role in (INITIATOR, RESPONDER))
    command += ["--json", "--log", "error", "node", "--listen", "127.0.0.1:0", "--lan", "off"]
    command += ["--peers", f"127.0.0.1:{listener.getsockname()[1]}"]
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE) as node:
        try:
            wait_for(listener, "the node to dial")
            with listener.accept()[0] as connection:
                check("responder", responder, connection, key, genesis)
            wait_for(node.stdout, "the node's address")
            port = json.loads(node.stdout.readline())["listen"].rpartition(":")[2]
            with socket.create_connection(("127.0.0.1", port), TIMEOUT) as connection:
                check("initiator", initiator, connection, key, genesis)
                check_damaged_record(initiator)
            assert node.poll() is None, "the node has exited"
        finally:
            node.kill()


if len(sys.argv) != 2:
    sys.exit(__doc__)
with tempfile.TemporaryDirectory() as scratch, socket.create_server(("127.0.0.1", 0)) as server:
    main(sys.argv[1], scratch, server)
