/*
 * A complete server: assembles the modules, and runs the event loop.
 */
#ifndef SERVER_SERVER_H
#define SERVER_SERVER_H

#include "cluster/requests/request.h"
#include "io/io.h"
#include "server/admin_reset.h"
#include "server/configured_settings.h"
#include "server/defragment.h"
#include "server/readiness.h"
#include "server/trust.h"

struct kvapp_node_options;

enum { HTTP_PORT_OFFSET = 2000 }; /* default HTTP port minus the peer port */

struct server_state {
    struct io_timer wake;
    struct io_signal signal;
    struct io_timer listen_again;   /* set while an address of this server does not exist yet */
    size_t ports_open;              /* how many of the ports for members and clients are open */
    uint32_t browser_port;          /* the second HTTP port, if browsers refuse the first one */
    const char *everywhere;         /* "0.0.0.0" or "[::]" to listen at, or NULL: see own_name.c */
    bool lacks_browser_port;        /* Browsers refuse the HTTP port, and no other port is free. */
    bool is_on_network;             /* A port for members or clients has a non-loopback address. */
    bool has_passed_protected_mode; /* See protected_mode.h. */
    bool signal_started;
    bool owns_io;
    bool in_step;      /* The application's callbacks are being called. */
    bool joining;      /* Storage is being closed; then the server asks which cluster to join. */
    bool drained_late; /* The time for draining is up, and the last replies are being sent. */
    uint64_t drain_until_us;
    uint64_t next_turn_us;  /* the earliest time of the next turn; demo timing modes only */
    struct caller embedder; /* the application that embeds this server: kvapp_node_propose */
    struct configured_settings configured;
    struct admin_reset admin_reset;
    struct trust trust;
    struct defragment defragment;
    struct readiness readiness;
};

/* As kvapp_node_new, but uses the caller's `io`, which the caller frees. NULL: the server creates
 * its own. */
int node_new_on(struct io *io, const struct kvapp_node_options *options, char *error,
                size_t error_size, struct kvapp_node **ret_node);

/* ---- last_admin.c ---- */
void last_admin_step(struct kvapp_node *node);

/* ---- parts.c: each function calls the matching hook of every part ---- */
void parts_step(struct kvapp_node *node);
uint64_t parts_wake_us(struct kvapp_node *node);
bool parts_are_drained(const struct kvapp_node *node);
void parts_stop(struct kvapp_node *node);

/* ---- ports.c ---- */
/* Listens on all ports. Returns 0; or an error, with a sentence for the user. If an address does
 * not exist yet, the `listen_again` timer retries, and opens the storage afterwards. */
int server_listen(struct kvapp_node *node, char *error, size_t error_size);
/* Closes the default HTTP port, or moves the one for browsers, if a new member on this machine
 * needs it. */
void server_check_http_port(struct kvapp_node *node);

/* ---- own_name.c ---- */
/* Logs a warning if this server's name resolves only to addresses that other members cannot reach,
 * and sets `everywhere` if listening on all addresses fixes that. */
void own_name_check(struct kvapp_node *node, const struct io_addresses *addresses);
/* Returns another listed member whose address belongs to this machine, or NULL. */
const struct listed_member *own_name_other_member(struct kvapp_node *node);

/* ---- recovery.c ---- */
void server_open_storage(struct kvapp_node *node);

/* ---- turn.c ---- */
void node_turn(struct kvapp_node *node);
/* Closes everything; the node has ended when all of it is closed. */
void server_close(struct kvapp_node *node);

#endif
