/* Feeds events to the client through a file, and compares its responses. Run by `test`, in a temporary folder. */
#define _POSIX_C_SOURCE 200809L
#include "whitewater_library.h"

#include <assert.h>

#define NODE_1 "\"node\":1,\"now\":100"
#define SETTINGS ",\"voters\":5,\"heartbeat\":5,\"election_timeout\":[15,30],\"luck\":7,\"options\":{\"members\":3}"
#define START(disk) "{\"start\":{" NODE_1 SETTINGS "," disk "}}"
#define EMPTY_DISK "\"term\":0,\"log\":[]"
#define TIMER(fields, timer) "{\"timer\":{" fields ",\"timer\":" timer "}}"
#define LEADER "\"state\":{\"role\":\"leader\",\"term\":2,\"commit_index\":0,\"last_applied\":0"

static struct ww ww = {.name = "test"};
static FILE *events, *responses;

/* Ends the current response, and makes `line` the next event. */
static const struct ww_event *deliver(const char *line)
{
    fprintf(events, "%s\n", line);
    fflush(events);
    clearerr(stdin);
    return ww_next(&ww);
}

/* Ends the current response, and returns the last line that the client has written. */
static const char *response(void)
{
    static char *line;
    static size_t room;
    ww.has_more = 0;
    deliver(TIMER(NODE_1, "\"interval\""));
    clearerr(responses);
    for (int next; (next = getc(responses)) != EOF;) {
        ungetc(next, responses);
        if (getline(&line, &room, responses) < 0) abort();
        line[strlen(line) - 1] = 0;
    }
    return line;
}

/* Compares the current response. Afterwards, the current event is a timer of node 1. */
static void expect(const char *wanted)
{
    const char *actual = response();
    if (strcmp(actual, wanted) == 0) return;
    fprintf(stderr, "expected %s\n     got %s\n", wanted, actual);
    abort();
}

static void messages_arrive_unchanged(void)
{
    unsigned char bytes[300];
    char line[1024];
    uint32_t random = 1;
    for (size_t size = 0; size < sizeof bytes; size++) {
        for (uint32_t sparseness = 1; sparseness <= 256; sparseness *= 4) {
            const struct ww_event *event;
            const char *text;
            for (size_t i = 0; i < size; i++) {
                random = random * 1664525 + 1013904223;
                bytes[i] = (random >> 16) % sparseness == 0 ? (unsigned char)(random >> 24) : 0;
            }
            ww_send(&ww, 2, (struct ww_info){.kind = "Any"}, bytes, size);
            text = strstr(response(), "\"message\":");
            assert(strchr(text, '\\') == NULL);
            sprintf(line, "{\"message\":{" NODE_1 ",\"from\":2,%.*s", (int)(strlen(text) - strlen("]}")), text);
            event = deliver(line);
            assert(event->message_size == size && memcmp(event->message, bytes, size) == 0);
        }
    }
    assert(memcmp(deliver("{\"message\":{" NODE_1 ",\"from\":2,\"message\":\"00ff\"}}")->message, "\0\xff", 2) == 0);
}

static void numbers_keep_all_digits(void)
{
    const uint64_t numbers[] = {0, 9, 10, 99, 100, 9999999999999999999u, 10000000000000000000u, UINT64_MAX};
    char line[128];
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        sprintf(line, "{\"durable\":{" NODE_1 ",\"token\":%" PRIu64 "}}", numbers[i]);
        ww_sync_async(&ww, deliver(line)->number);
        sprintf(line, "{\"effects\":[{\"sync_async\":%" PRIu64 "}]}", numbers[i]);
        expect(line);
    }
}

static void report_leader(const struct ww_event *event)
{
    (void)event;
    ww_state(&ww, (struct ww_state){.role = WW_LEADER, .term = 2});
    ww_progress(&ww, 0, 0);
    ww_progress(&ww, 3, 4);
}

static void only_changes_of_state_are_sent(void)
{
    const char *everything = "{" LEADER "},\"progress\":[null,[3,4]]}";
    deliver(START(EMPTY_DISK));
    ww.report_state = report_leader;
    expect(everything);
    expect("{}");
    ww_write(&ww, (struct ww_record){.term = 3});
    expect("{\"effects\":[{\"write\":{\"term\":3}}]," LEADER "}}");
    deliver(TIMER("\"node\":2,\"now\":0", "1"));
    expect(everything);
    deliver(TIMER("\"slot\":31,\"more\":true ," NODE_1, "1"));
    expect(everything);
    deliver(START(EMPTY_DISK));
    expect(everything);
    deliver("{\"run\":{}}");
    expect("{}");
    ww.report_state = NULL;
    ww_state(&ww, (struct ww_state){.role = WW_LEADER, .term = 2, .from = 1});
    expect("{" LEADER ",\"log\":{\"from\":1,\"entries\":[]}}}");
}

