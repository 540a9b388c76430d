/*
 * Starts the threads that work beside the main thread. They block all signals, so that the
 * program's own threads handle them. They retry a failed allocation for a few seconds before they
 * abort the process: a command may have taken all memory, and only the main thread can release the
 * reserve (base/memory.h), which it does when that command has to wait.
 */
#ifndef IO_BACKGROUND_THREAD_H
#define IO_BACKGROUND_THREAD_H

#include <pthread.h>

/* The starter keeps this until the thread runs. It is not allocated, because the C library takes
 * 72 MiB of addresses for each thread that frees or allocates anything. */
struct background_thread {
    pthread_t id;
    void *(*run)(void *context);
    void *context;
};

/* Stacks count against RLIMIT_DATA. */
enum thread_stack { THREAD_STACK_NORMAL, THREAD_STACK_SMALL };

/* Returns 0, or a negative errno. */
int background_thread_start(struct background_thread *thread, enum thread_stack stack,
                            void *(*run)(void *context), void *context);

/* The same for a thread that nobody joins, and that does not retry allocations. */
int background_thread_detach(enum thread_stack stack, void *(*run)(void *context), void *context);

#endif
