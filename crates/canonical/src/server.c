/* `struct raft_io` and `struct raft_fsm` of canonical/raft, as lists that the caller works off. See server.h.
 *
 * The library calls back in two places where it must wait for it. A sent message may be reported only after the call in
 * which it was sent, because the callback frees what the library still reads. Appended entries are reported when the
 * caller says that they are durable.
 */
#include "server.h"

#include "heap.h"
#include "words.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* So many entries before a snapshot stay in memory, for followers that are not far behind. */
enum { TRAILING = 4 };

/* An array that grows. */
struct list {
    void *items;
    size_t n, room;
};

struct server {
    struct raft raft;
    struct raft_io io;
    struct raft_fsm fsm;
    struct blocks blocks;

    struct moment now;
    struct list requests; /* struct request */
    struct list entries;  /* struct entry */

    struct list sends;   /* struct raft_io_send *, of this call. */
    struct list appends; /* struct raft_io_append *, not durable yet. */
    struct list gets;    /* struct raft_io_snapshot_get *, of this call. */
    struct raft_io_snapshot_put *put; /* Of this call. */
    raft_index snapshot_index;
    raft_term snapshot_term;
    uint64_t voters;
    raft_index next_index; /* Where the next append begins, which the library does not say. */
    raft_io_tick_cb tick;
    raft_io_recv_cb receive;

    /* For `load`, during `server_start`. */
    const struct setup *setup;
    const struct entry *log;
    size_t n_log;
};

static void *push(struct list *list, const void *item, size_t size)
{
    if (list->n == list->room) {
        list->room = 2 * list->room + 8;
        list->items = must(realloc(list->items, list->room * size));
    }
    return memcpy((char *)list->items + size * list->n++, item, size);
}

static void note_entries(struct server *server, const struct raft_entry *entries, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        struct entry entry = entry_of(&entries[i]);
        push(&server->entries, &entry, sizeof entry);
    }
}

/* The last snapshot of a server. */
static struct raft_snapshot *give_snapshot(struct server *server)
{
    struct raft_snapshot *snapshot = raft_calloc(1, sizeof *snapshot);
    snapshot->index = server->snapshot_index;
    snapshot->term = server->snapshot_term;
    configure(&snapshot->configuration, server->voters);
    snapshot->configuration_index = 1;
    snapshot->bufs = raft_malloc(sizeof *snapshot->bufs);
    snapshot->bufs[0] = name_of(0);
    snapshot->n_bufs = 1;
    return snapshot;
}

/* ---- struct raft_io: the disk ---- */

static void note(struct server *server, struct request request)
{
    push(&server->requests, &request, sizeof request);
}

static int io_init(struct raft_io *io, raft_id id, const char *address)
{
    (void)io, (void)id, (void)address;
    return 0;
}

static void io_close(struct raft_io *io, raft_io_close_cb cb)
{
    cb(io);
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot,
                   raft_index *start_index, struct raft_entry *entries[], size_t *n)
{
    struct server *server = io->impl;
    *term = server->setup->term;
    *vote = server->setup->vote;
    size_t first = server->snapshot_index == 0; /* With a snapshot, the configuration is in it. */
    *snapshot = first ? NULL : give_snapshot(server);
    *start_index = server->snapshot_index + 1;
    *n = first + server->n_log;
    *entries = *n > 0 ? raft_calloc(*n, sizeof **entries) : NULL;
    if (first) give_configuration(*entries, server->voters);
    if (server->n_log > 0) give_entries(*entries + first, server->log, server->n_log);
    server->next_index = *start_index + *n;
    return 0;
}

static int io_set_term(struct raft_io *io, raft_term term)
{
    note(io->impl, (struct request){.kind = REQUEST_SET_TERM, .value = term});
    return 0;
}

static int io_set_vote(struct raft_io *io, raft_id id)
{
    note(io->impl, (struct request){.kind = REQUEST_SET_VOTE, .value = id});
    return 0;
}

static int io_append(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                     raft_io_append_cb cb)
{
    struct server *server = io->impl;
    note(server, (struct request){.kind = REQUEST_APPEND, .value = server->next_index, .n_entries = n});
    note_entries(server, entries, n);
    server->next_index += n;
    req->cb = cb;
    push(&server->appends, &req, sizeof req);
    return 0;
}

static int io_truncate(struct raft_io *io, raft_index index)
{
    struct server *server = io->impl;
    note(server, (struct request){.kind = REQUEST_TRUNCATE, .value = index});
    server->next_index = index;
    return 0;
}

/* Without `trailing`, the snapshot is from a leader, and nothing of the log stays. */
static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct server *server = io->impl;
    struct request request = {.kind = trailing > 0 ? REQUEST_SNAPSHOT : REQUEST_INSTALL};
    request.value = server->snapshot_index = snapshot->index;
    request.command = server->snapshot_term = snapshot->term;
    memcpy(&request.message.state, snapshot->bufs[0].base, sizeof request.message.state);
    note(server, request);
    if (trailing == 0) server->next_index = snapshot->index + 1;
    req->cb = cb;
    server->put = req;
    return 0;
}

