import whitewater.Machine;
import whitewater.MachineRandom;

/** The test of the state machine. Run it with {@code whitewater test}. */
public final class BankCheck {
    private BankCheck() { }

    /** In a JUnit test, end with {@code test()} instead of {@code serve()}. */
    public static void main(String[] args) {
        Machine.of(env -> new Bank(), BankCheck::command)
                .apply(Bank::apply)
                .snapshots(Bank::snapshot, Bank::restore)
                .invariant("the balances add up to the deposits", Bank::isBalanced)
                .serve();
    }

    /** Returns a command that a client could send in the bank's current state. */
    private static Bank.Command command(MachineRandom random, Bank bank) {
        // These draw awkward values: a few in each run, so that commands interact.
        String account = random.text();
        long amount = Math.floorMod(random.integer(), 1L << 40);
        return random.pick(new Bank.Deposit(account, amount), new Bank.Pay(account, random.text(), amount));
    }
}
