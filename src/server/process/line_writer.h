/*
 * Writes lines to a target that may block or fail: a pipe or socket without a reader, a terminal
 * after Ctrl-S, or a file on a full or hung disk. A separate thread does the writing, so the server
 * never blocks.
 *
 *     line_writer_put ──► queue in memory ──► thread ──► write
 *                  └─no room─► counted ────────► a line that says how many are missing
 *
 * Lines keep their order. A line that cannot be written is tried again until it can.
 */
#ifndef SERVER_PROCESS_LINE_WRITER_H
#define SERVER_PROCESS_LINE_WRITER_H

#include "base/bytes.h"
#include "kvapp/node.h"

enum { LINE_QUEUE_SIZE = 1024 * 1024 };

struct line_writer;

/* Where the lines go. The thread calls these functions, and `write` may block. */
struct line_target {
    /* Writes a line, which has no newline. Returns 0 or an errno. After an error, the same line is
     * retried later. */
    int (*write)(void *context, const char *line);
    /* Returns the line that stands for `count` missing ones; the caller frees it. */
    char *(*describe_gap)(void *context, uint64_t count);
    void (*free)(void *context);
    void *context;
};

/* Returns NULL if the thread cannot be started. Otherwise the writer eventually frees the context,
 * unless its thread is still blocked on the target. */
struct line_writer *line_writer_new(const struct line_target *target);

/* Adds a line, or counts it as missing. Never waits for the target. Any thread may call it. */
void line_writer_put(struct line_writer *writer, const char *line);

/* Waits up to `wait_ms` for all lines to be written, so that a crash right afterwards does not lose
 * them. Does not wait if the target is still behind after an earlier timeout. */
void line_writer_settle(struct line_writer *writer, uint32_t wait_ms);

/* Reports how many lines are missing, and how long the target has been stalled. */
void line_writer_look(struct line_writer *writer, struct kvapp_unwritten *ret_unwritten);

/* Waits until everything is written, for at most two seconds. Returns the number of lines that were
 * not written. */
uint64_t line_writer_free(struct line_writer *writer);

/* ---- files ---- */

/* An open file, pipe, terminal or stream socket. */
struct line_file {
    int file;
    size_t written; /* bytes of the line that were written before an error */
};

/* Writes the line and a newline. Returns 0 or an errno; the next call then continues the line. */
int line_file_write(struct line_file *file, const char *line);

#endif
