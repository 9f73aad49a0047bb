package whitewater;

import java.io.IOException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import static whitewater.Harness.assertContains;
import static whitewater.Harness.assertEquals;
import static whitewater.Harness.event;
import static whitewater.Harness.request;
import static whitewater.Harness.responses;
import static whitewater.Harness.start;

/** Tests the client without Whitewater. Every method whose name starts with "test" is a test. */
final class ClientTest {
    private ClientTest() { }

    public static void main(String[] args) throws ReflectiveOperationException {
        List<Method> tests = Arrays.stream(ClientTest.class.getDeclaredMethods())
                .filter(method -> method.getName().startsWith("test")).toList();
        for (Method test : tests) {
            test.invoke(null);
        }
        System.out.println("java: " + tests.size() + " tests of the client passed");
    }

    /** Returns the response of a node that does this in a step. */
    private static String responseOf(Consumer<Node> action) {
        return responses(new Program("p"), () -> new Harness.Idle() {
            @Override
            protected void request(String command, boolean readOnly) {
                action.accept(this);
            }
        }, start(""), request("c")).get(1);
    }

    static void testJsonSurvivesRoundTrip() throws IOException {
        String text = "{'a':[1,-20,0.5,1.0E30,true,false,null,{},[]],'b':'\\n\\\\[\\'\\u00e9\\ud83d\\ude00'}";
        Map<String, Object> parsed = Harness.reader(text).nextObject();
        String sameString = "{ 'b' : '\\n\\\\[\\'\u00e9\ud83d\ude00' }";
        assertEquals(parsed.get("b"), Harness.reader(sameString).nextObject().get("b"));
        assertContains(responseOf(node -> node.send(2, Metadata.custom("M"), parsed)), "'message':" + text + "}");
        assertContains(responseOf(node -> node.keep("\ud83dx\ude00")), "'\\ufffdx\\ufffd'");
        assertEquals(-1L, Harness.reader("{'luck':18446744073709551615}").nextObject().get("luck"));
    }

    static void testInvalidInputNamesItsLine() {
        for (String text : List.of("hello", "{'a':}", "{'a':-}", "{'a':'\\x'}", "{'a':tru}", "{'a':'", "{'a':1")) {
            try {
                JsonReader reader = Harness.reader("{}\n" + text);
                reader.nextObject();
                throw new AssertionError(text + " was parsed as " + reader.nextObject());
            } catch (IOException error) {
                assertContains(error.getMessage(), "line 2 of the input");
            }
        }
    }

    static void testHelloHasOnlyWhatWasDeclared() {
        assertEquals(List.of("{'name':'p'}"), responses(new Program("p"), null, "{'hello':{'protocol':1}}"));
        Program program = new Program("p").version("1").options("a").transfer().leases().snapshots().detectsEmptyDisk()
                .detectsOutdatedDisk().reusesIds()
                .waive("w", "why").quorum(4, 3, 2).ownElectionTimer().indexOffset(2).skipsNoOps()
                .changeSteps().unsupportedChanges(Change.Unsupported.REUSE_ID).timeScale(20).objectsByReference()
                .interleaveRuns();
        assertEquals(List.of("{'name':'p','version':'1','options':['a'],'transfer':true,'leases':true,'snapshots':true,"
                + "'detects_empty_disk':true,'detects_outdated_disk':true,'reuses_ids':true,'waives':{'w':'why'},"
                + "'quorums':[{'commit':2,'election':3,'voters':4}],'election_timer':'own','index_offset':2,"
                + "'skips_no_ops':true,'change_steps':true,'unsupported_changes':['reuse_id'],'time_scale':20,"
                + "'message_references':true,'compiled':true,'slots':32}"),
                responses(program, null, "{'hello':{'protocol':1}}"));
    }

