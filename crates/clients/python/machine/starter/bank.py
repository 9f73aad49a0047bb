"""A replicated state machine. Replace it with your own."""

from __future__ import annotations

import json
from typing import Any


class Bank:
    def __init__(self) -> None:
        self.balances: dict[str, int] = {}
        self.deposited = 0

    def apply(self, command: dict[str, Any]) -> int | ValueError:
        """Applies a committed command. Returns the account's balance, or why the command was rejected."""
        account, amount = command["account"], command["amount"]
        balance = self.balances.get(account, 0)
        if command["op"] == "deposit":
            self.balances[account] = balance + amount
            self.deposited += amount
        elif balance < amount:
            return ValueError("insufficient funds")
        else:
            self.balances[account] = balance - amount
            self.balances[command["to"]] = self.balances.get(command["to"], 0) + amount
        return self.balances[account]

    def snapshot(self) -> str:
        return json.dumps({"balances": self.balances, "deposited": self.deposited})

    def restore(self, data: str) -> None:
        saved = json.loads(data)
        self.balances = saved["balances"]
        # To see a failure, delete the next line and run `whitewater test`.
        self.deposited = saved["deposited"]
