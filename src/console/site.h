/* The console's pages and routes at the HTTP port, and what a server keeps for them. */
#ifndef CONSOLE_SITE_H
#define CONSOLE_SITE_H

#include "server/connections/connections.h"

/* Each is NULL until it is first used. */
struct console_state {
    struct console_session *sessions;  /* sessions.h */
    struct recent_reads *recent_reads; /* browse/read_log.c */
    struct sample_history *history;    /* dashboard/history.c */
};

void console_site_init(struct kvapp_node *node);
void console_site_done(struct kvapp_node *node);

/* ---- tunnel.c ---- */

extern const struct protocol tunnel_protocol;

#endif
