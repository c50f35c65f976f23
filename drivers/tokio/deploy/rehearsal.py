"""Runs the image's containers in Linux namespaces, for the `rehearse` scripts.

A container is a process with the Dockerfile's environment and user, in a read-only file tree like the
image's. This script's own namespace is the host: it has the containers' bridge, and publishes their ports at
PUBLIC_HOST. A player outside has no route to the bridge, and cannot resolve its names. Nothing leaves these
namespaces. Needs root, nftables and PyYAML.
"""
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

DEPLOY = Path(__file__).parent
DOCKERFILE = (DEPLOY / "container/Dockerfile").read_text()
IMAGE_ENVIRONMENT = dict(re.findall(r"(BITCRAPS_\w+)=(\S+)", DOCKERFILE))
USER = int(re.search(r"^USER (\d+)", DOCKERFILE, re.MULTILINE)[1])
CMD = json.loads(re.search(r"^CMD (.*)", DOCKERFILE, re.MULTILINE)[1])
BRIDGE, SUBNET = "10.9.0.100", "10.9.0.0/24"
PUBLIC_HOST, PLAYER = "192.0.2.1", "192.0.2.2"
TIMEOUT = 120


def run(*command, **options):
    return subprocess.run([str(word) for word in command], check=True, text=True, **options)


def until(what, condition):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.2)
    return result


@contextlib.contextmanager
def host():
    """Runs the calling script again in new namespaces, and there yields the host."""
    if len(sys.argv) < 2:
        sys.exit(sys.modules["__main__"].__doc__)
    if "--inside" not in sys.argv:
        # Nothing is left behind: network, mounts and processes end with these namespaces.
        unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
        sys.exit(subprocess.run([*unshare, sys.executable, "-B", *sys.argv, "--inside"], check=False).returncode)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        try:
            yield Host(Path(sys.argv[1]).resolve(), Path(directory))
        except BaseException:
            for log in sorted(Path(directory).glob("*.log")):
                print(f"--- {log.name}\n{log.read_text()[-2000:]}", file=sys.stderr)
            raise


