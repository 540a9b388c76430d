/* Decides which wait gets which element: see wait_queue.h. */
#include "base/amounts.h"
#include "cluster/cluster_clock.h"
#include "cluster/interface/submit.h"
#include "cluster/node.h"
#include "cluster/waits/queued_wait.h"
#include "cluster/waits/waits.h"
#include "store/commands/call.h"
#include "store/commands/waits.h"
#include "store/encoding/reply_value.h"
#include "store/tree/item.h"

/* A server that has sent nothing for this many heartbeats may hang. On a busy machine it may only
 * be slow. */
enum { SILENT_HEARTBEATS = 6 };

/* ---- serving ---- */

/* Whether the server has sent nothing for some time, so it may not answer an offer either. */
static bool is_silent(const struct kvapp_node *node, uint64_t id)
{
    struct peer_view peer;
    const uint64_t silent_us =
        1000 * SILENT_HEARTBEATS * (uint64_t)node->config.timing.heartbeat_ms;
    return id != node->config.id && shared_find_peer(&node->shared, id, &peer) &&
           peer.heard_us + silent_us < io_now_us(node->io);
}

/* Tells the wait's server what has happened to the key. Does nothing if that server cannot get
 * messages: when it is connected again, it sends its waits again. */
static void offer(struct kvapp_node *node, const struct key_link *link,
                  enum wait_offer_reason reason)
{
    struct queued_wait *wait = link->wait;
    const struct wait_offer message = {
        .id = wait->id, .key = (uint32_t)(link - wait->keys), .reason = reason};
    if (wait->from == node->config.id) {
        queued_wait_begin(&node->waits->queue, wait, link->key);
        waits_offered(node, &message);
    } else {
        struct send_buffer *out = shared_send_buffer(&node->shared, wait->from);
        if (out == NULL) {
            return;
        }
        queued_wait_begin(&node->waits->queue, wait, link->key);
        wait_offer_encode(&message, send_buffer_begin(out));
        send_buffer_end(out);
    }
    wait->late_ms = shared_now_ms(&node->shared) +
                    SILENT_HEARTBEATS * (uint64_t)node->config.timing.heartbeat_ms;
    if (is_silent(node, wait->from)) {
        wait->is_late = true; /* If it answers, it may still get an element. */
        wait->cause = NO_CAUSE;
        list_remove(&wait->serving);
    }
}

/* Whether the wait is about to take an element of the key. */
static bool is_taking(const struct queued_wait *wait, const struct waited_key *key)
{
    return wait->is_served && !wait->is_late && wait->served_key == key;
}

/* Whether the wait's command for the key is still to come. */
static bool is_awaited(const struct queued_wait *wait, const struct waited_key *key)
{
    return is_taking(wait, key) && !wait->is_parked && !list_empty(&wait->serving) &&
           wait->late_ms != 0;
}

static void submit_parked(struct queued_wait *wait)
{
    queued_wait_unpark(wait);
    wait->late_ms = 0;
    submit_here(&wait->request, buf_slice(&wait->parked));
}

/* Whether the client has named the key before, so that its wait has two adjacent links. */
static bool is_repeated(const struct key_link *link)
{
    return link->link.prev != &link->key->waits &&
           CONTAINER_OF(link->link.prev, struct key_link, link)->wait == link->wait;
}

/* Offers the key to the wait, or defers the key. Returns a key that must be served first, or NULL.
 */
static struct waited_key *offer_in_order(struct kvapp_node *node, const struct key_link *link)
{
    const uint64_t from = link->wait->from;
    if (from != node->config.id && shared_send_buffer(&node->shared, from) == NULL) {
        return NULL; /* The client's server is disconnected, so the key must not wait for it. */
    }
    struct waited_key *preferred = wait_order_preferred(node, link);
    if (wait_order_follows_move(&node->waits->queue, link) ||
        (preferred != NULL && preferred->is_deferred)) {
        link->key->is_deferred = true;
        return NULL;
    }
    if (preferred == NULL) {
        offer(node, link, OFFER_ELEMENT);
    }
    return preferred;
}

