/* Optional helpers for wrapping an existing library: objects by reference, scheduled tasks and snapshot chunks.
 *
 * The caller owns each struct, and zeroes it before its first use. Fields without a comment are internal.
 * `wrapped.c` uses all three helpers.
 */
#ifndef WHITEWATER_LIBRARY_H
#define WHITEWATER_LIBRARY_H

#include "whitewater.h"

/* ---- Objects by reference ---- */

/* The objects of one run. Keep one table for each slot, and clear it on WW_RUN. */
struct ww_table {
    struct ww_text objects;
};

/* Adds an object, and returns a handle that is never 0. A message or a payload can hold the handle, unless
 * `start.is_portable` is set. */
static inline uint64_t ww_table_add(struct ww_table *table, void *object)
{
    ww_append(&table->objects, &object, sizeof object);
    return table->objects.size / sizeof object;
}

static inline void *ww_table_get(const struct ww_table *table, uint64_t handle)
{
    if (handle == 0 || handle > table->objects.size / sizeof(void *)) {
        ww_fail("unknown handle", "use the table of `event->slot`, and clear it only on WW_RUN");
    }
    return ((void **)(void *)table->objects.text)[handle - 1];
}

/* Empties the table. It calls `release`, unless that is NULL, once for each time that an object was added. */
static inline void ww_table_clear(struct ww_table *table, void (*release)(void *object))
{
    struct ww_text empty = {NULL, 0, 0};
    for (uint64_t handle = 1; release != NULL && handle <= table->objects.size / sizeof(void *); handle++) {
        release(ww_table_get(table, handle));
    }
    free(table->objects.text);
    table->objects = empty;
}

/* Like `ww_send`, without serialization. A message can arrive late or twice, so neither the sender nor the receiver
 * may change or free the object before the run ends. */
static inline void ww_send_object(struct ww *ww, struct ww_table *table, int to, struct ww_info info, void *object)
{
    uint64_t handle = ww_table_add(table, object);
    if (ww_current_run(ww)->is_portable) {
        ww_fail("AdapterError: ww_send_object cannot reach another release", "if `is_portable`, use ww_send");
    }
    if (!ww->message_references) ww_fail("ww_send_object needs a declaration", "set `message_references` in struct ww");
    ww_send(ww, to, info, &handle, sizeof handle);
}

/* Returns the object of a WW_MESSAGE. */
static inline void *ww_received_object(const struct ww_table *table, const struct ww_event *event)
{
    if (event->message_size != sizeof(uint64_t)) ww_fail("the event has no object", "send it with ww_send_object");
    return ww_table_get(table, *(const uint64_t *)event->message);
}

/* ---- Tasks ---- */

/* The numbered timer that all tasks of a node share. */
enum { WW_TASK_TIMER = 255 };

/* A function to call later. It must stay at its address while it is pending. */
struct ww_task {
    void (*run)(void *context); /* Set by the caller. */
    void *context;              /* Set by the caller. */
    uint64_t deadline;
    struct ww_task *next;
};

/* The pending tasks of one node, in order of deadline and then of scheduling. Zero it on WW_START. */
struct ww_tasks {
    struct ww_task *first;
};

static inline void ww_set_task_timer(struct ww *ww, const struct ww_tasks *tasks)
{
    uint64_t now = ww->event.now;
    if (tasks->first == NULL) {
        ww_cancel_timer(ww, WW_TASK_TIMER);
    } else {
        ww_set_timer(ww, WW_TASK_TIMER, tasks->first->deadline > now ? tasks->first->deadline - now : 0);
    }
}

static inline int ww_unlink_task(struct ww_tasks *tasks, const struct ww_task *task)
{
    struct ww_task **link = &tasks->first;
    while (*link != NULL && *link != task) link = &(*link)->next;
    if (*link == NULL) return 0;
    *link = task->next;
    return 1;
}

/* Schedules a task, or reschedules it if it is pending. Any number of tasks may be pending. */
static inline void ww_after(struct ww *ww, struct ww_tasks *tasks, uint64_t delay, struct ww_task *task)
{
    struct ww_task **link = &tasks->first;
    int was_first = tasks->first == task;
    ww_unlink_task(tasks, task);
    task->deadline = delay > UINT64_MAX - ww->event.now ? UINT64_MAX : ww->event.now + delay;
    while (*link != NULL && (*link)->deadline <= task->deadline) link = &(*link)->next;
    task->next = *link;
    *link = task;
    if (was_first || tasks->first == task) ww_set_task_timer(ww, tasks);
}

