/* Entries, configurations and messages, as the library has them and as server.h has them. */
#ifndef WORDS_H
#define WORDS_H

#include "server.h"

#include <raft.h>

struct entry entry_of(const struct raft_entry *theirs);

/* Fills in entries whose contents lie in one block, which the library frees with the last of them. */
void give_entries(struct raft_entry *theirs, const struct entry *entries, size_t n);

void address_of(uint64_t id, char address[8]);

/* The servers 1 to `voters`. They never change. */
void configure(struct raft_configuration *configuration, uint64_t voters);

/* Entry 1, which all servers have from the beginning. */
void give_configuration(struct raft_entry *theirs, uint64_t voters);

/* The caller has the states. The library only passes on their names. */
struct raft_buffer name_of(uint64_t state);

/* Returns 0 if the adapter does not know the type. Entries are left out. */
int read_message(const struct raft_message *theirs, struct message *message);

void write_message(const struct message *message, struct raft_message *theirs, uint64_t voters);

#endif