/* Serves as many waits for the key as it has elements. Returns a key that must be served before
 * this one continues, or NULL. */
static struct waited_key *serve_key(struct kvapp_node *node, struct waited_key *key)
{
    struct key_cursor cursor = key->cursor;
    key->cursor.at = NULL;
    if (cursor.at == NULL) {
        cursor = (struct key_cursor){.at = key->waits.next, .is_next = true};
        cursor.left = waited_key_count(node, key);
        /* An empty key keeps its place among the ready keys if a move may still fill it. */
        const struct key_link *first = CONTAINER_OF(cursor.at, struct key_link, link);
        key->is_deferred = cursor.left == 0 && wait_order_follows_move(&node->waits->queue, first);
    }
    for (; cursor.at != &key->waits && (cursor.left > 0 || key->parked > 0);
         cursor.at = cursor.at->next) {
        const struct key_link *link = CONTAINER_OF(cursor.at, struct key_link, link);
        struct queued_wait *wait = link->wait;
        if (is_repeated(link)) {
            continue;
        }
        if (wait->is_parked && wait->served_key == key && cursor.is_next) {
            submit_parked(wait);
        } else if (!wait->is_served && cursor.left > 0) {
            struct waited_key *preferred = offer_in_order(node, link);
            if (preferred != NULL) {
                key->cursor = cursor;
                return preferred;
            }
        }
        cursor.is_next = cursor.is_next && !is_awaited(wait, key);
        cursor.left = key->is_deferred ? 0 : minus(cursor.left, is_taking(wait, key) * wait->takes);
    }
    return NULL;
}

/* Notes when a client of XREADGROUP with CLAIM may find an entry that has become idle. */
static void plan_claim(struct kvapp_node *node, uint64_t pause_ms)
{
    const uint64_t claim_ms = shared_now_ms(&node->shared) + pause_ms;
    if (node->waits->queue.claim_ms == 0 || claim_ms < node->waits->queue.claim_ms) {
        node->waits->queue.claim_ms = claim_ms;
    }
}

static void mark_claims(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits->queue;
    if (queue->claim_ms == 0 || queue->claim_ms > shared_now_ms(&node->shared)) {
        return;
    }
    queue->claim_ms = 0;
    for (struct list *at = queue->order.next; at != &queue->order; at = at->next) {
        struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, order);
        if (wait->reader.claims) {
            queued_wait_mark(queue, wait, NO_CAUSE); /* Serving it plans its next claim. */
        }
    }
}

/* One consumer gets all new entries of a group, so one wait is served at a time. All of them learn
 * that the stream or the group is gone. `key` is the child of a stream. */
static void serve_stream(struct kvapp_node *node, struct waited_key *key)
{
    static const enum wait_offer_reason reasons[] = {
        [GROUP_HAS_ENTRIES] = OFFER_ELEMENT,
        [GROUP_LOST_STREAM] = OFFER_LOST_STREAM,
        [GROUP_LOST] = OFFER_LOST_GROUP,
    };
    const struct queued_wait *first = CONTAINER_OF(key->waits.next, struct key_link, link)->wait;
    uint64_t pause_ms = 0;
    enum group_state state = features_waits()->group_state(kv_store(node_kv(node)), &first->reader,
                                                           slice_of(key->bytes, key->size),
                                                           cluster_clock_now_ms(node), &pause_ms);
    if (state == GROUP_HAS_NOTHING && waited_key_expect(node, key) > 0) {
        state = GROUP_HAS_ENTRIES;
    }
    if (pause_ms != 0) {
        plan_claim(node, pause_ms);
    }
    for (struct list *at = key->waits.next; state != GROUP_HAS_NOTHING && at != &key->waits;
         at = at->next) {
        const struct key_link *link = CONTAINER_OF(at, struct key_link, link);
        if (!link->wait->is_served) {
            if (state == GROUP_HAS_ENTRIES && wait_order_follows_stream(link)) {
                key->is_deferred = true;
                return;
            }
            offer(node, link, reasons[state]);
        }
        if (state == GROUP_HAS_ENTRIES && is_taking(link->wait, key)) {
            /* With COUNT, it may leave entries for the next consumer. The replies to older writes
             * need not wait for that, or a busy stream would hold them forever. */
            key->is_deferred = key->count > 1;
            key->cause = key->cause == NO_CAUSE ? NO_CAUSE : key->newest_cause;
            return;
        }
    }
}