class Host:
    def __init__(self, binary, directory):
        self.binary, self.directory, self.root = binary, directory, directory / "root"
        directory.chmod(0o755)
        for path in ("data", "tmp", "proc", "dev", "etc", "run/secrets", "usr/local/bin"):
            (self.root / path).mkdir(parents=True)
        shutil.copy(binary, self.root / "usr/local/bin/bitcraps")
        for library in re.findall(r"(/\S+)", run("ldd", binary, capture_output=True).stdout):
            (self.root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, self.root / library[1:])
        (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        (self.root / "etc/hosts").touch()
        for words in ("link set lo up", "link add inside up type bridge", f"address add {BRIDGE}/24 dev inside",
                      "link add outside up type bridge", f"address add {PUBLIC_HOST}/24 dev outside"):
            run("ip", *words.split())
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        run("nft", "-f", "-", input=f"""table ip host {{
            chain published {{ type nat hook prerouting priority -100; }}
            chain outbound {{
                type nat hook postrouting priority 100
                ip saddr {SUBNET} oifname outside masquerade
                ip saddr {SUBNET} ct status dnat masquerade
            }}
        }}""")
        # The names that only containers on the bridge can resolve.
        self.hosts = directory / "hosts"
        self.hosts.touch()

    def container(self, name, host_name):
        """Adds a container to the bridge."""
        known = self.hosts.read_text()
        address = f"10.9.0.{len(known.splitlines()) + 1}"
        self.hosts.write_text(f"{known}{address} {host_name}\n")
        container = Container(self, name, address, "inside")
        container.enter("ip", "route", "add", "default", "via", BRIDGE)
        container.mounts["/etc/hosts"] = self.hosts
        return container

    def publish(self, port, container, target):
        run("nft", f"add rule ip host published ip daddr {PUBLIC_HOST} tcp dport {port} "
                   f"dnat to {container.address}:{target}")


class Container:
    def __init__(self, host, name, address, bridge):
        self.host, self.name, self.address = host, name, address
        self.volume, self.log, self.process = host.directory / name, host.directory / f"{name}.log", None
        self.environment, self.arguments = dict(IMAGE_ENVIRONMENT), CMD
        # Read-only mounts, by their path in the container.
        self.mounts = {}
        # Holds the network namespace while the process is restarted.
        sandbox = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        sandbox.stdout.readline()
        self.nsenter = ["nsenter", f"--net=/proc/{sandbox.pid}/ns/net"]
        run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", sandbox.pid)
        run("ip", "link", "set", name, "master", bridge, "up")
        for words in ("link set lo up", "link set eth0 up", f"address add {address}/24 dev eth0"):
            self.enter("ip", *words.split())

    def enter(self, *command, **options):
        """Runs one of this machine's commands in the container's network."""
        return run(*self.nsenter, *command, **options)

    def create_volume(self):
        self.volume.mkdir(mode=0o700)
        os.chown(self.volume, USER, USER)

    def start(self):
        if not self.volume.exists():
            self.create_volume()
        root = self.host.root
        mounts = "".join(f"mount --bind -o ro {source} {root}{target} && " for target, source in self.mounts.items())
        # `setpriv` comes before `chroot`, which needs rights that the node itself loses with its user.
        script = f"""mount --bind -o ro {root} {root} && {mounts}
            mount --bind {self.volume} {root}/data && mount -t tmpfs none {root}/tmp &&
            mount -t proc none {root}/proc && exec setpriv --no-new-privs --bounding-set=-all,+sys_chroot,+setuid,+setgid \\
            chroot --userspec={USER}:{USER} {root} /usr/local/bin/bitcraps "$@" """
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [*self.nsenter, "unshare", "--mount", "--pid", "--fork", "sh", "-c", script, "-", *self.arguments],
                env={"PATH": os.environ["PATH"], **self.environment}, stdout=log, stderr=log)

    def stop(self, grace):
        """Sends SIGTERM, and expects the container to end within `grace` seconds."""
        pid = self.process.pid
        while children := Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            pid = int(children[0])
        os.kill(pid, signal.SIGTERM)
        self.process.wait(timeout=grace)

    def command(self, *words, check=True):
        """Runs a command against the container's node, and returns its JSON output."""
        data_dir = self.volume / Path(self.environment["BITCRAPS_DATA_DIR"]).relative_to("/data")
        done = subprocess.run([self.host.binary, "--json", "--data-dir", data_dir, *map(str, words)], check=False,
                              capture_output=True, text=True)
        if self.process.poll() is not None:
            sys.exit(f"{self.name} has ended")
        if done.returncode == 0:
            return json.loads(done.stdout.splitlines()[-1])
        if check:
            sys.exit(f"{self.name}: {words}: {done.stdout}{done.stderr}")

    def get(self, port, path):
        """Returns the body of a successful response, or None."""
        if self.process.poll() is not None:
            sys.exit(f"{self.name} has ended")
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            return direct.open(f"http://{self.address}:{port}{path}", timeout=5).read().decode()
        except OSError:
            return None

    def fetch(self, url):
        """Requests a URL from the container's network."""
        script = "import sys, urllib.request as u; print(u.urlopen(sys.argv[1], timeout=30).read().decode())"
        return self.enter(sys.executable, "-c", script, url, env={"PATH": os.environ["PATH"]}, stdout=subprocess.PIPE).stdout

    def connect(self, endpoint):
        """Opens a TCP connection from the container's network."""
        self.enter("timeout", 30, "bash", "-c", f"exec 3<>/dev/tcp/{endpoint.replace(':', '/')}")


def admit_player(host, validators):
    """A player outside joins with the manual's `docker run`, bets, and loads the page."""
    first = validators[0]
    first.command("table", "open", "rehearsal", 10000)
    invitation = first.command("invite", "--chips", 1000)
    manual = (DEPLOY.parent.parent / "docs/operate/deploying.md").read_text()
    port, arguments = re.search(r"^docker run .* -p \d+:(\d+) bitcraps (.*)$", manual, re.MULTILINE).groups()
    player = Container(host, "player", PLAYER, "outside")
    player.arguments = arguments.replace("TICKET", invitation["ticket"]).split()
    player.start()
    until("the player has its chips", lambda: (player.command("balance", check=False) or {}).get("balance") == 1000)
    player.command("sit", 1)
    player.command("bet", 1, "pass", 10)
    for endpoint in invitation["hints"]:
        player.connect(endpoint)
    for validator in validators:
        player.connect(validator.environment["BITCRAPS_ADVERTISE"])
    page = first.command("status")["web"]
    assert "<html" in player.fetch(page), page
    first.connect(f"{PLAYER}:{port}")
    print(f"a player outside joined through {', '.join(invitation['hints'])}, bet, and loaded {page}")
    return player
