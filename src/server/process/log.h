/*
 * The server's log on standard error. A line of text has the time and the level, in colour on a
 * terminal. A line of JSON is an object:
 *
 *     {"time": "2026-03-01T09:30:00.125+01:00", "level": "info", "node": 1, "message": "stopping"}
 *
 * Servers that share a configuration file also name their `shard`.
 * `node` is missing in lines from before the server knows its id. Bytes of a message that are not
 * UTF-8 become U+FFFD. If the journal of systemd reads the log, each line begins with its priority,
 * such as <4> for a warning (sd-daemon(3)).
 */
#ifndef SERVER_PROCESS_LOG_H
#define SERVER_PROCESS_LOG_H

#include "kvapp/node.h"
#include "server/process/line_writer.h"

struct log_style {
    bool colour;
    bool json;
    bool has_priority;
    bool has_shard;
    unsigned shard;
    struct line_writer *writer; /* NULL: log_line writes each line itself */
};

/* Whether the file is a terminal and the user has not set NO_COLOR (see no-color.org). */
bool log_wants_colour(int file);

/* Returns a line of the log as it is written, without a newline. The caller frees it. */
char *log_format(const struct log_style *style, enum kvapp_log_level level, const char *line);

/* Starts logging to an open file. */
void log_begin(struct log_style *style, int file);
/* Flushes the remaining lines, for at most two seconds. */
void log_end(struct log_style *style);

/* The callbacks for kvapp_node_options; `context` is a struct log_style. */
void log_line(void *context, enum kvapp_log_level level, const char *line);
void log_unwritten(void *context, struct kvapp_unwritten *ret_unwritten);

/* Writes a message for the user who started the server, verbatim or as a JSON line. */
void log_sentence(struct log_style *style, const char *sentence);

#endif