/* A wait whose server does not answer keeps its place, but others may take the element. */
static void expire_offers(struct kvapp_node *node)
{
    while (!list_empty(&node->waits->queue.offered)) {
        struct queued_wait *wait =
            CONTAINER_OF(node->waits->queue.offered.next, struct queued_wait, serving);
        const uint64_t cause = wait->cause;
        if (wait->late_ms > shared_now_ms(&node->shared)) {
            break;
        }
        list_remove(&wait->serving);
        wait->is_late = true;
        wait->cause = NO_CAUSE;
        queued_wait_mark(&node->waits->queue, wait, cause);
    }
}

uint64_t wait_queue_next_ms(const struct wait_queue *queue)
{
    const struct list *offered = &queue->offered;
    const uint64_t late_ms =
        list_empty(offered) ? UINT64_MAX
                            : CONTAINER_OF(offered->next, struct queued_wait, serving)->late_ms;
    return queue->claim_ms != 0 && queue->claim_ms < late_ms ? queue->claim_ms : late_ms;
}

/* ---- commands of waiting clients ---- */

/* Whether the key has more elements than the longer waits will take. */
static bool has_element_for(struct kvapp_node *node, uint8_t database, unsigned type,
                            struct slice bytes, const struct queued_wait *wait)
{
    bool is_other = false;
    uint64_t left = wait_element_count(kv_store(node_kv(node)), database, bytes, type, &is_other);
    const struct waited_key *key = waited_key_find(&node->waits->queue, database, type, bytes);
    if (is_other || key == NULL || wait != NULL || left > key->wanted) {
        return is_other || left > 0; /* The client of a key with another type gets an error. */
    }
    for (const struct list *at = key->waits.next; at != &key->waits && left > 0; at = at->next) {
        const struct queued_wait *other = CONTAINER_OF(at, struct key_link, link)->wait;
        if (is_taking(other, key) || (!other->is_served && !is_silent(node, other->from))) {
            left = minus(left, other->count);
        }
    }
    return left > 0;
}

static bool finds_something(struct kvapp_node *node, const struct command *command,
                            struct slice bytes, const struct queued_wait *wait)
{
    const struct command_row *row = call_row(command->number);
    struct command_keys keys;
    struct slice key;
    if (wait != NULL && wait->served_key != NULL && waited_key_expect(node, wait->served_key) > 0) {
        return true;
    }
    if (row->waits_for == TYPE_STREAM) {
        return features_waits()->can_read_group(kv_store(node_kv(node)), bytes,
                                                cluster_clock_now_ms(node));
    }
    size_t left = command_waited_keys(command);
    for (command_keys_begin(&keys, command); left > 0 && command_keys_next(&keys, &key); left--) {
        if (has_element_for(node, keys.database, row->waits_for, key, wait)) {
            return true;
        }
    }
    return false;
}

/* Whether it is a call that names a wait. Most calls have no `last`. */
static bool names_wait(struct slice bytes, struct command *ret_command)
{
    const unsigned flags = bytes.data[1] | (unsigned)bytes.data[2] << 8;
    return (flags & COMMAND_LAST) != 0 && command_decode(bytes, ret_command) == 0 &&
           ret_command->last != 0 && command_has(ret_command, ROW_WRITES | ROW_BLOCKING);
}

/* Whether this is the longest wait for the key. */
static bool is_first(const struct queued_wait *wait, const struct waited_key *key)
{
    return CONTAINER_OF(key->waits.next, struct key_link, link)->wait == wait;
}

/* A waiting client's server sent this command, mostly in answer to an offer. Returns true if the
 * command is parked until longer waits have their elements. */
