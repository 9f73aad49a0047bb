/* One server of canonical/raft, without its event loop.
 *
 * Each call hands the library one event. What the library asks of its disk, its network, its state machine and its
 * clients during the call becomes a list of requests, in order. The caller carries them out afterwards.
 *
 * Terms, indexes and server IDs are the library's. All IDs count from 1. `server.rs` has the same declarations in Rust.
 */
#ifndef SERVER_H
#define SERVER_H

#include <stddef.h>
#include <stdint.h>

struct server;

/* What the library may ask of its environment while it handles an event. */
struct moment {
    uint64_t clock_ms;
    uint64_t election_timeout_ms; /* The one that it gets if it draws a new election timeout now. */
};

struct entry {
    uint64_t term;
    uint64_t type; /* RAFT_COMMAND, RAFT_BARRIER (a no-op), or RAFT_CHANGE for entry 1, which holds the configuration. */
    uint64_t command; /* 0 if it is not a RAFT_COMMAND. */
};

/* A message of any type. A field that the type does not have is 0. */
struct message {
    uint64_t type; /* RAFT_IO_... */
    uint64_t term;
    uint64_t log_index; /* AppendEntries: of the entry before the new ones. Otherwise: of the sender's last entry. */
    uint64_t log_term;  /* The term of that entry. Replies do not have it. */
    uint64_t leader_commit;
    uint64_t rejected; /* On an AppendEntries reply: the index that did not match, or 0. */
    uint64_t granted;
    uint64_t pre_vote; /* On a reply it has three values: 0 unknown, 1 yes, 2 no. */
    uint64_t disrupt_leader;
    uint64_t state; /* InstallSnapshot: the name of the state. The caller fills it in when it sends the message. */
};

enum request_kind {
    REQUEST_SET_TERM = 1, /* `value` is the term; the vote is cleared. Must be durable before the next request. */
    REQUEST_SET_VOTE,     /* `value` is the server. Must be durable before the next request. */
    REQUEST_SEND,         /* `message` and `n_entries`, to the server `value`. */
    REQUEST_APPEND,       /* `n_entries` from index `value` on. Call `server_stored` when they are durable. */
    REQUEST_TRUNCATE,     /* Deletes the log from index `value` on. */
    REQUEST_APPLY,        /* Applies `command` at index `value`. Indexes without a command are left out. */
    REQUEST_SNAPSHOT,     /* Writes a snapshot up to index `value`, of term `command`. The entries after it stay. */
    REQUEST_INSTALL,      /* Writes the snapshot that has just arrived in place of the whole log. Otherwise the same. */
    REQUEST_RESTORE,      /* Puts the state machine into the state of the last snapshot. */
    REQUEST_ANSWER,       /* The client's `command` is committed at index `value`, and applied. */
};

struct request {
    uint64_t kind;
    uint64_t value;
    uint64_t command;
    uint64_t n_entries; /* How many of the entries belong to this request: those after the ones of earlier requests. */
    struct message message;
};

/* Valid until the next call for this server. */
struct requests {
    const struct request *requests;
    size_t n_requests;
    const struct entry *entries;
    size_t n_entries;
};

struct setup {
    uint64_t id;
    uint64_t voters; /* The servers 1 to `voters` are the cluster. */
    uint64_t term;
    uint64_t vote; /* 0 for none. */
    uint64_t heartbeat_ms;
    uint64_t election_timeout_ms; /* The shortest one. */
    uint64_t pre_vote;
    uint64_t snapshot_every; /* Applied entries; 0 for never. */
    uint64_t snapshot_index; /* The snapshot on the disk; 0 if there is none. */
    uint64_t snapshot_term;
};

/* The state of a server. */
struct view {
    uint64_t state; /* RAFT_UNAVAILABLE, RAFT_FOLLOWER, RAFT_CANDIDATE or RAFT_LEADER. */
    uint64_t term;
    uint64_t commit_index;
    uint64_t last_applied;
    uint64_t last_index;
    uint64_t snapshot_index;
    uint64_t snapshot_term;
};

/* What a leader knows about another server. */
struct progress {
    uint64_t is_known; /* 0 if the server does not lead, or is the other one itself. */
    uint64_t match_index;
    uint64_t next_index;
};

/* Starts a server whose disk holds these entries after the snapshot, or after the configuration if there is none. */
struct server *server_start(const struct setup *setup, const struct entry *log, size_t n, struct moment now);

/* Ends a server as a crash does: nothing is closed, written or called back. */
void server_crash(struct server *server);

/* Time has passed. The library wants to know this several times in a heartbeat. */
void server_tick(struct server *server, struct moment now);

/* The election timer runs out, whenever it was set. A leader has none. */
void server_time_out(struct server *server, struct moment now);

void server_receive(struct server *server, uint64_t from, const struct message *message, const struct entry *entries,
                    size_t n, struct moment now);

/* The oldest REQUEST_APPEND that was not reported yet is durable. */
void server_stored(struct server *server, struct moment now);

/* A client asks for a command. Returns 0, or the error for which the library refuses it. */
int server_ask(struct server *server, uint64_t command, struct moment now);

/* What the last call asked for. */
struct requests server_requests(const struct server *server);

struct view server_view(struct server *server);

/* The leader that this server knows, or 0. */
uint64_t server_leader(struct server *server);

struct entry server_entry(const struct server *server, uint64_t index);

struct progress server_progress(const struct server *server, uint64_t peer);

#endif
