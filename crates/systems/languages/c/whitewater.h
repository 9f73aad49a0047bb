/* The C99 client for Whitewater's line protocol (see `whitewater schema program --format markdown`).
 *
 * A program is an event loop. For each event, call the effect functions in the order the effects should
 * happen. `ww_next` sends them as the response and waits for the next event.
 *
 *     struct ww ww = {.name = "my-raft"};
 *     const struct ww_event *event;
 *     while ((event = ww_next(&ww)) != NULL) {
 *         switch (event->kind) {
 *         case WW_START: ... ww_set_election_timer(&ww); break;
 *         ...
 *         }
 *         ww_state(&ww, (struct ww_state){.role = WW_FOLLOWER, .term = 1});
 *     }
 *
 * One process hosts all nodes of a run. Print only to stderr. Node IDs and log indexes start at 1, times are
 * in nanoseconds, and 0 means that a field is absent. `example.c` is a complete Raft.
 */
#ifndef WHITEWATER_H
#define WHITEWATER_H

#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Data types ---- */

/* A configuration as bit sets: bit n is node n. `outgoing` is the old voters during joint consensus. */
struct ww_members {
    uint64_t voters, outgoing, learners;
};

/* A log entry: a client command, a configuration, or a no-op if it has neither. Commands are opaque. */
struct ww_entry {
    uint64_t term;
    uint64_t command;
    struct ww_members members;
};

/* A snapshot that replaces the log up to `last_index`. `state` is a handle passed to `ww_capture`. */
struct ww_snapshot {
    uint64_t last_index, last_term, state;
};

/* ---- Events ---- */

enum ww_event_kind {
    WW_RUN = 1,        /* A new run begins: discard all nodes and reset global state. */
    WW_START,          /* A node boots or restarts: rebuild it from `start` alone. */
    WW_ELECTION_TIMER, /* A timer has fired. */
    WW_INTERVAL_TIMER,
    WW_NUMBERED_TIMER,  /* `number` says which one. */
    WW_MESSAGE,         /* `message` has arrived from `peer`. */
    WW_REQUEST,         /* A client has sent `command`. */
    WW_DURABLE,         /* Writes before the `ww_sync_async` with this `number` are durable. */
    WW_DISK_FAILED,     /* A write or fsync failed and later effects were discarded: call `ww_halt`. */
    WW_RECONNECTED,     /* Messages in flight to or from `peer` may have been lost. */
    WW_TRANSFER,        /* A request to transfer leadership to `peer`. */
    WW_CHANGE_MEMBERS,  /* A request to change the configuration to `members`. */
};

struct ww_option {
    const char *name;
    uint64_t value;
};

/* A named value. The name is printable ASCII without `"` or a backslash. `bytes` is not aligned. */
struct ww_value { const char *name; const void *bytes; size_t size; };

/* An entry stored outside the log, such as below the snapshot. */
struct ww_retained { uint64_t index; struct ww_entry entry; };

struct ww_start {
    int voters; /* The number of nodes in the cluster. */
    uint64_t heartbeat;
    uint64_t election_timeout[2]; /* Min and max, for a program that picks its own timeouts. */
    uint64_t luck; /* The node's random seed, unchanged by restarts. Use no other randomness. */
    uint64_t term;
    int vote;
    struct ww_snapshot snapshot;
    const struct ww_entry *log; /* The entries after the snapshot. */
    size_t n_log;
    const struct ww_option *options; /* The options that the scenario sets. */
    size_t n_options;
    const void *kept; /* The metadata stored with `ww_keep`. */
    size_t kept_size;
    const struct ww_value *values;      /* Stored with `ww_set_value`, ordered by name. */
    const struct ww_retained *retained; /* Stored with `ww_retain`. */
    size_t n_values, n_retained;
};

/* An event. Its pointers are valid until the next call to `ww_next`. */
struct ww_event {
    enum ww_event_kind kind;
    int node;     /* The node that receives the event. */
    uint64_t now; /* The node's local time. */
    int peer;
    uint64_t number;
    uint64_t command;
    int read_only; /* Whether `command` only reads. */
    struct ww_members members;
    const void *message; /* Aligned for any type. */
    size_t message_size;
    struct ww_start start;
};

