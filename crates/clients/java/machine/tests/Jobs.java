package planted;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import whitewater.Calls;
import whitewater.Env;
import whitewater.Machine;
import whitewater.MachineRandom;

/** A queue with sessions and streamed snapshots, and the bug that its argument names. */
final class Jobs {
    private static String bug;
    private final Env env;
    private final List<String> jobs = new ArrayList<>();
    private final Set<String> requests = new HashSet<>();

    private record Command(String request, String op, String job) { }

    private Jobs(Env env) {
        this.env = env;
    }

    public static void main(String[] args) {
        bug = args[0];
        Machine.of(Jobs::new, Jobs::draw).applyEntry(Jobs::apply).snapshotStreams(Jobs::snapshot, Jobs::restore)
                .lead(Jobs::lead).configurations().deduplicates().survivesFailedRestore().rollbacks().simulatedClock()
                .excludes("time_zones").serve();
    }

    private static Command draw(MachineRandom random, Jobs machine) {
        boolean mayClear = bug.equals("no-gate") || !bug.equals("old") && !random.isUpgrading();
        String op = mayClear ? random.pick("add", "take", "clear") : random.pick("add", "take");
        return new Command(random.client() + "/" + random.serial(), op, random.text());
    }

    private Object apply(Machine.Entry<Command> entry) throws InterruptedException {
        Command command = entry.command();
        if (command == null) {
            return entry.voters().get(0);
        } else if (!requests.add(command.request()) && !bug.equals("no-sessions")) {
            return "duplicate";
        } else if (command.op().equals("add")) {
            return jobs.add(command.job() + (bug.equals("clock") ? env.clock().instant() : entry.time()));
        } else if (command.op().equals("clear") && !bug.equals("old")) {
            return jobs.removeIf(job -> true);
        } else if (bug.equals("hangs")) {
            Thread.sleep(Long.MAX_VALUE);
        }
        return jobs.isEmpty() && !bug.equals("throws") ? new IllegalStateException("no job") : jobs.remove(0);
    }

    private void lead(boolean isLeader) {
        if (isLeader && bug.equals("leader-resets")) {
            jobs.clear();
        }
    }

    private Calls.Persist snapshot(long index) {
        List<List<String>> lists = List.of(List.copyOf(jobs), List.copyOf(requests));
        return sink -> {
            // A PrintStream swallows errors.
            DataOutputStream data = new DataOutputStream(bug.equals("drops-error") ? new PrintStream(sink) : sink);
            data.writeLong(index);
            for (List<String> list : lists) {
                data.writeInt(list.size());
                for (String text : list) {
                    byte[] bytes = text.getBytes(bug.equals("latin-1") ? "ISO-8859-1" : "UTF-8");
                    data.writeInt(bytes.length);
                    data.write(bytes);
                }
            }
        };
    }

    private void restore(long index, long term, InputStream source) throws IOException {
        if (bug.equals("clears-first")) {
            jobs.clear();
        }
        DataInputStream data = new DataInputStream(source);
        if (data.readLong() != index) {
            throw new IOException("the snapshot was taken at another index");
        }
        List<String> newJobs = readList(data);
        List<String> newRequests = readList(data);
        jobs.clear();
        jobs.addAll(newJobs);
        requests.clear();
        requests.addAll(newRequests);
    }

    private static List<String> readList(DataInputStream data) throws IOException {
        List<String> list = new ArrayList<>();
        for (int count = data.readInt(); count > 0; count--) {
            byte[] bytes = new byte[data.readInt()];
            if (!bug.equals("reads-once")) {
                data.readFully(bytes);
            } else if (data.read(bytes) < bytes.length) {
                throw new IOException("truncated snapshot");
            }
            list.add(new String(bytes, StandardCharsets.UTF_8));
        }
        return list;
    }
}