    static void testSizesAndBackgroundCapture() {
        List<String> responses = responses(new Program("p").flowControl(), () -> new Harness.Idle() {
            @Override
            protected void started(Start start) {
                send(2, Metadata.installSnapshot(1, 4).payloadSize(start.stateSize() - start.entrySize()), 0);
                captureInBackground(this::keep);
            }
        }, "{'hello':{'protocol':1}}", start(",'sizes':{'entry':1,'state':5000000001}"),
                event("timer", ",'timer':0"), start(""));
        assertContains(responses.get(0), "'flow_control':true");
        assertContains(responses.get(1), "{'set_payload_size':5000000000},{'send':");
        assertContains(responses.get(1), "{'capture_in_background':['state 1',0]}");
        assertContains(responses.get(2), "{'keep':'state 1'}");
        assertContains(responses.get(3), "{'set_payload_size':0}");
    }

    static void testAdministrativeEventsAndTheirDefaults() {
        List<Object> seen = new ArrayList<>();
        List<String> responses = responses(new Program("p"), () -> new Harness.Idle() {
            @Override
            protected void changeMembers(Change change) {
                seen.add(change);
                membersChanged(change.target());
            }

            @Override
            protected void reconnected(int peer) {
                seen.add(peer);
            }
        }, start(""), event("transfer", ",'to':2"), event("disk_failed", ""), event("reconnected", ",'peer':3"),
                event("change_members", ",'members':{'voters':[2,1]},'step':{'kind':'add_voter','node':2}"),
                event("change_members", ",'members':{'voters':[2,1]}"));
        Members target = new Members(List.of(1, 2), List.of(), List.of());
        assertEquals(List.of(3, new Change(target, Change.Step.ADD_VOTER, 2), new Change(target, null, 0)), seen);
        assertEquals(List.of("{'effects':[{'transferred':{'to':2,'outcome':'refused'}}]}", "{'effects':['halt']}", "{}",
                "{'effects':[{'members_changed':{'voters':[1,2],'outgoing':[],'learners':[]}}]}"),
                responses.subList(1, 5));
        assertEquals(List.of(3), Members.of(List.of("1"), List.of("3", "1"), Integer::parseInt).learners());
    }

    static void testFirstStartDiffersFromEmptyDisk() {
        List<String> seen = new ArrayList<>();
        responses(new Program("p"), () -> new Harness.Idle() {
            @Override
            protected void started(Start start) {
                List<Long> indexes = start.log().stream().map(Entry::index).toList();
                seen.add(start.isFirstStart() + " " + start.hasEmptyDisk() + " " + indexes);
            }
        }, start(""), start(""), start(",'values':{'a':''}"), "{'run':{}}", start(",'log':[{'term':1},{'term':1}]"),
                start(",'index_offset':2,'log':[{'term':1}]"),
                start(",'index_offset':2,'snapshot':{'last_index':9,'last_term':1,'state':'s'},'log':[{'term':1}]"));
        assertEquals(List.of("true true []", "false true []", "false false []", "true false [1, 2]", "false false [3]",
                "false false [10]"), seen);
    }

    static void testTimeAndRandomnessComeFromEvents() {
        List<Object> seen = new ArrayList<>();
        responses(new Program("p"), () -> new Harness.Idle() {
            @Override
            protected void started(Start start) {
                seen.add(List.of(clock().millis() % 1000, randomElectionTimeout()));
            }
        }, start(",'now':5000000"));
        assertEquals(List.of(List.of(5L, new Random(7).nextLong(150, 301))), seen);
    }