/* ---- The connection ---- */

struct ww_text {
    char *text;
    size_t size, room;
};

/* A protocol invariant that the algorithm breaks by design. Reports show the reason. */
struct ww_waiver {
    const char *property, *reason;
};

/* The client. Set the fields from `name` to `skips_no_ops` and zero the rest. */
struct ww {
    const char *name, *version;
    const char *const *options; /* NULL-terminated names of the options that a scenario may set. */
    int transfer, leases;       /* Whether the program supports leadership transfer and lease reads. */

    const struct ww_waiver *waives; /* Optional; ends with an entry whose property is NULL. */
    const char *election_timer;     /* NULL, or "own" or "unforceable" if nodes time their own elections. */
    uint32_t index_offset;          /* The index before the first real entry. */
    int skips_no_ops;               /* Whether `ww_apply` is called only for client commands. */

    struct ww_text effects, state, progress; /* The response to the current event. */
    struct ww_text line, message, kept, values, retained;
    struct ww_text log, option_values; /* Arrays of struct ww_entry and struct ww_option. */
    char *at;                          /* The parse position in `line`. */
    struct ww_event event;
};

/* Internal helpers, defined in whitewater_events.h. */
static inline char *ww_room(struct ww_text *text, size_t size);
static inline void ww_print(struct ww_text *text, const char *format, ...);

/* ---- Effects ---- */

static inline void ww_begin(struct ww *ww, const char *name)
{
    ww_print(&ww->effects, "%s%s", ww->effects.size > 0 ? "," : "", name);
}

static inline void ww_print_bytes(struct ww_text *text, const void *bytes, size_t size)
{
    const unsigned char *from = (const unsigned char *)bytes;
    char *to = ww_room(text, 2 * size);
    for (size_t i = 0; i < size; i++) {
        *to++ = "0123456789abcdef"[from[i] >> 4];
        *to++ = "0123456789abcdef"[from[i] & 15];
    }
    *to = 0;
    text->size += 2 * size;
}

static inline void ww_print_command(struct ww_text *text, uint64_t command)
{
    ww_print(text, "\"c%" PRIu64 "#%" PRIu64 "\"", command >> 40, command & (((uint64_t)1 << 40) - 1));
}

static inline void ww_print_set(struct ww_text *text, const char *name, uint64_t set)
{
    const char *comma = "";
    ww_print(text, "\"%s\":[", name);
    for (int node = 1; node < 64; node++) {
        if ((set >> node & 1) == 0) continue;
        ww_print(text, "%s%d", comma, node);
        comma = ",";
    }
    ww_print(text, "]");
}

static inline void ww_print_members(struct ww_text *text, struct ww_members members)
{
    ww_print(text, "{");
    ww_print_set(text, "voters", members.voters);
    ww_print(text, ",");
    ww_print_set(text, "outgoing", members.outgoing);
    ww_print(text, ",");
    ww_print_set(text, "learners", members.learners);
    ww_print(text, "}");
}

static inline void ww_print_entry(struct ww_text *text, const char *comma, struct ww_entry entry)
{
    ww_print(text, "%s{\"term\":%" PRIu64, comma, entry.term);
    if (entry.command != 0) {
        ww_print(text, ",\"command\":");
        ww_print_command(text, entry.command);
    } else if (entry.members.voters != 0) {
        ww_print(text, ",\"members\":");
        ww_print_members(text, entry.members);
    }
    ww_print(text, "}");
}

static inline void ww_print_entries(struct ww_text *text, uint64_t from, const struct ww_entry *entries, size_t n)
{
    ww_print(text, "\"from\":%" PRIu64 ",\"entries\":[", from);
    for (size_t i = 0; i < n; i++) ww_print_entry(text, i > 0 ? "," : "", entries[i]);
    ww_print(text, "]");
}

static inline void ww_print_snapshot(struct ww_text *text, struct ww_snapshot snapshot)
{
    ww_print(text, "{\"last_index\":%" PRIu64 ",\"last_term\":%" PRIu64 ",\"state\":\"%" PRIu64 "\"}",
             snapshot.last_index, snapshot.last_term, snapshot.state);
}

