"""The test of the state machine. Run it with `whitewater test`, or with `pytest machine_check.py`."""

from whitewater_machine import Random
from whitewater_testing import assert_machine

from bank import Bank


def command(random: Random, bank: Bank) -> dict[str, object]:
    """Returns a command that a client could send in the bank's current state."""
    # These draw awkward values: a few in each run, so that commands interact.
    account, amount = random.text(), abs(random.integer())
    if random.choice(["deposit", "pay"]) == "deposit":
        return {"op": "deposit", "account": account, "amount": amount}
    return {"op": "pay", "account": account, "to": random.text(), "amount": amount}


def test_machine() -> None:
    assert_machine(Bank, command, invariant=lambda bank: sum(bank.balances.values()) == bank.deposited)


if __name__ == "__main__":
    test_machine()
