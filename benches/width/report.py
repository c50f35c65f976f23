"""Judges the figures, and prints them as Markdown or JSON."""

import math
from dataclasses import asdict, dataclass, field

from catch_up import TURN_TARGET, CatchUp
from games import Game
from inventory import LEFT_OUT
from rows import READ_TARGET, Figure, Row


@dataclass
class Result:
    """A row's figures, by the game's name."""

    row: Row
    figures: dict[str, Figure] = field(default_factory=dict)
    error: str | None = None

    @property
    def worst(self) -> Figure | None:
        return max(self.figures.values(), key=lambda figure: figure.ratio, default=None)

    @property
    def growth(self) -> float | None:
        small, large = self.figures.get("small"), self.figures.get("large")
        return large.cpu / small.cpu if small and large else None

    @property
    def read_per_journal_byte(self) -> float | None:
        """Of the large game only: in the small one, other files outweigh the journal."""
        large = self.figures.get("large")
        return large.read_per_journal_byte if large else None

    @property
    def passes(self) -> bool:
        is_fast = all(figure.ratio <= self.row.bound and not figure.is_cut_off for figure in self.figures.values())
        return is_fast and (self.read_per_journal_byte or 0) <= READ_TARGET and self.error is None


@dataclass
class Report:
    games: list[Game] = field(default_factory=list)
    results: list[Result] = field(default_factory=list)
    catch_up: CatchUp | None = None
    # Features without a row, and errors outside the rows.
    problems: list[str] = field(default_factory=list)

    @property
    def passes(self) -> bool:
        is_responsive = self.catch_up is None or self.catch_up.passes
        return is_responsive and not self.problems and all(result.passes for result in self.results)

    def worst_first(self) -> list[Result]:
        return sorted(self.results, key=lambda result: -result.worst.ratio if result.worst else -math.inf)


def as_json(report: Report) -> dict[str, object]:
    """CPU times are in seconds."""
    rows = [
        {
            "name": result.row.name,
            "passes": result.passes,
            "ratio": result.worst and result.worst.ratio,
            "bound": result.row.bound,
            "reason": result.row.reason and result.row.reason.text,
            "growth": result.growth,
            "baseline": result.row.baseline.name,
            "games": {name: asdict(figure) for name, figure in result.figures.items()},
            "error": result.error,
        }
        for result in report.worst_first()
    ]
    return {
        "passes": report.passes,
        "games": {game.name: {**asdict(game.facts), "journal_bytes": game.journal_bytes()} for game in report.games},
        "rows": rows,
        "catch_up": report.catch_up and {**asdict(report.catch_up), "passes": report.catch_up.passes},
        "left_out": LEFT_OUT,
        "problems": report.problems,
    }


def as_markdown(report: Report, is_whole: bool) -> str:
    results = report.worst_first()
    misses = sum(not result.passes for result in results)
    reasons: dict[str, list[str]] = {}
    for row in (result.row for result in results):
        if row.reason:
            reasons.setdefault(row.reason.text, []).append(f"`{row.name}`")
    paragraphs = [
        [describe_game(game) for game in report.games],
        table(results),
        chain_reads(results),
        [describe_catch_up(report.catch_up)] if report.catch_up else [],
        [f"* {', '.join(names)}: {text}" for text, names in reasons.items()],
        [f"* `{name}` is left out. {text}" for name, text in LEFT_OUT.items()] if is_whole else [],
        [f"* **ERROR** in `{result.row.name}`: {result.error}" for result in results if result.error],
        [f"* **ERROR**: {problem}" for problem in report.problems],
        [f"{'Passed' if report.passes else 'FAILED'}: {misses} of {len(results)} rows miss their bounds."],
    ]
    return "\n\n".join("\n".join(lines) for lines in paragraphs if lines)


def describe_game(game: Game) -> str:
    return (
        f"The {game.name} game has {game.facts.height:,} blocks, {len(game.journal())} journal segments of "
        f"{game.journal_bytes() / 1e6:.1f} MB in all, and a tournament of {game.facts.tournament_rolls} rolls."
    )


def table(results: list[Result]) -> list[str]:
    if not results:
        return []
    lines = [
        "CPU times are in milliseconds. The ratio and its baseline are from the game where the ratio is higher.",
        'A row that is "over" was cut off at the CPU limit, and its baseline has no output to read.',
        "",
        "| row | small | large | growth | baseline | its time | ratio | bound | |",
        "|---|--:|--:|--:|---|--:|--:|--:|---|",
    ]
    for result in results:
        worst = result.worst
        figures = [result.figures.get(name) for name in ("small", "large")]
        cells = [
            f"`{result.row.name}`",
            *(over(figure) + number(figure.cpu * 1000) if figure else "" for figure in figures),
            number(result.growth),
            result.row.baseline.name,
            number(worst.baseline * 1000) if worst else "",
            over(worst) + number(worst.ratio) if worst else "",
            f"{result.row.bound:g}",
            "" if result.passes else "**ERROR**" if result.error else "**MISS**",
        ]
        lines.append(f"| {' | '.join(cells)} |")
    return lines


def chain_reads(results: list[Result]) -> list[str]:
    lines = [
        f"| `{result.row.name}` | {over(result.figures['large'])}{number(read)} | {READ_TARGET:g} "
        f"| {'' if read <= READ_TARGET else '**MISS**'} |"
        for result in results
        if (read := result.read_per_journal_byte) is not None
    ]
    return ["| row | bytes read per journal byte | bound | |", "|---|--:|--:|---|", *lines] if lines else []


def describe_catch_up(figures: CatchUp) -> str:
    return (
        f"{'' if figures.passes else '**MISS** '}While a peer fetched {figures.peer_blocks:,} blocks, a full node "
        f"joined, all blocks were read and a table was exported, the host used {figures.host_cpu:.1f} CPU seconds"
        f"{' and was cut off' if figures.is_cut_off else ''}. It made {figures.transfers} transfers, and "
        f"{figures.failed_views} views failed. Its longest turn took {figures.longest_turn * 1000:.1f} ms "
        f"({figures.longest_turn_before * 1000:.1f} ms before); the bound is {TURN_TARGET * 1000:g} ms."
    )


def over(figure: Figure) -> str:
    return "over " if figure.is_cut_off else ""


def number(value: float | None) -> str:
    if value is None:
        return ""
    return f"{value:,.0f}" if value >= 10 else f"{value:.1f}" if value >= 1 else f"{value:.2f}"
