"""Reads commands and flags from the programs' help, and compares them with those of a release."""

import re

from product import Product, scratch_directory


def describe(binary):
    """Returns the lines of `cli.txt` for `bitcraps` and the programs beside it."""
    with scratch_directory() as home:
        product = Product(binary, home)
        # This help is not in clap's format, so only the flags' names are read.
        options = re.findall(
            r"^  (--[a-z-]+(?:, --[a-z-]+)*)", product.beside("bitcraps-smol").run("--help"), re.MULTILINE
        )
        smol = sorted(f"bitcraps-smol | {flag}" for flags in options for flag in flags.split(", "))
        return read_help(product, "bitcraps") + read_help(product.beside("bitcraps-sim"), "bitcraps-sim") + smol


def read_help(product, program):
    """Returns a line for each command and flag in a program's help."""
    lines, commands = set(), [()]
    while commands:
        command = commands.pop()
        name = " ".join((program, *command))
        text = product.run(*command, "--help")
        usage = re.search(r"^Usage: (.*(?:\n {2,}\S.*)*)", text, re.MULTILINE)[1]
        # Drop the program and command names.
        usage = " ".join(usage.split()[len(command) + 1 :])
        lines.add(f"{name} | usage | {usage}")
        section, entry = "", None
        for line in [*text.splitlines(), "end:"]:
            if entry is not None and (
                re.match(r"^ {2,6}(-|\S)", line) and not line.startswith(" " * 8) or re.match(r"^\S", line)
            ):
                lines.add(f"{name} | {option(entry)}")
                entry = None
            if found := re.match(r"^(\S.*):$", line):
                section = found[1]
            elif section == "Commands" and (found := re.match(r"^  ([a-z][a-z-]*)(  |$)", line)) and found[1] != "help":
                commands.append((*command, found[1]))
            elif re.match(r"^ {2,6}(-\w, )?--[a-z]", line) and section != "Examples":
                entry = line
            elif entry is not None:
                entry += "\n" + line
    return sorted(lines)


def option(entry):
    """`--nodes <NODES> [default: 4]` of an option's help."""
    head = re.match(r"^ *((?:-\w, )?--[a-z-]+(?: <[^>]*>(?:\.\.\.)?)?)", entry)[1]
    notes = re.findall(r"\[(?:default|env|possible values|aliases)[^\]]*\]", " ".join(entry.split()))
    if values := re.findall(r"^ +- ([a-z-]+):", entry, re.MULTILINE):
        notes.append(f"[possible values: {', '.join(values)}]")
    return " ".join((head, *notes))


def parsed(lines):
    """Maps each command to its usage and flags."""
    commands = {}
    for line in lines:
        name, *rest = line.split(" | ", 2)
        flags = commands.setdefault(name, {})
        if rest[0] == "usage":
            flags["usage"] = rest[1] if len(rest) > 1 else ""
        else:
            flag = re.search(r"--[a-z-]+", rest[0])[0]
            flags[flag] = rest[0]
    return commands


def cli_breaks(old, new):
    """Returns the incompatible changes."""
    lost = []
    old, new = parsed(old), parsed(new)
    for name, flags in old.items():
        if name not in new:
            lost.append(f"{name}: the command is gone")
            continue
        for flag, was in flags.items():
            now = new[name].get(flag)
            if flag == "usage":
                lost += (f"{name}: {why}" for why in usage_breaks(was, now))
                continue
            if now is None:
                lost.append(f"{name}: {flag} is gone")
                continue
            has_lost_short_form = not was.startswith("--") and was[:2] != now[:2]
            if has_lost_short_form or ("<" in was) != ("<" in now):
                lost.append(f"{name}: {flag} was {was!r} and is {now!r}")
            # A default of several words is only a description.
            for note in re.findall(r"\[(?:default|env): ?([^\] ]+)\]", was):
                if note not in ("ask", "all") and not re.search(rf"\[(?:default|env): ?{re.escape(note)}\]", now):
                    lost.append(f"{name}: {flag} was {was!r} and is {now!r}")
            values = [
                set(found.split(", "))
                for text in (was, now)
                for found in re.findall(r"\[possible values: ([^\]]*)\]", text)
            ]
            if len(values) == 2 and values[0] - values[1]:
                lost.append(f"{name}: {flag} no longer takes {values[0] - values[1]}")
    return lost


def usage_breaks(old, new):
    """Arguments must keep their places, and what is new must be optional."""
    arguments = lambda usage: re.findall(
        r"(?<!\S)(\[?<?[A-Z][^\s>\]]*>?\]?(?:\.\.\.)?)(?!\S)",
        re.sub(r"--[a-z-]+ <[^>]*>", "", usage.replace("[OPTIONS]", "")),
    )
    needed = lambda usage: set(re.findall(r"(?<!\[)(--[a-z-]+) <", usage))
    was, now = arguments(old), arguments(new)
    if len(now) < len(was) or any(
        before.startswith("[") and not after.startswith("[") for before, after in zip(was, now)
    ):
        yield f"it took {old!r} and takes {new!r}"
    elif any(not more.startswith("[") for more in now[len(was) :]) or needed(new) - needed(old):
        yield f"it needs more than it did: {new!r} instead of {old!r}"