static void only_an_empty_original_disk_is_a_first_start(void)
{
    assert(deliver(START(EMPTY_DISK))->start.is_first_start);
    assert(deliver(START(EMPTY_DISK))->start.is_first_start);
    assert(!deliver(START("\"term\":1,\"log\":[]"))->start.is_first_start);
    assert(!deliver(START("\"term\":0,\"log\":[{\"term\":0}]"))->start.is_first_start);
    assert(!deliver(START(EMPTY_DISK ",\"values\":{\"a\":\"\"}"))->start.is_first_start);
    assert(!deliver(START(EMPTY_DISK ",\"replacement_disk\":true"))->start.is_first_start);
}

static void snapshots_keep_their_attachments(void)
{
#define SNAPSHOT                                                                                          \
    "\"snapshot\":{\"last_index\":4,\"last_term\":2,\"state\":\"9223372036854775809\",\"payload\":\"6869\"," \
    "\"members\":{\"voters\":[1,3],\"learners\":[63]}}"
    struct ww_attachments attachments = {NULL, {"hi", 2}, {.voters = 10, .learners = 1ULL << 63}};
    const struct ww_start *disk;
    ww_write_with(&ww, (struct ww_record){.snapshot = {4, 2, ww_capture_new(&ww)}}, attachments);
    expect("{\"effects\":[{\"capture\":\"9223372036854775809\"},{\"write\":{" SNAPSHOT "}}]}");
    disk = &deliver(START(EMPTY_DISK "," SNAPSHOT))->start;
    assert(disk->first_index == 5 && disk->snapshot.state + 1 == ww_capture_new(&ww));
    assert(memcmp(&disk->snapshot_members, &attachments.snapshot_members, sizeof(struct ww_members)) == 0);
    assert(memcmp(disk->snapshot_payload.bytes, "hi", 2) == 0 && (uintptr_t)disk->snapshot_payload.bytes % 8 == 0);
}

static void expect_step(const char *kind, int node, uint64_t voters, uint64_t learners)
{
    char line[256];
    struct ww_step step;
    sprintf(line, "{\"change_members\":{" NODE_1 ",\"members\":{\"voters\":[5]},"
                  "\"step\":{\"kind\":\"%s\",\"node\":%d}}}", kind, node);
    step = deliver(line)->step;
    assert(step.node == node && step.members.voters == voters && step.members.learners == learners);
}

static void steps_start_from_the_reported_configuration(void)
{
    deliver(START(EMPTY_DISK));
    expect_step("add_learner", 4, 0x0e, 0x10);
    ww_state(&ww, (struct ww_state){.members = {.voters = 0x06, .learners = 0x10}});
    expect_step("add_voter", 3, 0x0e, 0x10);
    expect_step("promote", 4, 0x16, 0);
    expect_step("demote", 2, 0x02, 0x14);
    expect_step("remove", 4, 0x06, 0);
    assert(deliver("{\"change_members\":{" NODE_1 ",\"members\":{\"voters\":[1]}}}")->step.kind == WW_NO_STEP);
}

static void hello_declares_only_what_is_set(void)
{
    fputs("{\"hello\":{\"protocol\":1}}\n", events);
    expect("{\"name\":\"test\",\"version\":\"\"}");
    ww.flow_control = ww.message_references = ww.change_steps = 1;
    ww.unsupported_changes = (const char *const[]){"demote", "reuse_id", NULL};
    ww.time_scale = 20;
    fputs("{\"hello\":{\"protocol\":1}}\n", events);
    expect("{\"name\":\"test\",\"version\":\"\",\"flow_control\":true,\"message_references\":true,\"change_steps\":true,"
           "\"unsupported_changes\":[\"demote\",\"reuse_id\"],\"time_scale\":20}");
    ww.unsupported_changes = NULL;
}

static struct ww_task *last_task;

static void record_task(void *context)
{
    last_task = context;
}