/* An atomic disk record with up to three parts: the term and vote, entries that replace the log starting at
 * `from`, and a snapshot. A part is omitted if its `term`, `from` or `last_index` is 0. A crash may lose the
 * record until it is synced. */
struct ww_record {
    uint64_t term;
    int vote;
    uint64_t from;
    const struct ww_entry *entries;
    size_t n_entries;
    struct ww_snapshot snapshot;
};

static inline void ww_write(struct ww *ww, struct ww_record record)
{
    const char *comma = "";
    ww_begin(ww, "{\"write\":{");
    if (record.term != 0) {
        ww_print(&ww->effects, "\"term\":%" PRIu64, record.term);
        if (record.vote != 0) ww_print(&ww->effects, ",\"vote\":%d", record.vote);
        comma = ",";
    }
    if (record.from != 0) {
        ww_print(&ww->effects, "%s", comma);
        ww_print_entries(&ww->effects, record.from, record.entries, record.n_entries);
        comma = ",";
    }
    if (record.snapshot.last_index != 0) {
        ww_print(&ww->effects, "%s\"snapshot\":", comma);
        ww_print_snapshot(&ww->effects, record.snapshot);
    }
    ww_print(&ww->effects, "}}");
}

/* A blocking fsync: all earlier writes become durable before any later effect happens. */
static inline void ww_sync(struct ww *ww)
{
    ww_begin(ww, "\"sync\"");
}

/* A non-blocking fsync. WW_DURABLE reports its completion with `number`; later effects do not wait. */
static inline void ww_sync_async(struct ww *ww, uint64_t number)
{
    ww_begin(ww, "");
    ww_print(&ww->effects, "{\"sync_async\":%" PRIu64 "}", number);
}

/* Stores up to a few kilobytes of extra metadata with the next record. */
static inline void ww_keep(struct ww *ww, const void *bytes, size_t size)
{
    ww_begin(ww, "{\"keep\":\"");
    ww_print_bytes(&ww->effects, bytes, size);
    ww_print(&ww->effects, "\"}");
}

/* With the next record: stores a value (deletes it if `bytes` is NULL), or replaces the retained entries. */
static inline void ww_set_value(struct ww *ww, const char *name, const void *bytes, size_t size);
static inline void ww_retain(struct ww *ww, const struct ww_retained *entries, size_t n);

/* Describes a message to the checkers. */
struct ww_info {
    const char *kind; /* One of the names below, or a custom name such as "PreVote". */
    uint64_t term;    /* The current term of the sender. */
    int granted;      /* On replies: whether the vote was granted, or the entries were accepted. */
    uint64_t acknowledged;   /* AppendEntries reply: the highest durable index matching the leader's log. */
    uint64_t commit_index;   /* AppendEntries: leaderCommit. */
    uint64_t prev_log_index; /* AppendEntries: prevLogIndex. InstallSnapshot: the snapshot's last index. */
    uint64_t n_entries;
};

#define WW_REQUEST_VOTE "request_vote"
#define WW_REQUEST_VOTE_REPLY "request_vote_reply"
#define WW_APPEND_ENTRIES "append_entries"
#define WW_APPEND_ENTRIES_REPLY "append_entries_reply"
#define WW_INSTALL_SNAPSHOT "install_snapshot"

/* Sends `size` bytes. Sync first: the term, and any vote or entries that the message confirms, must be
 * durable. Zero a struct before filling it in, so that its padding is deterministic. */
