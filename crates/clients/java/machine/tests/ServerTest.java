package whitewater;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Tests the parts of the protocol that no planted bug shows. It writes to the current folder. */
final class ServerTest {
    private final List<String> events = new ArrayList<>();
    private final Definition<Env, String> definition = new Definition<>(env -> env, (random, env) -> random.text());
    private final Machine<Env, String> machine = new Machine<>(definition).apply((env, command) -> command);

    private ServerTest() { }

    public static void main(String[] args) throws IOException {
        new ServerTest().incompleteMachinesAndBadCallsAreRefused();
        new ServerTest().everySnapshotIsReleasedOnce();
        new ServerTest().replayCopiesTheFolderAfterTheLastReplicaHasClosed();
        new ServerTest().objectSnapshotIsSerializedLate();
        new ServerTest().largeStateIsFlagged();
        aRunHasFewValuesAndACommandOneLargeValue();
    }

    static void assertRefused(String message, Callable<?> action) {
        try {
            throw new AssertionError("expected `" + message + "`, got " + action.call());
        } catch (Exception error) {
            Harness.assertContains(error.getMessage(), message);
        }
    }

    private void incompleteMachinesAndBadCallsAreRefused() throws IOException {
        assertRefused("or noSnapshots", () -> replay(""));
        machine.noSnapshots().applyBatch((env, entries, respond) -> { });
        assertRefused("is not a call", () -> replay("{'format':1}"));
        Harness.assertContains(replay("{'call':'hello','protocol':2}"), "only protocol 1");
        Harness.assertContains(replay("{'call':'apply'}"), "before `start`");
        Harness.assertContains(replay("{'call':'start'}{'call':'apply','entries':[{}]}"), "entries: 1, responses: 0");
        machine.applied(env -> 0L);
        assertRefused("call durable()", () -> replay(""));
    }

    private void everySnapshotIsReleasedOnce() throws IOException {
        machine.snapshotStreams((env, index) -> new Calls.Persist() {
            @Override
            public void writeTo(OutputStream sink) {
                events.add("write");
                throw new Machine.Declined("busy");
            }

            @Override
            public void release() {
                events.add("release");
            }
        }, (env, index, term, source) -> { }).close(env -> events.add("close"));
        Harness.assertEquals("", replay(Stream.of("start", "snapshot", "snapshot", "persist", "snapshot", "stop")
                .map(call -> "{'call':'" + call + "'}").collect(Collectors.joining())));
        Harness.assertEquals(List.of("release", "write", "release", "release", "close"), events);
    }

    private void replayCopiesTheFolderAfterTheLastReplicaHasClosed() throws IOException {
        Files.writeString(Files.createDirectories(Path.of("image/sub")).resolve("file"), "saved");
        machine.noSnapshots().durable().close(env -> Files.createFile(env.dir().resolve("closed")))
                .state(env -> events.add(Files.readString(env.dir().resolve("sub/file"))))
                .invariant("no stale file", env -> !Files.exists(env.dir().resolve("closed")));
        String start = "{'call':'start','dir':'replica','copy_of':'image'}";
        Harness.assertEquals("no stale file\n", replay(start + start + "{'call':'start','dir':'replica'}"));
        Harness.assertEquals(List.of("saved", "saved", "saved"), events);
        for (String source : List.of("missing", "replica/sub")) {
            assertRefused("separate folder", () -> replay(start.replace("image", source)));
            Harness.assertEquals("saved", Files.readString(Path.of("replica/sub/file")));
        }
    }

    private void objectSnapshotIsSerializedLate() {
        machine.snapshots(env -> events, (env, snapshot) -> { });
        MachineServer<?, ?> server = new MachineServer<>(definition);
        server.answer(new Fields(Map.of("call", "start")));
        server.answer(new Fields(Map.of("call", "snapshot")));
        events.add("later");
        String data = (String) server.answer(new Fields(Map.of("call", "persist"))).get("data");
        Harness.assertEquals(events, ObjectDecoder.decode(Base64.getDecoder().decode(data)));
    }

    private void largeStateIsFlagged() {
        machine.noSnapshots().state(env -> "a".repeat(4 << 20));
        Harness.assertEquals(Map.of("reply", "start", "state_too_large", true, "omitted", Set.of()),
                new MachineServer<>(definition).answer(new Fields(Map.of("call", "start"))));
    }

    private static void aRunHasFewValuesAndACommandOneLargeValue() {
        MachineRandom random = new MachineRandom(new Fields(Map.of("run_seed", 1L, "value_size", 300L)));
        Set<String> texts = Stream.generate(random::text).limit(100).collect(Collectors.toSet());
        Harness.assertEquals(5, texts.size());
        Harness.assertEquals(1L, texts.stream().filter(text -> text.length() == 300).count());
    }

    private String replay(String calls) throws IOException {
        ByteArrayOutputStream messages = new ByteArrayOutputStream();
        new MachineServer<>(definition).replay(Harness.reader(calls), new PrintStream(messages));
        return messages.toString();
    }
}
