/*
 * The waits of this server's clients: internals shared by the files that implement waits.h.
 */
#ifndef CLUSTER_WAITS_OWN_WAIT_H
#define CLUSTER_WAITS_OWN_WAIT_H

#include "cluster/node.h"

/*
 *     add ─► UNSENT ─► SENT ──finds nothing──► QUEUED ──time is up──► CHECKED ─► null
 *               ▲                                │                       │
 *               └────────────── offer ───────────┴── there is an element ┘
 */
enum wait_state {
    WAIT_UNSENT,  /* Its command must be sent. */
    WAIT_SENT,    /* The command is in flight. */
    WAIT_QUEUED,  /* The leader knows of the wait, or is about to. */
    WAIT_CHECKED, /* A linearizable read is in flight; then the state decides. */
};

struct own_wait {
    struct hash_node node;
    struct heap_node deadline;
    struct list all;  /* in waits.all */
    struct list link; /* in waits.unsent, paused, untold or ended */
    uint64_t id;
    uint64_t since_ms;
    struct request request;
    struct buf command;
    enum wait_state state;
    bool found_nothing;        /* The command has found nothing so far. */
    bool is_queued;            /* The leader has it in its queue. */
    bool is_timed_out;         /* Its time is up. */
    bool is_final;             /* The client gets the command's reply, whatever it is. */
    bool is_ended;             /* It is in waits.ended. */
    bool meets_wrong_type;     /* The command got WRONGTYPE, perhaps for its destination. */
    bool has_wrong_source;     /* That error was for the source, not the destination. */
    uint32_t key;              /* which key of the command has an element, counted from 0 */
    uint64_t awaited_revision; /* Continue only when this entry is applied. */
    struct buf error;          /* what the client gets */
    struct buf refusal; /* the error to send unless the in-flight command returns an element */
};

/* The errors for a blocked XREADGROUP, as in Redis. */
extern const char wait_lost_stream_text[];
extern const char wait_lost_group_text[];

/* ---- waits.c ---- */

struct own_wait *own_wait_find(const struct waits *waits, uint64_t id);
/* Sets `found_nothing`, and counts the waits that have it. */
void own_wait_set_blocked(struct waits *waits, struct own_wait *wait, bool is_blocked);
/* Moves the wait to one of the lists for its `link`. */
void own_wait_move(struct list *list, struct own_wait *wait);

/* Asks the leader to remove the wait from its queue. This is not needed after an entry that has
 * served the wait. */
void own_wait_forget(struct kvapp_node *node, struct own_wait *wait);
void own_wait_finish(struct waits *waits, struct own_wait *wait, const struct result *result);
void own_wait_fail(struct kvapp_node *node, struct own_wait *wait, int status);
void own_wait_finish_with_error(struct kvapp_node *node, struct own_wait *wait, struct slice text);
/* Ends the wait in the next turn. An empty `text` means that the client has disconnected. */
void own_wait_end(struct kvapp_node *node, struct own_wait *wait, struct slice text);
/* Returns the number of keys that the wait is blocked on. */
uint32_t own_wait_keys(const struct own_wait *wait);

/* ---- wait_command.c ---- */

/* Sends the commands that must be sent, if a leader can take them. After an offer, a command is
 * only sent when this server has applied what was committed by then, because these entries may have
 * revoked the client's permission for the element. */
void waits_send_unsent(struct kvapp_node *node);
/* Marks the wait as timed out, and allows a short time for the leader's reply. */
void own_wait_time_out(struct kvapp_node *node, struct own_wait *wait);
/* As own_wait_time_out, but also checks the current state before the client gets its reply. */
void own_wait_check_at_end(struct kvapp_node *node, struct own_wait *wait);
/* Called right after the entry with the wait's command was applied and returned an error. */
void own_wait_refused(struct kvapp_node *node, struct own_wait *wait);
/* The command or the read of a wait has ended. */
void waits_on_answer(struct caller *caller, const struct request *request,
                     const struct result *result);

/* ---- wait_messages.c ---- */

/* Tells the leader of new waits, and which ones it must forget. */
void waits_tell_untold(struct kvapp_node *node);
void waits_tell_forgotten(struct kvapp_node *node);

#endif
