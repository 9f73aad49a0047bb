#include "words.h"

#include <stdio.h>
#include <string.h>

struct entry entry_of(const struct raft_entry *theirs)
{
    struct entry entry = {.term = theirs->term, .type = theirs->type};
    if (theirs->type == RAFT_COMMAND) memcpy(&entry.command, theirs->buf.base, sizeof entry.command);
    return entry;
}

void give_entries(struct raft_entry *theirs, const struct entry *entries, size_t n)
{
    uint64_t *commands = raft_malloc(n * sizeof *commands);
    for (size_t i = 0; i < n; i++) {
        commands[i] = entries[i].command;
        theirs[i].term = entries[i].term;
        theirs[i].type = (unsigned short)entries[i].type;
        theirs[i].buf = (struct raft_buffer){.base = &commands[i], .len = sizeof commands[i]};
        theirs[i].batch = commands;
    }
}

void address_of(uint64_t id, char address[8])
{
    snprintf(address, 8, "%u", (unsigned)(id % 1000));
}

void configure(struct raft_configuration *configuration, uint64_t voters)
{
    raft_configuration_init(configuration);
    for (uint64_t id = 1; id <= voters; id++) {
        char address[8];
        address_of(id, address);
        raft_configuration_add(configuration, id, address, RAFT_VOTER);
    }
}

void give_configuration(struct raft_entry *theirs, uint64_t voters)
{
    struct raft_configuration configuration;
    configure(&configuration, voters);
    theirs->term = 1;
    theirs->type = RAFT_CHANGE;
    raft_configuration_encode(&configuration, &theirs->buf);
    raft_configuration_close(&configuration);
}

struct raft_buffer name_of(uint64_t state)
{
    struct raft_buffer buffer = {.base = raft_malloc(sizeof state), .len = sizeof state};
    memcpy(buffer.base, &state, sizeof state);
    return buffer;
}

int read_message(const struct raft_message *theirs, struct message *message)
{
    *message = (struct message){.type = theirs->type};
    switch (theirs->type) {
    case RAFT_IO_APPEND_ENTRIES:
        message->term = theirs->append_entries.term;
        message->log_index = theirs->append_entries.prev_log_index;
        message->log_term = theirs->append_entries.prev_log_term;
        message->leader_commit = theirs->append_entries.leader_commit;
        return 1;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        message->term = theirs->append_entries_result.term;
        message->log_index = theirs->append_entries_result.last_log_index;
        message->rejected = theirs->append_entries_result.rejected;
        return 1;
    case RAFT_IO_REQUEST_VOTE:
        message->term = theirs->request_vote.term;
        message->log_index = theirs->request_vote.last_log_index;
        message->log_term = theirs->request_vote.last_log_term;
        message->pre_vote = theirs->request_vote.pre_vote;
        message->disrupt_leader = theirs->request_vote.disrupt_leader;
        return 1;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        message->term = theirs->request_vote_result.term;
        message->granted = theirs->request_vote_result.vote_granted;
        message->pre_vote = theirs->request_vote_result.pre_vote;
        return 1;
    case RAFT_IO_INSTALL_SNAPSHOT:
        message->term = theirs->install_snapshot.term;
        message->log_index = theirs->install_snapshot.last_index;
        message->log_term = theirs->install_snapshot.last_term;
        return 1;
    default:
        return 0;
    }
}

void write_message(const struct message *message, struct raft_message *theirs, uint64_t voters)
{
    theirs->type = (unsigned short)message->type;
    switch (message->type) {
    case RAFT_IO_APPEND_ENTRIES:
        theirs->append_entries.term = message->term;
        theirs->append_entries.prev_log_index = message->log_index;
        theirs->append_entries.prev_log_term = message->log_term;
        theirs->append_entries.leader_commit = message->leader_commit;
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        theirs->append_entries_result.term = message->term;
        theirs->append_entries_result.last_log_index = message->log_index;
        theirs->append_entries_result.rejected = message->rejected;
        break;
    case RAFT_IO_REQUEST_VOTE:
        theirs->request_vote.term = message->term;
        theirs->request_vote.candidate_id = theirs->server_id;
        theirs->request_vote.last_log_index = message->log_index;
        theirs->request_vote.last_log_term = message->log_term;
        theirs->request_vote.pre_vote = message->pre_vote != 0;
        theirs->request_vote.disrupt_leader = message->disrupt_leader != 0;
        break;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        theirs->request_vote_result.term = message->term;
        theirs->request_vote_result.vote_granted = message->granted != 0;
        theirs->request_vote_result.pre_vote = (raft_tribool)message->pre_vote;
        break;
    case RAFT_IO_INSTALL_SNAPSHOT:
        theirs->install_snapshot.term = message->term;
        theirs->install_snapshot.last_index = message->log_index;
        theirs->install_snapshot.last_term = message->log_term;
        theirs->install_snapshot.conf_index = 1;
        configure(&theirs->install_snapshot.conf, voters);
        theirs->install_snapshot.data = name_of(message->state);
        break;
    }
}