    static void testOnlyChangesOfStateAreSent() {
        List<State> states = new ArrayList<>(List.of(new State(Role.LEADER, 1, 0, 0).progress(2, 0, 1),
                new State(Role.LEADER, 1, 0, 0).progress(2, 0, 1), new State(Role.LEADER, 1, 0, 0).progress(2, 1, 2),
                new State(Role.LEADER, 2, 0, 0).progress(2, 1, 2),
                new State(Role.FOLLOWER, 2, 0, 0).leadsUnheard(5).strictLease().log(1, List.of(new Entry(1, 2, "c")))));
        String indexes = "'commit_index':0,'last_applied':0";
        assertEquals(List.of("{'state':{'role':'leader','term':1," + indexes + "},'progress':[null,[0,1],null]}", "{}",
                "{'progress':[null,[1,2],null]}",
                "{'state':{'role':'leader','term':2," + indexes + "},'progress':[null,[1,2],null]}",
                "{'state':{'role':'follower','term':2," + indexes + ",'leads_unheard':5,'strict_lease':true,"
                        + "'log':{'from':1,'entries':[{'term':2,'command':'c'}]}}}"),
                responses(new Program("p"), () -> new Harness.Idle() {
                    @Override
                    protected State state() {
                        return states.remove(0);
                    }
                }, start(""), request("a"), request("b"), request("c"), request("d")));
    }

    static void testSlotsHaveTheirOwnNodesObjectsAndNames() {
        List<Object> received = new ArrayList<>();
        List<String> responses = responses(new Program("p").objectsByReference(), () -> new Harness.Idle() {
            @Override
            protected void started(Start start) {
                send(2, Metadata.custom("M"), Optional.of(start.term() + " " + capture()));
            }

            @Override
            protected void message(int from, Object message) {
                received.add(List.of(startup().term(), message));
            }
        }, start(",'term':1,'more':true"), start(",'term':2,'slot':5"), event("message", ",'from':1,'message':0"),
                "{'run':{}}", event("message", ",'slot':5,'from':1,'message':0"));
        assertEquals(responses.get(0), responses.get(1));
        assertEquals(List.of(List.of(1L, Optional.of("1 state 1")), List.of(2L, Optional.of("2 state 1"))), received);
    }

    static void testExceptionKeepsEarlierEffectsAndShowsOnlyUserFrames() {
        String response = responseOf(node -> {
            node.halt();
            throw new IllegalStateException("outer", new ArithmeticException("inner"));
        });
        assertContains(response, "{'effects':['halt'],'panic':'java.lang.IllegalStateException: outer");
        assertContains(response, "caused by java.lang.ArithmeticException: inner");
        StackTraceElement[] stack = {new StackTraceElement("whitewater.Node", "send", "Node.java", 1),
            new StackTraceElement("my.Raft", "vote", "Raft.java", 7),
            new StackTraceElement("whitewater.Session", "serve", "Session.java", 1),
            new StackTraceElement("my.Raft", "main", "Raft.java", 2)};
        assertEquals("Raft.java:7 in Raft.vote", Stacks.frames(stack).strip());
    }

    static void testMisuseFailsTheStepEvenIfTheErrorIsCaught() {
        Map<String, Consumer<Node>> misuses = Map.of(
                "is not a JSON value", node -> node.send(2, Metadata.custom("M"), List.of(1, new Object())),
                "this java.lang.Double", node -> node.send(2, Metadata.custom("M"), Double.NaN),
                "the payload is a", node -> node.writeSnapshot(new Snapshot(1, 1, "s", null, 5)),
                "entry 3 is in the place of entry 2", node -> node.writeEntries(2, List.of(new Entry(3, 1, null))),
                "reported", node -> node.panic(new AssertionError("reported")));
        misuses.forEach((expected, misuse) -> {
            String response = responseOf(node -> {
                node.halt();
                CompletableFuture.runAsync(() -> misuse.accept(node), Runnable::run);
                node.changeRefused();
            });
            assertContains(response, "{'effects':['halt'],'panic':");
            assertContains(response, expected);
        });
    }

    static void testPortableRunRefusesObjects() {
        List<Consumer<Node>> misuses = List.of(
                node -> node.send(2, Metadata.custom("M"), List.of(new Object())),
                node -> node.writeSnapshot(new Snapshot(1, 1, "s", null, 5)),
                node -> node.startup().isFirstStart());
        for (Consumer<Node> misuse : misuses) {
            assertContains(responses(new Program("p").objectsByReference().portable(), () -> new Harness.Idle() {
                @Override
                protected void started(Start start) {
                    misuse.accept(this);
                }
            }, start(",'portable':true")).get(0), "AdapterError: ");
        }
    }