static bool take_command(struct wait_queue *queue, struct queued_wait *wait,
                         const struct request *request, struct slice bytes)
{
    struct waited_key *key = wait->served_key;
    const bool is_answer = key != NULL && key->type != TYPE_STREAM && wait->late_ms != 0;
    wait->is_served = true;
    wait->is_late = false;
    list_remove(&wait->serving);
    list_push(&queue->logged, &wait->serving);
    if (is_answer) { /* Commands that are parked behind this one may go on. */
        waited_key_mark(queue, key, NO_CAUSE);
    }
    if (is_answer && !wait->is_parked && !is_first(wait, key)) {
        queued_wait_park(wait, request, bytes);
        queue->node->shared.more_work = true;
        return true;
    }
    wait->late_ms = 0;
    return false;
}

/* The server lets a marker follow the commands that it has sent, and will send those again that are
 * not in the log before it (cluster/peers/forwarding/forward.h). */
static void refuse_parked(struct kvapp_node *node, uint64_t from)
{
    struct list *next;
    for (struct list *at = node->waits->queue.logged.next; at != &node->waits->queue.logged;
         at = next) {
        struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, serving);
        next = at->next;
        if (wait->is_parked && wait->from == from) {
            queued_wait_reset(&node->waits->queue, wait);
        }
    }
}

bool wait_queue_answers(struct kvapp_node *node, const struct request *request, struct slice bytes)
{
    struct wait_queue *queue = &node->waits->queue;
    struct command command;
    if (operation_is_purge(bytes.data[0]) && request->context != 0) {
        refuse_parked(node, request->context);
    }
    if (queue->term == 0 || !names_wait(bytes, &command)) {
        return false;
    }
    struct queued_wait *wait = queued_wait_find(queue, (uint64_t)command.last);
    if (!kv_is_suspended(node_kv(node)) && !finds_something(node, &command, bytes, wait)) {
        if (wait != NULL) {
            queued_wait_reset(&node->waits->queue, wait);
        }
        const struct result nothing = waits_nothing(node_kv(node));
        request_finish(request, &nothing);
        return true;
    }
    return wait != NULL && take_command(queue, wait, request, bytes);
}

/* ---- entries ---- */

static bool is_stream_lost(struct kvapp_node *node, const struct waited_key *key)
{
    return !wait_has_type(kv_store(node_kv(node)), key->database, slice_of(key->bytes, key->size),
                          TYPE_STREAM);
}

/* The next entry may create a deleted stream again, so its consumers must be told now. */
static void stream_written(struct kvapp_node *node, struct waited_key *stream, uint64_t cause)
{
    const bool is_lost = is_stream_lost(node, stream);
    for (struct list *at = stream->children.next; at != &stream->children; at = at->next) {
        struct waited_key *key = CONTAINER_OF(at, struct waited_key, sibling);
        waited_key_mark(&node->waits->queue, key, cause);
        for (struct list *one = key->waits.next; is_lost && one != &key->waits; one = one->next) {
            offer(node, CONTAINER_OF(one, struct key_link, link), OFFER_LOST_STREAM);
        }
    }
}

static bool has_something(struct kvapp_node *node, const struct waited_key *key)
{
    bool is_other = false;
    return key->type == TYPE_STREAM ||
           wait_element_count(kv_store(node_kv(node)), key->database,
                              slice_of(key->bytes, key->size), key->type, &is_other) > 0;
}

/* A command such as SWAPDB may have written every key. Empty keys do not become ready, since that
 * would change the order in which moves fill them. */
static void all_written(struct kvapp_node *node, uint64_t cause)
{
    for (struct list *at = node->waits->queue.order.next; at != &node->waits->queue.order;
         at = at->next) {
        struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, order);
        for (const struct key_link *link = wait->keys; link < wait->keys + wait->key_count;
             link++) {
            if (has_something(node, link->key)) {
                waited_key_mark(&node->waits->queue, link->key, cause);
            }
            if (link->key->type == TYPE_STREAM && is_stream_lost(node, link->key)) {
                offer(node, link, OFFER_LOST_STREAM);
            }
        }
    }
}

