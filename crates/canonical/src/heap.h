/* The memory of the library. A crash frees all that a server has, so each server knows its blocks. */
#ifndef HEAP_H
#define HEAP_H

#include <stddef.h>
#include <sys/queue.h>

LIST_HEAD(blocks, block);

/* What the library allocates on this thread from now on belongs to these blocks: it does not say for whom it allocates. */
void heap_use(struct blocks *blocks);

void heap_free_all(struct blocks *blocks);

/* Memory of this program. Without it nothing can go on, so the program ends if `memory` is NULL. */
void *must(void *memory);

#endif
