"""The files of the recorded releases, and the tour of each."""

import gzip
import importlib
import json
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[3]
RELEASED = HERE.parent / "released"
# The folder, beside those of the releases, with the interface of the newest one.
INTERFACE = "interface"


class Release:
    """A directory that is named after a version."""

    def __init__(self, directory):
        self.directory, self.version = directory, directory.name
        self.archive = directory / "data.tar.gz"

    def tour(self):
        """Returns the class of this version's tour."""
        return importlib.import_module(f"tours.v{self.version.replace('.', '_')}").Tour

    def facts(self):
        return json.loads((self.directory / "facts.json").read_text())

    def write_facts(self, made, found):
        text = json.dumps({"made": made, "found": found}, separators=(",", ":"), sort_keys=True)
        (self.directory / "facts.json").write_text(text.replace('},"', '},\n"') + "\n")

    def pack(self, home):
        """Archives a directory reproducibly: without owners, times, sockets or logs."""

        def anonymous(entry):
            entry.uid = entry.gid = entry.mtime = 0
            entry.uname = entry.gname = ""
            return entry

        with gzip.GzipFile(self.archive, "wb", mtime=0) as file, tarfile.open(fileobj=file, mode="w") as tar:
            for path in sorted(Path(home).rglob("*")):
                if path.is_file() and path.name not in ("log", "nodes.log"):
                    tar.add(path, path.relative_to(home), filter=anonymous)

    def unpack(self, home, prefixes=("",)):
        with tarfile.open(self.archive) as tar:
            # Python has the filter since 3.11.4.
            tar.extraction_filter = getattr(tarfile, "data_filter", None)
            tar.extractall(home, (entry for entry in tar if entry.name.startswith(prefixes)))
        # A node refuses secrets that other users can read.
        for path in Path(home).rglob("*"):
            path.chmod(0o700 if path.is_dir() else 0o600)


def releases(directory=RELEASED):
    """Returns the releases in a directory, oldest first."""
    found = [Release(path) for path in directory.glob("[0-9]*.*.*") if path.is_dir()]
    return sorted(found, key=lambda release: numbers(release.version))


def numbers(version):
    return tuple(map(int, version.split(".")))
