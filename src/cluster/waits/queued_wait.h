/*
 * The waits and their keys in the leader's queue: internals shared by the files that implement
 * wait_queue.h.
 */
#ifndef CLUSTER_WAITS_QUEUED_WAIT_H
#define CLUSTER_WAITS_QUEUED_WAIT_H

#include "cluster/node.h"
#include "cluster/waits/wait_queue.h"
#include "store/commands/waits.h"

#define NO_CAUSE UINT64_MAX /* No reply is held for the wait (held_replies.h). */

/* The type of a waited_key that only stands for the destination of moves such as BLMOVE. */
enum { TYPE_DESTINATION = UINT8_MAX };

/* How far the waits of a key have been served. It is kept while another key is served first. */
struct key_cursor {
    struct list *at; /* in waited_key.waits; NULL: begin with the longest wait */
    uint64_t left;   /* elements left over by the waits before `at` */
    bool is_next;    /* All waits before `at` have sent their commands. */
};

/*
 * A key for which clients wait. A stream has no waits itself, but a child for each kind of reader
 * (struct group_reader). All waits of a child get the same result, so serving it takes constant
 * time.
 */
struct waited_key {
    struct hash_node node;
    struct waited_key *parent; /* of a child; else NULL */
    struct list children;      /* of a stream: waited_key.sibling */
    struct list sibling;
    uint64_t reader_hash; /* of a child; else 0 */
    struct list waits;    /* struct key_link */
    struct list *last;    /* the newest link in `waits`, or the list itself */
    struct list ready;    /* in wait_queue.ready */
    uint64_t cause; /* while the key is in wait_queue.ready: the first entry that may have given it
                       elements */
    uint64_t newest_cause; /* the last such entry */
    struct key_cursor cursor;
    bool is_deferred; /* in this call of wait_queue_serve: see wait_order.c */
    size_t count;     /* of `waits`; for a destination, of its moves */
    size_t shared;    /* waits that have other keys, too; a stream counts those of its children */
    uint64_t wanted;  /* elements that all waits together would take */
    size_t parked;    /* waits whose commands are parked */
    struct buf expected;     /* writes that will add elements: expected_elements.c */
    uint64_t expected_count; /* of their elements */
    uint8_t database;
    uint8_t type; /* of the value that has elements (enum value_type) */
    uint32_t size;
    uint8_t bytes[];
};

struct key_link {
    struct list link; /* in waited_key.waits */
    struct waited_key *key;
    struct queued_wait *wait;
};

struct queued_wait {
    struct hash_node node;
    struct list order; /* in wait_queue.order */
    uint64_t id;
    uint64_t from; /* the server whose client waits */
    uint64_t since_ms;
    struct buf command;
    uint64_t count; /* the most elements that its command takes */
    uint64_t takes; /* while it is served: how many it removes from the key, at most */
    struct waited_key *destination; /* of a move; else NULL */
    struct group_reader reader;     /* of an XREADGROUP */
    struct list serving;            /* in wait_queue.offered or wait_queue.logged */
    uint64_t cause;                 /* the entry for which it is being served, or NO_CAUSE */
    uint64_t late_ms;               /* when the offer will be late */
    struct waited_key *served_key;  /* the key that has an element for this wait */
    bool is_served;                 /* An offer or a log entry is in flight. */
    bool is_late;                   /* The offer was not answered in time. */
    bool is_parked;                 /* The command has arrived, but longer waits come first. */
    struct request request;         /* of the parked command */
    struct buf parked;              /* the bytes of the parked command */
    size_t key_count;
    struct key_link keys[];
};

/* Returns NULL if no client waits for such a value at the key. */
struct waited_key *waited_key_find(const struct wait_queue *queue, uint8_t database, unsigned type,
                                   struct slice key);

/* The key may have elements for waiting clients, perhaps since the entry `cause`. */
void waited_key_mark(struct wait_queue *queue, struct waited_key *key, uint64_t cause);
/* Returns how many elements the logged writes that are not applied yet will add to the key. If
 * there are any, the oldest of these writes becomes a cause of the key. */
uint64_t waited_key_expect(const struct kvapp_node *node, struct waited_key *key);
/* Marks all keys of a wait. */
void queued_wait_mark(struct wait_queue *queue, struct queued_wait *wait, uint64_t cause);

struct queued_wait *queued_wait_find(const struct wait_queue *queue, uint64_t id);
struct queued_wait *queued_wait_new(struct kvapp_node *node, uint64_t from,
                                    const struct wait_message *message);
/* Removes the wait. The waits after it may get its elements. */
void queued_wait_remove(struct wait_queue *queue, struct queued_wait *wait);

/* The wait is being served from the key, until queued_wait_end. */
void queued_wait_begin(struct wait_queue *queue, struct queued_wait *wait, struct waited_key *key);
void queued_wait_end(struct queued_wait *wait);
/* Ends an attempt that has not served the wait, so that its keys are offered again. */
void queued_wait_reset(struct wait_queue *queue, struct queued_wait *wait);

/* Keeps the command of a waiting client until the clients that have waited longer have their
 * elements. So elements go out in the order of the waits, even if some servers respond to their
 * offers slowly. */
void queued_wait_park(struct queued_wait *wait, const struct request *request,
                      struct slice command);
void queued_wait_unpark(struct queued_wait *wait);

/* ---- wait_order.c ---- */

/* Returns how many elements the key has, including expected ones. Returns 0
 * if the key has another type. */
uint64_t waited_key_count(struct kvapp_node *node, struct waited_key *key);
/* Returns the most elements that the wait's command would remove from its key now. A move removes
 * none if its destination is the source, or has the wrong type. */
uint64_t wait_order_takes(struct kvapp_node *node, const struct queued_wait *wait);
/* Returns a key that the client named before this one, and whose elements are yet to be offered; or
 * NULL. */
struct waited_key *wait_order_preferred(struct kvapp_node *node, const struct key_link *link);
/* Whether the key must be deferred at this wait, because of a move or of another stream. */
bool wait_order_follows_move(const struct wait_queue *queue, const struct key_link *link);
bool wait_order_follows_stream(const struct key_link *link);

#endif