    static void testEffectsOutsideAStepAreRefused() {
        assertContains(responseOf(node -> CompletableFuture.runAsync(node::halt).join()), "acted on another thread");
        assertContains(responseOf(node -> CompletableFuture.runAsync(node::halt).exceptionally(error -> null).join()),
                "acted on another thread");
        assertContains(responseOf(node -> new Harness.Idle().id()), "make this call in started()");
        Node shared = new Harness.Idle();
        assertContains(responses(new Program("p"), () -> shared, start(""), start("")).get(1), "create a new one");
    }

    static void testDeferredActionsRunInOrderAfterTheEventMethod() {
        assertEquals("{'effects':[{'answer':'a'},{'answer':'b'},{'answer':'c'},{'answer':'d'}]}", responseOf(node -> {
            node.defer(() -> {
                node.defer(() -> node.answer("d"));
                node.answer("b");
            });
            node.defer(() -> node.answer("c"));
            node.answer("a");
        }));
    }

    static void testChunksAreReassembledAndReportedInOrder() {
        String response = responseOf(node -> {
            assertEquals(Optional.empty(), node.collectChunk(9, 3, 3, "c"));
            assertEquals(Optional.empty(), node.collectChunk(9, 1, 3, "a"));
            assertEquals(Optional.empty(), node.collectChunk(9, 1, 3, "a"));
            assertEquals(Optional.of(List.of("x")), node.collectChunk(4, 1, 1, "x"));
            assertEquals(Optional.of(List.of("a", "b", "c")), node.collectChunk(9, 2, 3, "b"));
            assertEquals(Optional.empty(), node.collectChunk(9, 2, 3, "b"));
        });
        assertEquals("913 411 913 923 933", response.replace("}},", " ").replaceAll("[^0-9 ]", ""));
        assertContains(responseOf(node -> node.collectChunk(9, 0, 3, "a")), "number them from 1");
    }

    /** Schedules far more tasks than there are timers, and plays the simulator's part. */
    static void testEveryTaskRunsAtItsDeadlineUnlessCancelled() throws IOException {
        Map<Integer, Long> expected = new TreeMap<>();
        Map<Integer, Long> actual = new TreeMap<>();
        Node node = new Harness.Idle() {
            @Override
            protected void started(Start start) {
                Random random = new Random(1);
                List<Task> tasks = new ArrayList<>();
                for (int i = 0; i < 1000; i++) {
                    int number = i;
                    expected.put(number, random.nextLong(100_000));
                    tasks.add(after(expected.get(number), () -> {
                        assertEquals(null, actual.put(number, now()));
                        // The task may be armed, waiting or finished, and its timer may have a new owner.
                        int other = random.nextInt(tasks.size());
                        tasks.get(other).cancel();
                        expected.keySet().removeIf(key -> key == other && !actual.containsKey(other));
                    }));
                }
            }
        };
        fireAllTimers(node);
        assertEquals(expected, actual);
        assertEquals(true, 500 < actual.size() && actual.size() < 900);
    }

    private static void fireAllTimers(Node node) throws IOException {
        Session session = new Session(new Program("p"), () -> node);
        Map<Long, Long> deadlines = new TreeMap<>();
        long now = 0;
        for (String event = start(""); event != null;) {
            for (Object item : Harness.exchange(session, event).list("effects")) {
                List<?> set = Fields.of(item).list("set_timer");
                if (set.isEmpty()) {
                    deadlines.remove(Fields.of(item).number("cancel_timer"));
                } else {
                    assertEquals(true, (Long) set.get(0) < 256);
                    deadlines.put((Long) set.get(0), now + (Long) set.get(1));
                }
            }
            Long timer = deadlines.entrySet().stream().min(Map.Entry.comparingByValue())
                    .map(Map.Entry::getKey).orElse(null);
            now = timer == null ? now : deadlines.remove(timer);
            event = timer == null ? null : event("timer", ",'now':" + now + ",'timer':" + timer);
        }
    }
}
