/* With PreVote enabled, no leader is ever elected although two of three servers are up and connected.
 *
 * Needs only the library's own test fixture (raft/fixture.h):
 *
 *     cc -o no_leader no_leader.c -lraft && ./no_leader
 *
 * Server 1 has an entry that server 2 lacks. Server 2 is in a higher term: it voted for server 3, which has failed since.
 * The exit status is 1 if there is no leader after an hour.
 */
#include <raft.h>
#include <raft/fixture.h>
#include <stdio.h>

enum { SERVERS = 3, MINUTE = 60 * 1000 };

static int apply(struct raft_fsm *fsm, const struct raft_buffer *buffer, void **result)
{
    (void)fsm, (void)buffer;
    *result = NULL;
    return 0;
}

static void print(struct raft_fixture *cluster)
{
    printf("after %llu minutes:\n", raft_fixture_time(cluster) / MINUTE);
    for (unsigned i = 0; i < 2; i++) {
        struct raft *raft = raft_fixture_get(cluster, i);
        printf("  server %u in term %llu, with %llu entries, has asked for %u votes\n", i + 1, raft->current_term,
               raft_last_index(raft), raft_fixture_n_send(cluster, i, RAFT_IO_REQUEST_VOTE));
    }
}

int main(void)
{
    static struct raft_fixture cluster;
    struct raft_fsm fsm = {.version = 1, .apply = apply};
    struct raft_configuration configuration;
    struct raft_entry entry = {.term = 2, .type = RAFT_COMMAND, .buf = {raft_calloc(1, 8), 8}};

    raft_fixture_initialize(&cluster);
    for (int i = 0; i < SERVERS; i++) raft_fixture_grow(&cluster, &fsm);
    raft_fixture_configuration(&cluster, SERVERS, &configuration);
    raft_fixture_bootstrap(&cluster, &configuration);
    raft_configuration_close(&configuration);
    raft_fixture_set_term(&cluster, 0, 2);
    raft_fixture_add_entry(&cluster, 0, &entry);
    raft_fixture_set_term(&cluster, 1, 4);
    for (unsigned i = 0; i < SERVERS; i++) raft_set_pre_vote(raft_fixture_get(&cluster, i), true);
    raft_fixture_start(&cluster);
    raft_fixture_kill(&cluster, 2);

    print(&cluster);
    if (raft_fixture_step_until_has_leader(&cluster, 60 * MINUTE)) {
        printf("server %u is leader\n", raft_fixture_leader_index(&cluster) + 1);
        return 0;
    }
    print(&cluster);
    printf("no leader\n");
    return 1;
}
