"""What the makers share. `clock` needs faketime, and `deposit` the Python packages blake3 and cryptography."""

import subprocess
from datetime import date
from pathlib import Path

from product import page_request, until

PASSPHRASE = "four walls of the old cellar"
OPEN_BETS = (
    ("pass", 10),
    ("place:6", 12),
    ("place:8", 6),
    ("hard:8", 3),
    ("yes:5", 50),
    ("buy:4", 20),
    ("lay:10", 40),
    ("repeater:6", 2),
)


def clock(offset):
    """The variables that move a program's wall clock."""
    library = subprocess.check_output(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True).strip()
    return {"LD_PRELOAD": library, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}


def digest(context, content):
    from blake3 import blake3

    return blake3(content, derive_key_context=f"bitcraps 2026 {context}").digest()


def deposit(data):
    """Leaves the key of a data directory with the node that serves the page, as the page does."""
    from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
    from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

    identity = dict(line.split(" ", 1) for line in Path(data, "identity").read_text().splitlines())
    terms, secret = page_request({"type": "terms", "player": identity["key"]}), X25519PrivateKey.generate()
    to, one_time = bytes.fromhex(terms["to"]), secret.public_key().public_bytes_raw()
    cipher = ChaCha20Poly1305(
        digest("key copy deposit", one_time + to + secret.exchange(X25519PublicKey.from_public_bytes(to)))
    )
    page_request(
        {
            "type": "deposit",
            "message": (
                one_time + cipher.encrypt(bytes(12), bytes.fromhex("01" + terms["challenge"] + identity["seed"]), None)
            ).hex(),
        }
    )


def simulations(product, home, scenarios):
    print("simulations")
    sim = product.beside("bitcraps-sim")
    Path(home, "sim").mkdir()
    for name, text in scenarios.items():
        Path(home, f"sim/{name}.toml").write_text(text)
        Path(home, f"sim/{name}.json").write_text(
            sim.run("run", f"sim/{name}.toml", "--save", f"sim/{name}.sim", "--json") + "\n"
        )


def begin(night, day, week, flags, players=()):
    """Starts a night some weeks after `day`, and waits for its first automatic backup."""
    night.product.environment |= clock(f"{(day - date.today()).days + 7 * week:+}d")
    backups = lambda: set(Path(night.at(night.names[0])).glob("game-backups/*.backup"))
    before, hosting = backups(), night.host(*flags)
    until(lambda: backups() - before, "an automatic backup")
    for name in players:
        night.start(name, "node")
    return hosting
