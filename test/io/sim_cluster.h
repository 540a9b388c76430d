/*
 * Some simulated hosts for tests of the simulated world. Each has a process that does what the test
 * says. A process has one connection, and calls for files that wait for the result.
 */
#ifndef TEST_SIM_CLUSTER_H
#define TEST_SIM_CLUSTER_H

#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { PROCESSES_MAX = 4, PROCESS_FILES_MAX = 8, SECOND = 1000 * 1000 };

struct cluster;

/* A process with its end of one connection. */
struct process {
    struct cluster *cluster;
    struct sim_host *host;
    struct io *io; /* NULL: the process does not run */
    struct io_accept accept;
    struct io_listener *listener;
    unsigned accept_errors;
    struct io_connect connect;
    bool connected;
    int64_t connect_result;
    struct io_stream *stream;
    struct io_receive receive;
    struct buf got;
    unsigned pieces;
    bool ended;
    int64_t end_result;
    struct io_send send;
    bool sent;
    int64_t sent_result;
    struct io_close close;
    bool closed;
    struct io_timer timer;
    unsigned fired;
    struct io_file *files[PROCESS_FILES_MAX]; /* open files; NULL: unused */
    uint64_t turns;
};

struct cluster {
    struct sim_world *world;
    struct process processes[PROCESSES_MAX]; /* 10.0.0.1, 10.0.0.2, ... */
    size_t count;
};

/* Makes a cluster and starts all processes. Each host has the durable directory /d. */
struct cluster *cluster_new(uint64_t seed, size_t count);
/* Crashes the running processes, closes everything and frees the cluster. */
void cluster_free(struct cluster *cluster);

/* Lets the processes run for this time. */
void cluster_run(struct cluster *cluster, uint64_t us);
/* Lets the processes run until *flag is set, for at most ten minutes. Returns *flag. */
bool cluster_run_until(struct cluster *cluster, const bool *flag);

void process_boot(struct process *process);
/* Crashes the process and closes everything that it had open. */
void process_crash(struct process *process, enum sim_crash crash);

/* ---- the connection ---- */

enum { PORT = 7000 };

/* Listens on PORT. An accepted connection becomes the connection of the process. */
void process_listen(struct process *process);
/* Starts to connect to PORT of another process, and receives once it is connected. */
void process_connect(struct process *process, const struct process *to);
/* Connects two processes and waits for both ends. */
void processes_connect(struct process *from, struct process *to);
/* The bytes must stay in place until `sent` is set. */
void process_send(struct process *process, const void *bytes, size_t size);
/* Closes the connection and discards the received bytes. */
void process_disconnect(struct process *process);

/* ---- files: each call starts an operation, waits for it and gives its result ---- */

/* The file stays open until the process closes it or crashes. */
struct io_file *process_open(struct process *process, const char *path, unsigned flags);
void process_close(struct process *process, struct io_file *file);
int64_t process_open_result(struct process *process, const char *path, unsigned flags);
int64_t process_write(struct process *process, struct io_file *file, uint64_t offset,
                      const void *bytes, size_t size, unsigned flags);
int64_t process_read(struct process *process, struct io_file *file, uint64_t offset, void *bytes,
                     size_t size);
int64_t process_sync(struct process *process, struct io_file *file);
int64_t process_size(struct process *process, struct io_file *file);
int64_t process_rename(struct process *process, const char *from, const char *to);
int64_t process_unlink(struct process *process, const char *path);
/* Opens, syncs and closes a directory. */
void process_sync_names(struct process *process, const char *path);
/* Returns true if the file exists. */
bool process_has(struct process *process, const char *path);

/* An operation for which the test does not wait. */
struct file_request {
    struct io_file_op op;
    bool done;
    int64_t result;
};
struct io_file_op *file_request(struct file_request *file_request);

#endif