static void tasks_run_in_order_of_deadline_then_of_scheduling(void)
{
    static struct ww_task many[1000];
    struct ww_tasks tasks = {NULL};
    for (int i = 0; i < 1000; i++) many[i] = (struct ww_task){.run = record_task, .context = &many[i]};
    ww_after(&ww, &tasks, 30, &many[0]);
    ww_after(&ww, &tasks, 40, &many[1]);
    expect("{\"effects\":[{\"set_timer\":[255,30]}]}");
    ww_after(&ww, &tasks, 50, &many[0]);
    expect("{\"effects\":[{\"set_timer\":[255,40]}]}");
    assert(ww_cancel_task(&ww, &tasks, &many[1]) && !ww_cancel_task(&ww, &tasks, &many[1]));
    assert(ww_cancel_task(&ww, &tasks, &many[0]));
    expect("{\"effects\":[{\"set_timer\":[255,50]},{\"cancel_timer\":255}]}");

    for (int i = 0; i < 1000; i++) ww_after(&ww, &tasks, i % 2 == 0 ? 20 : 10, &many[i]);
    deliver(TIMER(NODE_1, "7"));
    ww_run_task(&ww, &tasks);
    assert(last_task == NULL);
    for (int i = 0; i < 1000; i++) {
        deliver(TIMER("\"node\":1,\"now\":115", "255"));
        ww_run_task(&ww, &tasks);
        assert(last_task == &many[i < 500 ? 2 * i + 1 : 2 * (i - 500)]);
        if (i == 0) expect("{\"effects\":[{\"set_timer\":[255,0]}]}");
        if (i == 499) expect("{\"effects\":[{\"set_timer\":[255,5]}]}");
    }
    expect("{}");
}

static int add_chunk(struct ww_assembly *assembly, uint64_t last_index, const char *data, int number)
{
    struct ww_snapshot snapshot = {last_index, 1, last_index};
    return ww_add_chunk(&ww, assembly, ww_chunk_of(snapshot, (struct ww_payload){data, strlen(data)}, number, 3));
}

static void chunks_of_different_snapshots_are_never_mixed(void)
{
#define STORED(number) "{\"store_chunk\":{\"last_index\":9,\"number\":" #number ",\"count\":3}}"
    struct ww_assembly assembly = {.count = 0};
    assert(add_chunk(&assembly, 4, "old data", 2) == 1);
    assert(add_chunk(&assembly, 9, "new one", 3) == 1);
    assert(add_chunk(&assembly, 9, "new one", 1) == 2 && add_chunk(&assembly, 9, "new one", 1) == 2);
    assert(add_chunk(&assembly, 4, "old data", 2) == 1);
    assert(add_chunk(&assembly, 9, "new one", 2) == 0);
    assert(assembly.data.size == 7 && memcmp(assembly.data.bytes, "new one", 7) == 0);
    expect("{\"effects\":[" STORED(1) "," STORED(2) "," STORED(3) "]}");
    assert(add_chunk(&assembly, 9, "new one", 3) == 1);
    ww_discard_chunks(&assembly);
}

static void sizes_apply_to_one_start(void)
{
    const struct ww_start *start = &deliver(START(EMPTY_DISK ",\"sizes\":{\"entry\":1,\"state\":5000000001}"))->start;
    ww_set_payload_size(&ww, start->state_size - start->entry_size);
    ww_capture_in_background(&ww, 7, 3);
    expect("{\"effects\":[{\"set_payload_size\":5000000000},{\"capture_in_background\":[\"7\",3]}]}");
    assert(deliver(START(EMPTY_DISK))->start.entry_size == 0);
}

int main(void)
{
    events = fopen("events", "w");
    if (events == NULL || !freopen("events", "r", stdin) || !freopen("responses", "w", stdout)) return 1;
    responses = fopen("responses", "r");
    void (*const tests[])(void) = {
        hello_declares_only_what_is_set, messages_arrive_unchanged, numbers_keep_all_digits,
        only_changes_of_state_are_sent, only_an_empty_original_disk_is_a_first_start,
        snapshots_keep_their_attachments, steps_start_from_the_reported_configuration,
        tasks_run_in_order_of_deadline_then_of_scheduling, chunks_of_different_snapshots_are_never_mixed,
        sizes_apply_to_one_start,
    };
    for (size_t i = 0; i < sizeof tests / sizeof *tests; i++) {
        tests[i]();
        response();
    }
    return 0;
}