static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb)
{
    struct server *server = io->impl;
    req->cb = cb;
    push(&server->gets, &req, sizeof req);
    return 0;
}

/* ---- struct raft_io: network, clock and chance ---- */

static int io_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb receive)
{
    struct server *server = io->impl;
    (void)msecs;
    server->tick = tick;
    server->receive = receive;
    return 0;
}

static int io_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *theirs, raft_io_send_cb cb)
{
    struct server *server = io->impl;
    struct request request = {.kind = REQUEST_SEND, .value = theirs->server_id};
    /* A follower whose term changes while it writes entries answers server 0 afterwards. */
    if (theirs->server_id == 0) return RAFT_NOCONNECTION;
    if (!read_message(theirs, &request.message)) return RAFT_INVALID;
    if (theirs->type == RAFT_IO_APPEND_ENTRIES) {
        request.n_entries = theirs->append_entries.n_entries;
        note_entries(server, theirs->append_entries.entries, theirs->append_entries.n_entries);
    }
    note(server, request);
    req->cb = cb;
    push(&server->sends, &req, sizeof req);
    return 0;
}

static raft_time io_time(struct raft_io *io)
{
    return ((struct server *)io->impl)->now.clock_ms;
}

/* The library draws nothing but election timeouts. */
static int io_random(struct raft_io *io, int min, int max)
{
    (void)min, (void)max;
    return (int)((struct server *)io->impl)->now.election_timeout_ms;
}

/* ---- struct raft_io: what is not tested here ---- */

static int io_configure(struct raft_io *io, const struct raft_configuration *configuration)
{
    (void)io, (void)configuration;
    return RAFT_INVALID;
}

/* ---- struct raft_fsm ---- */

static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buffer, void **result)
{
    struct server *server = fsm->data;
    /* The library does not say at which index. It counts on when the callback has returned. */
    struct request request = {.kind = REQUEST_APPLY, .value = server->raft.last_applied + 1};
    memcpy(&request.command, buffer->base, sizeof request.command);
    note(server, request);
    *result = NULL;
    return 0;
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *buffers[], unsigned *n)
{
    struct server *server = fsm->data;
    /* The configuration alone is nothing to the caller. The library tries again later. */
    if (server->raft.last_applied <= 1) return RAFT_BUSY;
    *buffers = raft_malloc(sizeof **buffers);
    (*buffers)[0] = name_of(0);
    *n = 1;
    return 0;
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buffer)
{
    note(fsm->data, (struct request){.kind = REQUEST_RESTORE});
    raft_free(buffer->base);
    return 0;
}

/* ---- Events ---- */

static void begin(struct server *server, struct moment now)
{
    heap_use(&server->blocks);
    server->now = now;
    server->requests.n = server->entries.n = 0;
}

static void end(struct server *server)
{
    struct raft_io_snapshot_put *put = server->put;
    server->put = NULL;
    if (put != NULL) put->cb(put, 0);
    /* Each of these callbacks may have added to the next list. */
    struct raft_io_snapshot_get **gets = server->gets.items;
    for (size_t i = 0; i < server->gets.n; i++) gets[i]->cb(gets[i], give_snapshot(server), 0);
    server->gets.n = 0;
    struct raft_io_send **sends = server->sends.items;
    for (size_t i = 0; i < server->sends.n; i++) sends[i]->cb(sends[i], 0);
    server->sends.n = 0;
}

struct server *server_start(const struct setup *setup, const struct entry *log, size_t n, struct moment now)
{
    struct server *server = must(calloc(1, sizeof *server));
    char address[8];

    LIST_INIT(&server->blocks);
    server->setup = setup;
    server->log = log;
    server->n_log = n;
    server->voters = setup->voters;
    server->snapshot_index = setup->snapshot_index;
    server->snapshot_term = setup->snapshot_term;
    server->io = (struct raft_io){
        .version = 1, .impl = server, .init = io_init, .close = io_close, .load = io_load, .start = io_start,
        .bootstrap = io_configure, .recover = io_configure, .set_term = io_set_term, .set_vote = io_set_vote,
        .send = io_send, .append = io_append, .truncate = io_truncate, .snapshot_put = io_snapshot_put,
        .snapshot_get = io_snapshot_get, .time = io_time, .random = io_random,
    };
    server->fsm = (struct raft_fsm){
        .version = 1, .data = server, .apply = fsm_apply, .snapshot = fsm_snapshot, .restore = fsm_restore,
    };

