/* Exercises the client's support for wrapped libraries: named values, retained entries and the declarations
 * in `hello`. The node checks what it recovers after a crash. Run by `test`. */
#include "whitewater.h"

#include <assert.h>

static struct ww ww = {.name = "wrapped", .election_timer = "own", .index_offset = 1, .skips_no_ops = 1};
static const struct ww_retained retained[] = {{1, {.term = 0}}, {5, {.term = 2, .command = 1ULL << 40 | 7}}};

static void store(void)
{
    ww_set_value(&ww, "binary", "\0\xff\"", 3);
    ww_set_value(&ww, "deleted", "x", 1);
    ww_write(&ww, (struct ww_record){0});
    ww_set_value(&ww, "deleted", NULL, 0);
    ww_set_value(&ww, "empty", "", 0);
    ww_retain(&ww, retained, 2);
    ww_sync(&ww);
}

static void verify(const struct ww_start *disk)
{
    assert(disk->n_values == 2 && disk->values[0].size == 3 && disk->values[1].size == 0);
    assert(memcmp(disk->values[0].bytes, "\0\xff\"", 3) == 0 && strcmp(disk->values[1].name, "empty") == 0);
    assert(disk->n_retained == 2 && memcmp(disk->retained, retained, sizeof retained) == 0);
}

int main(void)
{
    const struct ww_event *event;
    int starts = 0;
    while ((event = ww_next(&ww)) != NULL) {
        if (event->kind == WW_RUN) starts = 0;
        if (event->kind == WW_ELECTION_TIMER) store();
        if (event->kind == WW_START && ++starts > 1) verify(&event->start);
        if (event->kind == WW_START) ww_state(&ww, (struct ww_state){.commit_index = 1, .last_applied = 1});
    }
    return 0;
}
