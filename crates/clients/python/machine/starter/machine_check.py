"""The test of the state machine. Run it with `whitewater test`."""

from whitewater_machine import Random, serve

from bank import Bank

ACCOUNTS = ["alice", "bob", "carol"]


def command(random: Random, bank: Bank) -> dict[str, object]:
    """Returns a command that a client could send in the bank's current state."""
    account, amount = random.choice(ACCOUNTS), random.randint(1, 100)
    if random.choice(["deposit", "pay"]) == "deposit":
        return {"op": "deposit", "account": account, "amount": amount}
    return {"op": "pay", "account": account, "to": random.choice(ACCOUNTS), "amount": amount}


serve(Bank, command, invariant=lambda bank: sum(bank.balances.values()) == bank.deposited)