    begin(server, now);
    address_of(setup->id, address);
    raft_init(&server->raft, &server->io, &server->fsm, setup->id, address);
    raft_set_heartbeat_timeout(&server->raft, (unsigned)setup->heartbeat_ms);
    raft_set_election_timeout(&server->raft, (unsigned)setup->election_timeout_ms);
    uint64_t never = UINT_MAX;
    raft_set_snapshot_threshold(&server->raft, (unsigned)(setup->snapshot_every > 0 ? setup->snapshot_every : never));
    raft_set_snapshot_trailing(&server->raft, TRAILING);
    raft_set_pre_vote(&server->raft, setup->pre_vote != 0);
    raft_start(&server->raft); /* If it fails, the state stays RAFT_UNAVAILABLE. */
    end(server);
    return server;
}

void server_crash(struct server *server)
{
    heap_free_all(&server->blocks);
    free(server->requests.items);
    free(server->entries.items);
    free(server->sends.items);
    free(server->gets.items);
    free(server->appends.items);
    free(server);
}

void server_tick(struct server *server, struct moment now)
{
    begin(server, now);
    server->tick(&server->io);
    end(server);
}

void server_time_out(struct server *server, struct moment now)
{
    /* For a leader, this is the time at which it last heard from a majority. */
    if (server->raft.state != RAFT_LEADER) server->raft.election_timer_start = 0;
    server_tick(server, now);
}

void server_receive(struct server *server, uint64_t from, const struct message *message, const struct entry *entries,
                    size_t n, struct moment now)
{
    struct raft_message theirs = {0};
    char address[8];

    begin(server, now);
    address_of(from, address);
    theirs.server_id = from;
    theirs.server_address = address;
    write_message(message, &theirs, server->voters);
    if (n > 0) {
        theirs.append_entries.n_entries = (unsigned)n;
        theirs.append_entries.entries = raft_calloc(n, sizeof *theirs.append_entries.entries);
        give_entries(theirs.append_entries.entries, entries, n);
    }
    server->receive(&server->io, &theirs);
    end(server);
}

void server_stored(struct server *server, struct moment now)
{
    struct raft_io_append **appends = server->appends.items, *oldest;

    assert(server->appends.n > 0);
    begin(server, now);
    oldest = appends[0];
    memmove(appends, appends + 1, --server->appends.n * sizeof *appends);
    oldest->cb(oldest, 0);
    end(server);
}

/* ---- Clients ---- */

struct client_request {
    struct raft_apply apply; /* The first field, so that the library's pointer is ours. */
    uint64_t command;
};

static void answered(struct raft_apply *apply, int status, void *result)
{
    struct client_request *asked = (struct client_request *)apply;
    (void)result;
    /* After another status, the command may still be committed by another leader: there is nothing to say. */
    if (status == 0) {
        note(apply->data,
             (struct request){.kind = REQUEST_ANSWER, .value = apply->index, .command = asked->command});
    }
    raft_free(asked);
}

int server_ask(struct server *server, uint64_t command, struct moment now)
{
    struct client_request *asked;
    struct raft_buffer buffer = {.len = sizeof command};
    int error;

    begin(server, now);
    asked = raft_calloc(1, sizeof *asked);
    asked->apply.data = server;
    asked->command = command;
    buffer.base = raft_malloc(buffer.len);
    memcpy(buffer.base, &command, buffer.len);
    error = raft_apply(&server->raft, &asked->apply, &buffer, 1, answered);
    if (error != 0) {
        raft_free(buffer.base);
        raft_free(asked);
    }
    end(server);
    return error;
}

/* ---- What a server shows ---- */

struct requests server_requests(const struct server *server)
{
    return (struct requests){
        .requests = server->requests.items,
        .n_requests = server->requests.n,
        .entries = server->entries.items,
        .n_entries = server->entries.n,
    };
}

struct view server_view(struct server *server)
{
    struct raft *raft = &server->raft;
    return (struct view){
        .state = raft->state,
        .term = raft->current_term,
        .commit_index = raft->commit_index,
        .last_applied = raft->last_applied,
        .last_index = raft_last_index(raft),
        .snapshot_index = raft->log.snapshot.last_index,
        .snapshot_term = raft->log.snapshot.last_term,
    };
}

uint64_t server_leader(struct server *server)
{
    raft_id id;
    const char *address;
    raft_leader(&server->raft, &id, &address);
    return id;
}

struct entry server_entry(const struct server *server, uint64_t index)
{
    const struct raft_log *log = &server->raft.log; /* A ring: entry `offset` + 1 is in the slot `front`. */
    assert(index > log->offset && index <= raft_last_index((struct raft *)&server->raft));
    return entry_of(&log->entries[(log->front + index - log->offset - 1) % log->size]);
}

struct progress server_progress(const struct server *server, uint64_t peer)
{
    const struct raft_progress *progress;
    assert(peer > 0 && peer <= server->raft.configuration.n);
    /* The library does not keep the next index of the leader itself. */
    if (server->raft.state != RAFT_LEADER || peer == server->raft.id) return (struct progress){0};
    progress = &server->raft.leader_state.progress[peer - 1];
    return (struct progress){.is_known = 1, .match_index = progress->match_index, .next_index = progress->next_index};
}
