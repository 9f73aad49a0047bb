/* A single-node cluster that exercises the features `example.c` does not use: snapshots, numbered timers,
 * asynchronous syncs and durable metadata. Run by `test`. */
#include "whitewater.h"

enum { SNAPSHOT_EVERY = 5, TICK = 7 };

/* The node's state. It applies entries as soon as they commit, so `last_applied` is also its commitIndex. */
struct node {
    enum ww_role role;
    uint64_t heartbeat, term, last_index, last_applied;
    struct ww_snapshot snapshot;
    struct ww_entry log[4096];
};

static struct node node;
static struct ww ww = {.name = "single", .version = "1", .options = (const char *const[]){"snapshots", NULL}};

static void check(int is_right, const char *what)
{
    if (is_right) return;
    fprintf(stderr, "single: %s\n", what);
    abort();
}

static void append_to_log(uint64_t command)
{
    struct ww_entry *entry = &node.log[++node.last_index];
    *entry = (struct ww_entry){.term = node.term, .command = command};
    ww_write(&ww, (struct ww_record){.from = node.last_index, .entries = entry, .n_entries = 1});
    ww_sync_async(&ww, node.last_index);
}

static void start(const struct ww_event *event)
{
    const struct ww_start *disk = &event->start;
    check(ww_option(event, "snapshots", 0) == 1, "the scenario must set `snapshots` to 1");
    check(disk->kept_size == (disk->snapshot.last_index > 0 ? sizeof node.snapshot : 0), "metadata has the wrong size");
    check(disk->kept_size == 0 || memcmp(disk->kept, &disk->snapshot, disk->kept_size) == 0, "metadata is corrupt");

    memset(&node, 0, sizeof node);
    node.heartbeat = disk->heartbeat;
    node.term = disk->term;
    node.snapshot = disk->snapshot;
    node.last_applied = disk->snapshot.last_index;
    node.last_index = disk->snapshot.last_index + disk->n_log;
    memcpy(&node.log[disk->first_index], disk->log, disk->n_log * sizeof *disk->log);
    if (disk->snapshot.last_index > 0) ww_restore(&ww, disk->snapshot);
    ww_set_election_timer(&ww);
}

static void lead(int id)
{
    node.role = WW_LEADER;
    ww_write(&ww, (struct ww_record){.term = ++node.term, .vote = id});
    ww_sync(&ww);
    append_to_log(0);
    ww_set_timer(&ww, TICK, node.heartbeat);
}

static void commit(uint64_t index)
{
    uint64_t first = node.last_applied + 1;
    if (index < first) return;
    ww_apply(&ww, first, &node.log[first], index - node.last_applied);
    for (node.last_applied = index; first <= index; first++) {
        const struct ww_entry *entry = &node.log[first];
        if (entry->command != 0 && entry->term == node.term) ww_reply(&ww, entry->command, first);
    }
}

static void take_snapshot(uint64_t min_entries)
{
    if (node.last_applied < node.snapshot.last_index + min_entries) return;
    node.snapshot = (struct ww_snapshot){node.last_applied, node.log[node.last_applied].term, ww_capture_new(&ww)};
    ww_keep(&ww, &node.snapshot, sizeof node.snapshot);
    ww_write(&ww, (struct ww_record){.snapshot = node.snapshot});
    ww_sync(&ww);
}

static void snapshot_requested(const struct ww_event *event)
{
    (void)event;
    take_snapshot(1);
}

static void take_request(const struct ww_event *event)
{
    if (node.role != WW_LEADER) {
        ww_refuse(&ww, event->command, 0);
    } else if (event->read_only && node.log[node.last_applied].term == node.term) {
        /* An entry from this term is applied, so all earlier committed entries are too (§8). */
        ww_answer(&ww, event->command);
    } else {
        append_to_log(event->command);
    }
}

static void take_event(const struct ww_event *event)
{
    switch (event->kind) {
    case WW_START:
        start(event);
        break;
    case WW_NUMBERED_TIMER:
        check(event->number == TICK, "unexpected timer");
        take_snapshot(SNAPSHOT_EVERY);
        ww_set_timer(&ww, TICK, node.heartbeat);
        break;
    case WW_ELECTION_TIMER:
        if (node.role != WW_LEADER) lead(event->node);
        break;
    case WW_REQUEST:
        take_request(event);
        break;
    case WW_DURABLE:
        commit(event->number);
        break;
    case WW_DISK_FAILED:
        ww_halt(&ww);
        break;
    default:
        break;
    }
}

int main(void)
{
    const struct ww_event *event;
    ww.snapshot_requested = snapshot_requested;
    while ((event = ww_next(&ww)) != NULL) {
        if (event->kind == WW_RUN) continue;
        take_event(event);
        ww_state(&ww, (struct ww_state){
                          .role = node.role,
                          .term = node.term,
                          .commit_index = node.last_applied,
                          .last_applied = node.last_applied,
                      });
    }
    return 0;
}
