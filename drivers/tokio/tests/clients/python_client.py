"""Plays a roll with the client that openapi-python-client wrote. Run by `clients.sh`."""

import os
from typing import Any

from httpx_api import AuthenticatedClient, models
from httpx_api.api.default import (
    get_history,
    get_metrics,
    get_odds,
    get_receipt,
    get_seat,
    get_status,
    get_supply,
    get_table,
    get_table_chat,
    get_transaction,
    list_tables,
    send_message,
    submit_change,
    submit_transaction,
)

client = AuthenticatedClient(os.environ["url"], os.environ["token"], timeout=120, raise_on_unexpected_status=True)


def submit(operation: Any) -> models.FinalPlay:
    """Submits an operation, and waits until it is final."""
    played = submit_transaction.sync(client=client, body=models.TransactionRequest(operation, wait=True))
    while isinstance(played, models.WaitingPlay):
        played = get_transaction.sync(played.id, client=client, wait=True)
    assert isinstance(played, models.FinalPlay), played
    return played


def open_table(rules: models.House) -> int:
    """Opens a table, and returns its id."""
    return submit(models.OpenTableOperation(type_="open_table", name="httpx", bank="20,000", rules=rules)).table


limits = models.LimitsOverride(field=models.LimitOverride(min_=5))
table = open_table(models.House(odds="10x", bar=models.Bar.TWO, limits=limits, window_ms=0))
rules = get_table.sync(table, client=client).rules
assert (rules.odds.four_ten, rules.bar, rules.limits.field.min_) == ("10:1", models.Bar.TWO, 5), rules
assert get_table.sync(open_table(models.House.from_dict(rules.to_dict())), client=client).rules == rules

submit(models.SitOperation(type_="sit", table=table))
for name in ("pass", "field"):
    submit(models.BetOperation(type_="bet", table=table, round_=1, bet=name, amount=10))
played = submit(models.RollOperation(type_="roll", table=table, round_=1))
receipt = get_receipt.sync(table, 1, client=client)
assert receipt.dice == played.roll.dice, (receipt, played)
[field] = [bet for bet in receipt.bets if bet.bet == "field"]
assert field.stake == 10, receipt

send_message.sync(client=client, body=models.ChatRequest(table=table, text="hello"))
assert [line.text for line in get_table_chat.sync(table, client=client).lines] == ["hello"]
assert submit_change.sync(client=client, body=models.UpgradeChange(models.UpgradeChangeUpgrade())).proposals == []
assert get_seat.sync(table, client=client).last_roll.dice == receipt.dice
assert "field" in [odds.bet for odds in get_odds.sync(table, client=client)]
assert table in [summary.id for summary in list_tables.sync(client=client)]
assert get_status.sync(client=client).network == receipt.network
assert get_supply.sync(client=client).conserved
assert get_history.sync(client=client).account.entries
assert get_metrics.sync(client=client).endswith("# EOF\n")
assert get_table.sync(4096, client=client).error.code == models.Code.NOT_FOUND

# A renewal keeps the terms that it omits, so the client must not send their defaults.
assert models.GroupInvitationRequest().to_dict() == {}
print(f"table {table}: dice {receipt.dice}, field {field.result}, paid {receipt.paid}")