static inline void ww_send(struct ww *ww, int to, struct ww_info info, const void *message, size_t size)
{
    struct ww_text *text = &ww->effects;
    int is_append_reply = strcmp(info.kind, WW_APPEND_ENTRIES_REPLY) == 0;
    ww_begin(ww, "");
    ww_print(text, "{\"send\":{\"to\":%d,\"kind\":\"%s\",\"term\":%" PRIu64, to, info.kind, info.term);
    int grants_pre_vote = info.granted && strcmp(info.kind, "PreVoteReply") == 0;
    if (is_append_reply || grants_pre_vote || strcmp(info.kind, WW_REQUEST_VOTE_REPLY) == 0) {
        ww_print(text, ",\"granted\":%s", info.granted ? "true" : "false");
    }
    if (is_append_reply && info.granted) ww_print(text, ",\"acknowledged\":%" PRIu64, info.acknowledged);
    if (strcmp(info.kind, WW_APPEND_ENTRIES) == 0) {
        ww_print(text, ",\"commit_index\":%" PRIu64 ",\"entries\":%" PRIu64, info.commit_index, info.n_entries);
    }
    if (info.prev_log_index != 0) ww_print(text, ",\"prev_log_index\":%" PRIu64, info.prev_log_index);
    ww_print(text, ",\"message\":\"");
    ww_print_bytes(text, message, size);
    ww_print(text, "\"}}");
}

/* Sets the election timer to a new random timeout. */
static inline void ww_set_election_timer(struct ww *ww)
{
    ww_begin(ww, "\"set_election_timer\"");
}

static inline void ww_cancel_election_timer(struct ww *ww)
{
    ww_begin(ww, "{\"cancel_timer\":\"election\"}");
}

static inline void ww_set_interval_timer(struct ww *ww, uint64_t delay)
{
    ww_begin(ww, "");
    ww_print(&ww->effects, "{\"set_interval_timer\":%" PRIu64 "}", delay);
}

static inline void ww_cancel_interval_timer(struct ww *ww)
{
    ww_begin(ww, "{\"cancel_timer\":\"interval\"}");
}

/* Sets an additional timer, numbered 0 to 255. Like all timers, it fires once. */
static inline void ww_set_timer(struct ww *ww, int number, uint64_t delay)
{
    ww_begin(ww, "");
    ww_print(&ww->effects, "{\"set_timer\":[%d,%" PRIu64 "]}", number, delay);
}

static inline void ww_cancel_timer(struct ww *ww, int number)
{
    ww_begin(ww, "");
    ww_print(&ww->effects, "{\"cancel_timer\":%d}", number);
}

/* Applies committed entries starting at index `from`. Apply every entry in order, with no gaps. */
static inline void ww_apply(struct ww *ww, uint64_t from, const struct ww_entry *entries, size_t n)
{
    ww_begin(ww, "");
    ww_print(&ww->effects, "{\"apply\":{\"from\":%" PRIu64 ",\"commands\":[", from);
    for (size_t i = 0; i < n; i++) {
        if (i > 0) ww_print(&ww->effects, ",");
        if (entries[i].command != 0) {
            ww_print_command(&ww->effects, entries[i].command);
        } else {
            ww_print(&ww->effects, "null");
        }
    }
    ww_print(&ww->effects, "]}}");
}

/* Reports success to the client once entry `index` is applied. Call it on the leader that appended it. */
static inline void ww_reply(struct ww *ww, uint64_t command, uint64_t index)
{
    ww_begin(ww, "{\"reply\":{\"command\":");
    ww_print_command(&ww->effects, command);
    ww_print(&ww->effects, ",\"index\":%" PRIu64 "}}", index);
}

/* Rejects a request because this node is not the leader. `leader` is a hint, or 0 if unknown. */
static inline void ww_refuse(struct ww *ww, uint64_t command, int leader)
{
    ww_begin(ww, "{\"refuse\":{\"command\":");
    ww_print_command(&ww->effects, command);
    if (leader != 0) ww_print(&ww->effects, ",\"leader\":%d", leader);
    ww_print(&ww->effects, "}}");
}

/* Serves a read-only request from the local state machine, bypassing the log. */
static inline void ww_answer(struct ww *ww, uint64_t command)
{
    ww_begin(ww, "{\"answer\":");
    ww_print_command(&ww->effects, command);
    ww_print(&ww->effects, "}");
}

/* Captures the state machine under the handle `state`, unique within the run. Any node can restore it. */
static inline void ww_capture(struct ww *ww, uint64_t state)
{
    ww_begin(ww, "");
    ww_print(&ww->effects, "{\"capture\":\"%" PRIu64 "\"}", state);
}

