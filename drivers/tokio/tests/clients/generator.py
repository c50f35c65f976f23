"""Plays a roll with the client that OpenAPI Generator wrote. Run by `clients.sh`."""

import json
import os
from typing import Any

import generator_api as generated
from generator_api import models

settings = generated.Configuration(host=os.environ["url"], access_token=os.environ["token"])
api = generated.DefaultApi(generated.ApiClient(settings))


def submit(operation: Any) -> models.FinalPlay:
    """Submits an operation, and waits until it is final."""
    request = models.TransactionRequest(operation=models.OperationRequest(operation), wait=True)
    played = api.submit_transaction(request).actual_instance
    while isinstance(played, models.WaitingPlay):
        played = api.get_transaction(played.id, wait=True).actual_instance
    assert isinstance(played, models.FinalPlay), played
    return played


def open_table(rules: models.House) -> int:
    """Opens a table, and returns its id."""
    bank = models.Amount("20,000")
    return submit(models.OpenTableOperation(type="open_table", name="generator", bank=bank, rules=rules)).table


limits = models.LimitsOverride(var_field=models.LimitOverride(min=models.ChipsOverride(5)))
table = open_table(models.House(odds=models.HouseOdds("10x"), bar=models.Bar.TWO, limits=limits, window_ms=0))
rules = api.get_table(table).rules
assert (rules.odds.four_ten, rules.bar, rules.limits.var_field.min) == ("10:1", models.Bar.TWO, 5), rules
assert api.get_table(open_table(models.House.from_dict(rules.to_dict()))).rules == rules

submit(models.SitOperation(type="sit", table=table))
for name in ("pass", "field"):
    submit(models.BetOperation(type="bet", table=table, round=1, bet=name, amount=models.Amount(10)))
played = submit(models.RollOperation(type="roll", table=table, round=1))
receipt = api.get_receipt(table, 1)
assert receipt.dice == played.roll.dice, (receipt, played)
[field] = [bet for bet in receipt.bets if bet.bet == "field"]
assert field.stake == 10, receipt

api.send_message(models.ChatRequest(table=table, text="hello"))
assert [line.text for line in api.get_table_chat(table).lines] == ["hello"]
assert api.submit_change(models.ChangeRequest(models.UpgradeChange(upgrade={}))).proposals == []
assert api.get_seat(table).last_roll.dice == receipt.dice
assert "field" in [odds.bet for odds in api.get_odds(table)]
assert table in [summary.id for summary in api.list_tables()]
assert api.get_status().network == receipt.network
assert api.get_supply().conserved
assert api.get_history().account.entries

for line in api.stream_events_without_preload_content(after="0"):
    event = models.EventLine.from_json(line.decode()).actual_instance
    if isinstance(event, models.SettledEvent) and event.table == table:
        break
assert event.event_id and event.dice == receipt.dice, event

try:
    api.get_table(4096)
    raise AssertionError("found a table that was never opened")
except generated.ApiException as error:
    assert error.data.error.code == models.Code.NOT_FOUND, error

# A renewal keeps the terms that it omits, so the client must not send their defaults.
assert "places" not in json.loads(models.GroupInvitationRequest().to_json())
print(f"table {table}: dice {receipt.dice}, field {field.result.value}, paid {receipt.paid}")
