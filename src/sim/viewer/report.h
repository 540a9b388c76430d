/*
 * Reports changes in a run to its audience (watch.h): the state of the servers, their logs, and the
 * messages between them. Inspects servers only between their turns, and changes nothing.
 */
#ifndef SIM_VIEWER_REPORT_H
#define SIM_VIEWER_REPORT_H

#include "base/bytes.h"
#include "sim/run.h"
#include "sim/viewer/watch.h"

struct messages;
struct report;

struct report *report_new(const struct watch_recipe *recipe, struct watch_audience *audience);
void report_free(struct report *report);

/* Call this once the run has begun. From then on, the report observes messages between servers. */
void report_begin(struct report *report, struct simulation *simulation);

/* Returns the trace that the run must use. */
const struct trace *report_trace(const struct report *report);

/* Reports the servers and links that have changed. */
void report_cluster(struct report *report);

/* Reports a text event. `kind` is one of the event kinds in sim/viewer/watch.h. */
void report_say(struct report *report, const char *kind, const char *text);

/* How often a leader did not commit an entry of an earlier term that a majority has (§5.4.2). */
uint64_t report_uncommitted(const struct report *report);

/* ---- lessons.c ---- */

/*
 * Lessons explain Raft's decisions. Each trace event of src/raft has a sentence for readers who are
 * learning Raft, the relevant section of the paper or thesis, and the function that makes the
 * decision.
 */

struct lesson {
    const char *pattern; /* of the trace event's text; an asterisk stands for anything */
    const char *section; /* "§5.2" is in the paper (extended version), "thesis 3.10" in Ongaro's */
    const char *function;
    const char *file;
    const char *sentence;
    /* If another event occurs at the same time, that event is more informative. */
    bool is_minor;
};

/* Returns the lesson for a trace event, or NULL. *ret_number is its index in the table. */
const struct lesson *lesson_find(struct slice text, size_t *ret_number);

/* Appends the whole table as a JSON array of objects. */
void lessons_write(struct buf *out);

/* ---- messages.c ---- */

/* Recognises the messages of servers and clients among the bytes that the simulated network
 * carries. */

struct message_seen {
    const char *group; /* "vote", "append", "answer", "snapshot" or "client" */
    char name[48];
    uint64_t from; /* ids of servers; 0: a client */
    uint64_t to;
    uint64_t term;
    uint64_t arrival_us; /* UINT64_MAX: the link is blocked, or the other machine is off */
};

typedef void (*message_fn)(void *context, const struct message_seen *message);

struct messages *messages_new(message_fn on_message, void *context);
void messages_free(struct messages *messages);
void messages_observe(struct messages *messages, struct simulation *simulation);

#endif