/* Restores the state machine from a snapshot. */
static inline void ww_restore(struct ww *ww, struct ww_snapshot snapshot)
{
    ww_begin(ww, "{\"restore\":");
    ww_print_snapshot(&ww->effects, snapshot);
    ww_print(&ww->effects, "}");
}

/* Reports a stored snapshot chunk, numbered from 1. `ww_restore` is then checked to have all of them. */
static inline void ww_store_chunk(struct ww *ww, uint64_t last_index, int number, int count)
{
    ww_begin(ww, "{\"store_chunk\":{\"last_index\":");
    ww_print(&ww->effects, "%" PRIu64 ",\"number\":%d,\"count\":%d}}", last_index, number, count);
}

/* Stops the node until the simulator restarts it. */
static inline void ww_halt(struct ww *ww)
{
    ww_begin(ww, "\"halt\"");
}

/* Reports a transfer's outcome: "elected" (`to` leads), "done" (this node stepped down), "gave_up" or "refused". */
static inline void ww_transferred(struct ww *ww, int to, const char *outcome)
{
    ww_begin(ww, "");
    ww_print(&ww->effects, "{\"transferred\":{\"to\":%d,\"outcome\":\"%s\"}}", to, outcome);
}

/* Reports that the requested configuration is committed. */
static inline void ww_members_changed(struct ww *ww, struct ww_members members)
{
    ww_begin(ww, "{\"members_changed\":");
    ww_print_members(&ww->effects, members);
    ww_print(&ww->effects, "}");
}

static inline void ww_change_refused(struct ww *ww)
{
    ww_begin(ww, "\"change_refused\"");
}

/* ---- Node state after a step ---- */

enum ww_role { WW_FOLLOWER, WW_CANDIDATE, WW_LEADER };

struct ww_state {
    enum ww_role role;
    uint64_t term, commit_index, last_applied;
    struct ww_members members; /* Only with membership changes. */
    /* The in-memory log starting at `from`. Needed only if it differs from what was written. */
    uint64_t from;
    const struct ww_entry *entries;
    size_t n_entries;
    uint64_t leads_unheard; /* With CheckQuorum: the max time that a leader stays without a quorum. */
    int strict_lease;       /* Whether to check every lease read; the protocol reference gives the rules. */
};

/* Reports the node's state to the checkers. Optional if the state is unchanged. */
static inline void ww_state(struct ww *ww, struct ww_state state)
{
    static const char *const roles[] = {"follower", "candidate", "leader"};
    struct ww_text *text = &ww->state;
    text->size = 0;
    ww_print(text, ",\"state\":{\"role\":\"%s\",\"term\":%" PRIu64, roles[state.role], state.term);
    ww_print(text, ",\"commit_index\":%" PRIu64 ",\"last_applied\":%" PRIu64, state.commit_index, state.last_applied);
    if (state.members.voters != 0) {
        ww_print(text, ",\"members\":");
        ww_print_members(text, state.members);
    }
    if (state.leads_unheard != 0) ww_print(text, ",\"leads_unheard\":%" PRIu64, state.leads_unheard);
    if (state.strict_lease) ww_print(text, ",\"strict_lease\":true");
    if (state.from != 0) {
        ww_print(text, ",\"log\":{");
        ww_print_entries(text, state.from, state.entries, state.n_entries);
        ww_print(text, "}");
    }
    ww_print(text, "}");
}

/* Reports a leader's replication progress. Call it once per node in ID order, with zeros for the leader. */
static inline void ww_progress(struct ww *ww, uint64_t match_index, uint64_t next_index)
{
    ww_print(&ww->progress, "%s", ww->progress.size > 0 ? "," : ",\"progress\":[");
    if (next_index == 0) {
        ww_print(&ww->progress, "null");
    } else {
        ww_print(&ww->progress, "[%" PRIu64 ",%" PRIu64 "]", match_index, next_index);
    }
}

/* ---- The next event ---- */

/* Sends the response to the previous event and returns the next event, or NULL at the end of input. */
static inline const struct ww_event *ww_next(struct ww *ww);

/* The value of an option in a WW_START, or `otherwise` if the scenario does not set it. */
static inline uint64_t ww_option(const struct ww_event *event, const char *name, uint64_t otherwise);

#include "whitewater_events.h"

#endif
