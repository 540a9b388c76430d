/*
 * The waits that the leader knows of, in the order in which it heard of them. If a message about a
 * wait is lost or late, the client waits longer, but no element is lost. See waits.h.
 *
 *     queue, longest first     wait 1 (key a) ─ wait 2 (keys a, b) ─ wait 3 (key b)
 *     waited key a             wait 1 ─ wait 2
 *     waited key b             wait 2 ─ wait 3
 *
 * A key's elements are offered to its first waits, as many to each as its command takes. A wait
 * with several keys gets the first one that has elements left for it (wait_order.c). A wait whose
 * server does not respond to an offer in time keeps its place, but the element is also offered to
 * the next wait. Elements count as soon as the write that adds them is in the leader's log
 * (expected_elements.c).
 */
#ifndef CLUSTER_WAITS_WAIT_QUEUE_H
#define CLUSTER_WAITS_WAIT_QUEUE_H

#include "base/hash_table.h"
#include "cluster/requests/request.h"
#include "cluster/waits/held_replies.h"
#include "wire/peer_frames/waits.h"

struct kvapp_node;
struct store;

struct wait_queue {
    struct kvapp_node *node;
    struct hash_table waits; /* struct queued_wait by id */
    struct hash_table keys;  /* struct waited_key */
    struct list order;       /* struct queued_wait, the longest wait first */
    struct list ready;    /* struct waited_key: keys that may have elements for waiting clients */
    struct list offered;  /* struct queued_wait: offers without a response, the oldest first */
    struct list logged;   /* the same: its command is on the way to the log, or in it */
    uint64_t claim_ms;    /* when waits with CLAIM may find an idle entry; 0: there are none */
    uint64_t term;        /* in which this server leads; 0: the queue is closed */
    uint64_t first_index; /* Entries up to this one are of earlier leaders. */
    bool has_begun;       /* The entries up to first_index are applied. */
    const struct kv *kv;  /* the state machine at the last turn */
    bool notes_written;   /* see kv_journal_switch */
    /* No further elements are expected until this entry is applied: expected_elements.c. */
    uint64_t opaque_index;
    bool has_expected;       /* Elements became expected since wait_queue_serve. */
    size_t move_count;       /* waits that have a destination */
    uint64_t deferred_cause; /* of the list that this call of wait_queue_serve deferred last */
    struct held_replies held;
};

void wait_queue_init(struct wait_queue *queue, struct kvapp_node *node);
void wait_queue_done(struct wait_queue *queue);

/* Adds the wait of a client of the server `from`. */
void wait_queue_add(struct kvapp_node *node, uint64_t from, const struct wait_message *message);

/* The client of a wait has given up. */
void wait_queue_give_up(struct kvapp_node *node, uint64_t id);

/*
 * Leader: checks a blocked client's command before it is logged. If the command would find nothing,
 * replies and returns true, so that an idle wait costs no log entry. `command` is any write.
 */
bool wait_queue_answers(struct kvapp_node *node, const struct request *request,
                        struct slice command);

/* Leader: `command` was staged as the entry `index`. Notes the elements that it will add. */
void wait_queue_staged(struct kvapp_node *node, uint64_t index, struct slice command);

/* The entry `index` was applied. Returns the entry whose elements waiting clients may still get:
 * `index`; or, if `index` has served a wait, the earlier entry that stored the element. 0: no
 * client waits for them. */
uint64_t wait_queue_written(struct kvapp_node *node, uint64_t index);

/* An entry that was to serve a wait is applied. */
void wait_queue_applied(struct kvapp_node *node, uint64_t id, const struct reply *reply);

/* Returns the lowest entry whose elements are being given to waiting clients; UINT64_MAX: there is
 * none. */
uint64_t wait_queue_oldest_cause(const struct wait_queue *queue);

/* Whether a client waits for the key. */
bool wait_queue_has_key(const struct wait_queue *queue, uint8_t database, struct slice key);
/* Whether a client waits for a key that the command may write. */
bool wait_queue_is_written_by(const struct wait_queue *queue, const struct command *command);

/* Called when a connection with server `from` is lost, possibly along with messages. */
void wait_queue_lost(struct kvapp_node *node, uint64_t from);

/* Detects that this server has gained or lost leadership, or has replaced its state machine. */
void wait_queue_update(struct kvapp_node *node);
/* Serves waits whose keys have elements. */
void wait_queue_serve(struct kvapp_node *node);
/* Returns when an offer will be late; UINT64_MAX: there is none. */
uint64_t wait_queue_next_ms(const struct wait_queue *queue);
/* The node stops. */
void wait_queue_stop(struct wait_queue *queue);

/* ---- wait_order.c: what a key has now ---- */

/* Returns how many elements the key has. If its value is not of `type` (enum value_type), returns 0
 * and sets *ret_is_other. */
uint64_t wait_element_count(struct store *store, uint8_t database, struct slice key, unsigned type,
                            bool *ret_is_other);

bool wait_has_type(struct store *store, uint8_t database, struct slice key, unsigned type);

#endif
