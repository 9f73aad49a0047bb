import java.util.HashMap;
import java.util.Map;

/** A replicated state machine. Replace it with your own. */
final class Bank {
    private final Map<String, Long> balances = new HashMap<>();
    private long deposited;

    interface Command { }

    record Deposit(String account, long amount) implements Command { }

    record Pay(String from, String to, long amount) implements Command { }

    record Saved(Map<String, Long> balances, long deposited) { }

    /** Applies a committed command. Returns the account's balance, or why the command was rejected. */
    Object apply(Command command) {
        if (command instanceof Deposit deposit) {
            deposited += deposit.amount();
            return balances.merge(deposit.account(), deposit.amount(), Long::sum);
        }
        Pay pay = (Pay) command;
        if (balances.getOrDefault(pay.from(), 0L) < pay.amount()) {
            return new IllegalArgumentException("insufficient funds");
        }
        balances.merge(pay.to(), pay.amount(), Long::sum);
        return balances.merge(pay.from(), -pay.amount(), Long::sum);
    }

    Saved snapshot() {
        return new Saved(new HashMap<>(balances), deposited);
    }

    void restore(Saved saved) {
        balances.clear();
        balances.putAll(saved.balances());
        // To see a failure, delete the next line and run `whitewater test`.
        deposited = saved.deposited();
    }

    boolean isBalanced() {
        return balances.values().stream().mapToLong(Long::longValue).sum() == deposited;
    }
}
