/* Exercises the client's support for wrapped libraries against the simulator. After a forced timeout, a task on node 1
 * writes to its disk and sends node 2 some chunks. The node checks what it recovers after a crash. Run by `test`. */
#include "whitewater_library.h"

#include <assert.h>

enum { TIME_SCALE = 20, MILLISECOND = 1000000 * TIME_SCALE, CHUNKS = 3 };

static struct ww ww = {.name = "wrapped", .election_timer = "own", .index_offset = 1, .skips_no_ops = 1,
                       .message_references = 1, .time_scale = TIME_SCALE};
static const struct ww_retained retained[] = {{1, {.term = 0}}, {5, {.term = 2, .command = 1ULL << 40 | 7}}};
static const struct ww_entry entries[] = {{.term = 1}, {.term = 1}};
static const struct ww_payload payloads[] = {{"\0\xff\"", 3}, {NULL, 0}};

static const struct ww_event *event;
static struct ww_table table;
static struct ww_tasks tasks;
static struct ww_assembly assembly;
static uint64_t scheduled_at;

static int is_first_payload(struct ww_payload payload)
{
    return payload.size == payloads[0].size && memcmp(payload.bytes, payloads[0].bytes, payload.size) == 0;
}

static void store(void *context)
{
    (void)context;
    assert(event->now == scheduled_at + 5 * MILLISECOND);
    ww_set_value(&ww, "binary", "\0\xff\"", 3);
    ww_set_value(&ww, "deleted", "x", 1);
    ww_write_with(&ww, (struct ww_record){.term = 1, .from = 2, .entries = entries, .n_entries = 2},
                  (struct ww_attachments){.entry_payloads = payloads});
    ww_set_value(&ww, "deleted", NULL, 0);
    ww_set_value(&ww, "empty", "", 0);
    ww_retain_with(&ww, retained, 2, payloads);
    ww_sync(&ww);
    ww_state(&ww, (struct ww_state){.term = 1, .commit_index = 1, .last_applied = 1});
    for (int number = CHUNKS; number > 0; number--) {
        struct ww_chunk *chunk = malloc(sizeof *chunk);
        assert(chunk != NULL);
        *chunk = ww_chunk_of((struct ww_snapshot){.last_index = 2}, payloads[0], number, CHUNKS);
        ww_send_object(&ww, &table, 2, (struct ww_info){.kind = "Chunk"}, chunk);
    }
}

static void verify(const struct ww_start *disk)
{
    assert(disk->n_values == 2 && disk->values[0].size == 3 && disk->values[1].size == 0);
    assert(memcmp(disk->values[0].bytes, "\0\xff\"", 3) == 0 && strcmp(disk->values[1].name, "empty") == 0);
    assert(disk->n_retained == 2 && memcmp(disk->retained, retained, sizeof retained) == 0);
    assert(is_first_payload(disk->retained_payloads[0]) && disk->retained_payloads[1].bytes == NULL);
    assert(disk->first_index == 2 && is_first_payload(disk->log_payloads[0]) && disk->log_payloads[1].bytes == NULL);
    assert(is_first_payload(assembly.data));
}

int main(void)
{
    struct ww_task task = {.run = store};
    while ((event = ww_next(&ww)) != NULL) {
        switch (event->kind) {
        case WW_RUN:
            ww_table_clear(&table, free);
            ww_discard_chunks(&assembly);
            break;
        case WW_START:
            assert(event->start.is_first_start == (event->now == 0));
            if (!event->start.is_first_start) verify(&event->start);
            ww_state(&ww, (struct ww_state){.term = event->start.term, .commit_index = 1, .last_applied = 1});
            break;
        case WW_ELECTION_TIMER:
            scheduled_at = event->now;
            ww_after(&ww, &tasks, 5 * MILLISECOND, &task);
            break;
        case WW_MESSAGE:
            ww_add_chunk(&ww, &assembly, *(struct ww_chunk *)ww_received_object(&table, event));
            break;
        default:
            ww_run_task(&ww, &tasks);
            break;
        }
    }
    return 0;
}