/* Keeps a task from running. Returns whether it was pending. */
static inline int ww_cancel_task(struct ww *ww, struct ww_tasks *tasks, const struct ww_task *task)
{
    int was_first = tasks->first == task, was_pending = ww_unlink_task(tasks, task);
    if (was_first && was_pending) ww_set_task_timer(ww, tasks);
    return was_pending;
}

/* Runs the task that is due, if the current event is WW_TASK_TIMER. Call it for every WW_NUMBERED_TIMER. Each task
 * is a step of its own, and may reschedule or free itself. */
static inline void ww_run_task(struct ww *ww, struct ww_tasks *tasks)
{
    struct ww_task *task = tasks->first;
    if (ww->event.kind != WW_NUMBERED_TIMER || ww->event.number != WW_TASK_TIMER || task == NULL) return;
    /* The timer decides, not `now`: the clock may have jumped since the task was scheduled. */
    tasks->first = task->next;
    if (tasks->first != NULL) ww_set_task_timer(ww, tasks);
    task->run(task->context);
}

/* ---- Snapshot chunks ---- */

/* Part `number`, from 1 to `count`, of a snapshot's data. */
struct ww_chunk {
    struct ww_snapshot snapshot;
    int number, count;
    struct ww_payload data;
};

/* The snapshot that one node is receiving. Call `ww_discard_chunks` on WW_START. */
struct ww_assembly {
    struct ww_payload data; /* The whole data once `ww_add_chunk` has returned 0, until its next call. */
    struct ww_snapshot snapshot;
    int count, stored;
    struct ww_text *parts, joined;
};

/* Returns one of `count` chunks of about equal size. The data may be empty. */
static inline struct ww_chunk ww_chunk_of(struct ww_snapshot snapshot, struct ww_payload data, int number, int count)
{
    struct ww_chunk chunk = {snapshot, number, count, data};
    size_t first;
    if (number < 1 || number > count) ww_fail("ww_chunk_of got an invalid number", "chunks run from 1 to `count`");
    first = data.size * (size_t)(number - 1) / (size_t)count;
    if (first > 0) chunk.data.bytes = (const char *)data.bytes + first;
    chunk.data.size = data.size * (size_t)number / (size_t)count - first;
    return chunk;
}

static inline void ww_discard_chunks(struct ww_assembly *assembly)
{
    for (int i = 0; i < assembly->count; i++) free(assembly->parts[i].text);
    free(assembly->parts);
    free(assembly->joined.text);
    memset(assembly, 0, sizeof *assembly);
}

/* Adds a chunk, in any order, and calls `ww_store_chunk`. Returns the number of the first missing chunk, or 0 once
 * the snapshot is complete and the node may restore it.
 *
 * A chunk of another snapshot discards the earlier chunks. One of an older snapshot is ignored as a late message,
 * unless its number is 1. */
static inline int ww_add_chunk(struct ww *ww, struct ww_assembly *assembly, struct ww_chunk chunk)
{
    struct ww_text *part;
    if (chunk.number < 1 || chunk.number > chunk.count) {
        ww_fail("ww_add_chunk got an invalid number", "chunks run from 1 to `count`");
    }
    if (assembly->stored == assembly->count) ww_discard_chunks(assembly);
    if (chunk.count != assembly->count || memcmp(&chunk.snapshot, &assembly->snapshot, sizeof chunk.snapshot) != 0) {
        if (chunk.snapshot.last_index < assembly->snapshot.last_index && chunk.number > 1) return 1;
        ww_discard_chunks(assembly);
        assembly->parts = (struct ww_text *)calloc((size_t)chunk.count, sizeof *assembly->parts);
        if (assembly->parts == NULL) ww_fail("out of memory", "");
        assembly->snapshot = chunk.snapshot;
        assembly->count = chunk.count;
    }
    part = &assembly->parts[chunk.number - 1];
    if (part->text == NULL) ww_append(part, chunk.data.size > 0 ? chunk.data.bytes : "", chunk.data.size);
    /* Chunks are reported in order, because chunk 1 tells the checks to discard the others. */
    while (assembly->stored < chunk.count && (part = &assembly->parts[assembly->stored])->text != NULL) {
        ww_append(&assembly->joined, part->text, part->size);
        ww_store_chunk(ww, chunk.snapshot.last_index, ++assembly->stored, chunk.count);
    }
    if (assembly->stored < chunk.count) return assembly->stored + 1;
    assembly->data.bytes = assembly->joined.text;
    assembly->data.size = assembly->joined.size;
    return 0;
}

#endif
