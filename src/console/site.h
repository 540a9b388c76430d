/* The console's pages and routes at the HTTP port, and what a server keeps for them. */
#ifndef CONSOLE_SITE_H
#define CONSOLE_SITE_H

struct kvapp_node;

/* Each is NULL until it is first used. */
struct console_state {
    struct console_session *sessions;  /* sessions.h */
    struct recent_reads *recent_reads; /* browse/read_log.h */
    struct sample_history *history;    /* dashboard/history.h */
};

void console_site_init(struct kvapp_node *node);
void console_site_done(struct kvapp_node *node);

#endif
