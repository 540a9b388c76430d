/*
 * The last hour of this server's load, so that the web page can draw its graphs as soon as it
 * opens. A sample copies counters that the server keeps anyway, so requests pay nothing for it.
 *
 * Each server keeps its own samples, so a restart erases its share. Polling the members would cost
 * traffic even while no page is open, and replicating samples would fill the log.
 */
#ifndef CONSOLE_DASHBOARD_HISTORY_H
#define CONSOLE_DASHBOARD_HISTORY_H

struct buf;
struct front;
struct sample_history;
struct kvapp_node;

enum { HISTORY_PERIOD_MS = 10 * 1000, HISTORY_SAMPLES_MAX = 3600 * 1000 / HISTORY_PERIOD_MS + 1 };

/* Takes a sample if one is due. Call it once per turn. */
void history_step(struct kvapp_node *node);
/* Takes a sample now. It replaces the oldest one if the history is full. */
void history_add_sample(struct front *front);
void sample_history_free(struct sample_history *history);

/* Appends this server's element of `members`: its stored samples, oldest first, and a current
 * one. */
void history_write_own(struct front *front, struct buf *out);

/* Appends the page /history. Call it when reports_collect returns true for front->histories. */
void history_write(struct front *front, struct buf *out);

#endif
