/* An acknowledged write is missing from the next leader's log.
 *
 * Needs only the library's own test fixture (raft/fixture.h):
 *
 *     cc -o lost_entry lost_entry.c -lraft && ./lost_entry
 *
 * Setup: server 2 was leader of term 2 and has rejoined after a partition with two unreplicated entries. The
 * only fault is one leader crash. Exits with status 1 if the write is lost.
 */
#include <raft.h>
#include <raft/fixture.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SERVERS = 3, OLD = 21, NEW = 42 };

/* The state machine of one server: it notes whether it has applied the command NEW. */
struct machine {
    int server;
    int has_new;
};

static int apply(struct raft_fsm *fsm, const struct raft_buffer *buffer, void **result)
{
    struct machine *machine = fsm->data;
    long command;
    memcpy(&command, buffer->base, sizeof command);
    if (command == NEW) machine->has_new = 1;
    printf("  server %d applies command %ld\n", machine->server, command);
    *result = NULL;
    return 0;
}

static void *command(long number)
{
    return memcpy(raft_malloc(sizeof number), &number, sizeof number);
}

static void answer(struct raft_apply *request, int status, void *result)
{
    (void)result;
    if (status == 0) printf("  acknowledged to the client at index %llu\n", request->index);
}

static void ask(struct raft *leader, struct raft_apply *request, long number)
{
    struct raft_buffer buffer = {.base = command(number), .len = sizeof number};
    printf("a client sends server %llu command %ld\n", leader->id, number);
    if (raft_apply(leader, request, &buffer, 1, answer) != 0) exit(2);
}

static void print_logs(struct raft_fixture *cluster)
{
    for (unsigned i = 0; i < SERVERS; i++) {
        struct raft *raft = raft_fixture_get(cluster, i);
        printf("  server %u has %llu entries, %llu of them committed\n", i + 1, raft_last_index(raft),
               raft->commit_index);
    }
}

int main(void)
{
    static struct raft_fixture cluster;
    static struct raft_apply first, second;
    struct machine machines[SERVERS] = {{.server = 1}, {.server = 2}, {.server = 3}};
    struct raft_fsm fsms[SERVERS] = {{0}};
    struct raft_configuration configuration;

    raft_fixture_initialize(&cluster);
    for (int i = 0; i < SERVERS; i++) {
        fsms[i] = (struct raft_fsm){.version = 1, .data = &machines[i], .apply = apply};
        raft_fixture_grow(&cluster, &fsms[i]);
    }
    raft_fixture_configuration(&cluster, SERVERS, &configuration);
    raft_fixture_bootstrap(&cluster, &configuration);
    raft_configuration_close(&configuration);
    for (unsigned i = 0; i < SERVERS; i++) raft_fixture_set_term(&cluster, i, 2);
    for (int i = 0; i < 2; i++) {
        struct raft_entry entry = {.term = 2, .type = RAFT_COMMAND, .buf = {command(OLD + i), sizeof(long)}};
        raft_fixture_add_entry(&cluster, 1, &entry);
    }
    raft_fixture_start(&cluster);
    print_logs(&cluster);

    printf("server 3 elects server 1\n");
    raft_fixture_step_until_state_is(&cluster, 0, RAFT_LEADER, 5000);

    /* The first heartbeat is in flight to server 2, where it will pass the consistency check. */
    ask(raft_fixture_get(&cluster, 0), &first, NEW);
    raft_fixture_step_until_applied(&cluster, 0, first.index, 1000);
    print_logs(&cluster);

    printf("server 1 fails, and server 3 elects server 2\n");
    raft_fixture_kill(&cluster, 0);
    if (!raft_fixture_step_until_state_is(&cluster, 1, RAFT_LEADER, 20000)) return 2;
    ask(raft_fixture_get(&cluster, 1), &second, NEW + 1);
    raft_fixture_step_until_applied(&cluster, 2, 4, 5000);
    print_logs(&cluster);

    if (!machines[0].has_new || machines[1].has_new || machines[2].has_new) return 0;
    printf("command %d is lost\n", NEW);
    return 1;
}