static bool is_served_from(const struct queued_wait *wait, const struct waited_key *key)
{
    return wait->served_key != NULL && (wait->served_key == key || wait->served_key->parent == key);
}

uint64_t wait_queue_written(struct kvapp_node *node, uint64_t index)
{
    struct reader reader = reader_of(kv_journal_take(node_kv(node), JOURNAL_ELEMENTS));
    const struct queued_wait *served =
        reader.left == 0 ? NULL
                         : queued_wait_find(&node->waits->queue, kv_served_wait(node_kv(node)));
    const uint64_t cause = served != NULL && served->cause != NO_CAUSE ? served->cause : index;
    bool is_waited = false;
    while (reader.left > 0) {
        const uint8_t database = reader_u8(&reader);
        const struct slice bytes = reader_sized(&reader);
        static const unsigned types[] = {TYPE_LIST, TYPE_SORTED_SET, TYPE_STREAM};
        for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
            struct waited_key *key =
                waited_key_find(&node->waits->queue, database, types[i], bytes);
            /* What serves a wait only takes something from its key. */
            if (key == NULL || (served != NULL && is_served_from(served, key))) {
                continue;
            }
            if (types[i] == TYPE_STREAM) {
                stream_written(node, key, cause);
            } else {
                waited_key_mark(&node->waits->queue, key, cause);
            }
            is_waited = is_waited || has_something(node, key);
        }
        if (database == WRITTEN_ALL) {
            all_written(node, cause);
            is_waited = true;
        }
    }
    return is_waited ? cause : 0;
}

void wait_queue_applied(struct kvapp_node *node, uint64_t id, const struct reply *reply)
{
    const bool is_served = !reply_is_null(reply);
    struct queued_wait *wait = queued_wait_find(&node->waits->queue, id);
    if (wait != NULL && is_served) {
        /* After an error the element is still there, and its writer waits for the next client. */
        const bool has_taken = reply->status == 0 && !reply_is_error(reply);
        wait->cause = has_taken ? NO_CAUSE : wait->cause;
        queued_wait_remove(&node->waits->queue, wait);
    } else if (wait != NULL) {
        queued_wait_reset(&node->waits->queue, wait);
    }
}

/* ---- the turn ---- */

static void put_first(struct list *list, struct waited_key *key)
{
    list_remove(&key->ready);
    list_push(list->next, &key->ready);
}

/* Serves the ready keys in their order. Deferred keys stay ready. */
static void serve_ready(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits->queue;
    struct list deferred;
    list_init(&deferred);
    queue->deferred_cause = NO_CAUSE;
    for (struct list *at = list_pop(&queue->ready); at != NULL; at = list_pop(&queue->ready)) {
        struct waited_key *key = CONTAINER_OF(at, struct waited_key, ready);
        struct waited_key *preferred = NULL;
        if (key->type == TYPE_STREAM) {
            serve_stream(node, key);
        } else {
            preferred = serve_key(node, key);
            queue->deferred_cause = key->is_deferred ? key->cause : queue->deferred_cause;
        }
        if (preferred != NULL) {
            put_first(&queue->ready, key);
            put_first(&queue->ready, preferred);
        } else if (key->is_deferred) {
            list_remove(&key->ready);
            list_push(&deferred, &key->ready);
        }
    }
    for (struct list *at = deferred.next; at != &deferred; at = at->next) {
        CONTAINER_OF(at, struct waited_key, ready)->is_deferred = false;
    }
    list_move(&queue->ready, &deferred);
}

void wait_queue_serve(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits->queue;
    /* Until it has begun, an entry of an earlier leader may still serve a wait. */
    const bool is_used = queue->has_begun && !list_empty(&queue->order);
    queue->has_expected = false;
    if (is_used != queue->notes_written) {
        queue->notes_written = is_used;
        kv_journal_switch(node_kv(node), JOURNAL_ELEMENTS, is_used);
    }
    if (!is_used) {
        queue->claim_ms = 0;
        return;
    }
    expire_offers(node);
    mark_claims(node);
    serve_ready(node);
}
