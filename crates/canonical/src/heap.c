#include "heap.h"

#include <pthread.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct block {
    LIST_ENTRY(block) others;
    size_t size;
    _Alignas(max_align_t) char memory[];
};

static _Thread_local struct blocks *current;

void *must(void *memory)
{
    if (memory == NULL) {
        perror("canonical/raft");
        abort();
    }
    return memory;
}

static struct block *block_of(void *memory)
{
    return (struct block *)((char *)memory - offsetof(struct block, memory));
}

static void *heap_malloc(void *data, size_t size)
{
    struct block *block = must(malloc(sizeof *block + size));
    (void)data;
    block->size = size;
    LIST_INSERT_HEAD(current, block, others);
    return block->memory;
}

static void heap_free(void *data, void *memory)
{
    (void)data;
    if (memory != NULL) {
        LIST_REMOVE(block_of(memory), others);
        free(block_of(memory));
    }
}

static void *heap_calloc(void *data, size_t n, size_t size)
{
    return memset(heap_malloc(data, n * size), 0, n * size);
}

static void *heap_realloc(void *data, void *memory, size_t size)
{
    void *larger = heap_malloc(data, size);
    if (memory != NULL) {
        size_t old = block_of(memory)->size;
        memcpy(larger, memory, old < size ? old : size);
        heap_free(data, memory);
    }
    return larger;
}

/* Only the library's own disk asks for aligned memory, and it is not used here. */
static void *heap_aligned_alloc(void *data, size_t alignment, size_t size)
{
    (void)data, (void)alignment, (void)size;
    return NULL;
}

static void heap_aligned_free(void *data, size_t alignment, void *memory)
{
    (void)data, (void)alignment, (void)memory;
}

static struct raft_heap heap = {
    .malloc = heap_malloc,
    .free = heap_free,
    .calloc = heap_calloc,
    .realloc = heap_realloc,
    .aligned_alloc = heap_aligned_alloc,
    .aligned_free = heap_aligned_free,
};

/* The heap is the same for all servers and threads of a process. */
static void set_heap(void)
{
    raft_heap_set(&heap);
}

void heap_use(struct blocks *blocks)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, set_heap);
    current = blocks;
}

void heap_free_all(struct blocks *blocks)
{
    while (!LIST_EMPTY(blocks)) {
        struct block *block = LIST_FIRST(blocks);
        LIST_REMOVE(block, others);
        free(block);
    }
}
