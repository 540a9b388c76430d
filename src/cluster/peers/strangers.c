#include "cluster/peers/strangers.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "cluster/feature.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/tls.h"
#include "io/address.h"
#include "io/name_cache.h"
#include "store/encoding/shard_directory.h"
#include "wire/peer_frames/shards.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    FRESH_US = 200 * 1000,        /* Strangers cause at most one lookup of a name in this time. */
    UNUSED_US = 60 * 1000 * 1000, /* after which a name is forgotten */
    LOG_US = 60 * 1000 * 1000,    /* between two log lines about refusals */
    ADDRESS_SHOWN_MAX = 130,
};

struct host_name {
    struct list link; /* in strangers.names */
    struct kvapp_node *node;
    char address[ADDRESS_SIZE_MAX];
    struct lookup lookup;
    bool is_resolving;
    uint64_t resolved_us;
    struct io_addresses addresses;
};

struct strangers {
    struct kvapp_node *node;
    struct buf listed; /* the addresses in --cluster, separated by commas */
    struct list names;
    uint64_t next_log_us;
};

/* A search for the source of a connection among the known hosts. */
struct search {
    const struct inbound *inbound;
    char source[ADDRESS_SIZE_MAX];
    bool is_found;
    bool is_pending;      /* A name is being resolved. */
    struct slice claimed; /* the address in the hello; empty for a link */
    bool is_claim_known;  /* It is that of a known host, */
    bool is_claim_new;    /* whose name does not resolve yet. */
};

/* ---- host names ---- */

static void on_resolved(struct lookup *lookup, const struct io_addresses *addresses, int64_t result)
{
    struct host_name *name = CONTAINER_OF(lookup, struct host_name, lookup);
    struct kvapp_node *node = name->node;
    (void)result;
    name->is_resolving = false;
    name->resolved_us = io_now_us(node->io);
    name->addresses.count = 0;
    if (addresses != NULL) {
        name->addresses = *addresses;
    }
    node->shared.more_work = true;
    if (node->core.raft == NULL) {
        inbound_resume(node); /* There are no turns yet. */
    }
}

static void forget_name(struct host_name *name)
{
    if (name->is_resolving) {
        lookup_cancel(name->node->io, &name->lookup);
    }
    list_remove(&name->link);
    free(name);
}

static void forget_unused_names(struct strangers *strangers)
{
    for (struct list *at = strangers->names.next; at != &strangers->names;) {
        struct host_name *name = CONTAINER_OF(at, struct host_name, link);
        at = at->next;
        if (!name->is_resolving && io_now_us(name->node->io) > name->resolved_us + UNUSED_US) {
            forget_name(name);
        }
    }
}

static struct host_name *find_name(struct strangers *strangers, const char *address)
{
    for (struct list *at = strangers->names.next; at != &strangers->names; at = at->next) {
        struct host_name *name = CONTAINER_OF(at, struct host_name, link);
        if (strcmp(name->address, address) == 0) {
            return name;
        }
    }
    struct host_name *name = memory_new(1, sizeof *name);
    name->node = strangers->node;
    name->lookup.on_done = on_resolved;
    text_copy(name->address, sizeof name->address, slice_of_string(address));
    list_init(&name->link);
    list_push(&strangers->names, &name->link);
    return name;
}

/* Returns false until there is a result from about the time of the hello, or later. An older
 * address may belong to somebody else by now. */
static bool resolve(const struct inbound *inbound, const char *address,
                    struct io_addresses *ret_addresses)
{
    if (address_known(address, ret_addresses)) {
        return true;
    }
    struct host_name *name = find_name(inbound->node->peers->strangers, address);
    if (name->resolved_us != 0 && name->resolved_us + FRESH_US >= inbound->received_us) {
        *ret_addresses = name->addresses;
        return true;
    }
    if (!name->is_resolving) {
        name->is_resolving = true;
        lookup_start(name->node->io, &name->lookup, address);
    }
    return false;
}

/* ---- known hosts ---- */

static void compare(struct search *search, const char *address)
{
    struct io_addresses addresses;
    if (search->is_found || address[0] == '\0') {
        return;
    }
    if (!resolve(search->inbound, address, &addresses)) {
        search->is_pending = true;
        return;
    }
    if (slice_equal(search->claimed, slice_of_string(address))) {
        search->is_claim_known = true;
        search->is_claim_new = addresses.count == 0;
    }
    for (size_t i = 0; i < addresses.count; i++) {
        char text[ADDRESS_SIZE_MAX];
        char host[ADDRESS_SIZE_MAX];
        address_text(&addresses.at[i], text);
        address_host(text, host);
        search->is_found |= strcmp(host, search->source) == 0;
    }
}

static void compare_list(struct search *search, struct slice list)
{
    for (size_t begin = 0, end = 0; list.size > 0 && end <= list.size; end++) {
        if (end == list.size || list.data[end] == ',') {
            char address[ADDRESS_SIZE_MAX];
            text_copy(address, sizeof address, slice_of(list.data + begin, end - begin));
            compare(search, address);
            begin = end + 1;
        }
    }
}

static void compare_members(struct search *search, const struct kvapp_node *node)
{
    const struct raft_membership *members = logged_members(node);
    for (size_t i = 0; i < members->count; i++) {
        compare(search, members->members[i].address);
    }
    const struct shard_directory *directory = features_shard_directory(node);
    for (size_t shard = 0; directory != NULL && shard < directory->count; shard++) {
        for (size_t i = 0; i < directory->rows[shard].member_count; i++) {
            compare(search, directory->rows[shard].members[i].address);
        }
    }
    for (struct list *at = node->peers->inbound.next; at != &node->peers->inbound; at = at->next) {
        const struct inbound *peer = CONTAINER_OF(at, struct inbound, link);
        if (!peer->closing && !peer->is_unverified &&
            peer->introduced_index > raft_membership(node->core.raft)->index) {
            compare_list(search, buf_slice(&peer->introduced));
        }
    }
}

static struct search search_source(const struct inbound *inbound, struct slice claimed)
{
    const struct kvapp_node *node = inbound->node;
    struct search search = {.inbound = inbound, .claimed = claimed};
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(inbound->stream, peer);
    address_host(peer, search.source);
    forget_unused_names(node->peers->strangers);
    if (node->core.raft != NULL) {
        compare_members(&search, node);
    }
    compare_list(&search, buf_slice(&node->peers->strangers->listed));
    compare(&search, node->config.join);
    return search;
}

/* ---- decisions ---- */

static bool is_exempt(const struct inbound *inbound)
{
    const struct kvapp_node *node = inbound->node;
    /* The handshake checks certificates, and refuses plaintext if TLS is required. */
    if (!node->options.protected_mode || io_tls_is_on(inbound->stream) ||
        node->tls->mode == KVAPP_TLS_REQUIRE) {
        return true;
    }
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(inbound->stream, peer);
    return address_is_loopback(peer);
}

static bool is_incarnation_of(const struct kvapp_node *node, uint64_t id, uint64_t incarnation)
{
    const struct raft_member *member = node_member(&node->core, id);
    return member != NULL && incarnation != 0 && member->incarnation == incarnation;
}

/* Such a server needs to hear that it has left. The handshake refuses it with that reason. */
static bool has_left(const struct kvapp_node *node, const struct peer_hello *hello)
{
    char text[REFUSAL_TEXT_SIZE];
    const int err = hello->purpose == PEER_JOIN ? 0 : handshake_check_member(node, hello, text);
    return err == KV_ERR_WRONG_SHARD ||
           (err == KV_ERR_REMOVED && hello->cluster_id == node->cluster_id);
}

static bool is_joining(const struct kvapp_node *node)
{
    return membership_own_index(node->membership) == PEER_NO_MEMBERSHIP;
}

static void explain(const struct search *search, char ret_text[REFUSAL_TEXT_SIZE])
{
    struct kvapp_node *node = search->inbound->node;
    struct strangers *strangers = node->peers->strangers;
    const int size = (int)least(search->claimed.size, ADDRESS_SHOWN_MAX);
    const char *claimed = (const char *)search->claimed.data;
    struct buf text = {0};
    buf_print(&text, "protected mode: %s is not the address of a member. ", search->source);
    if (search->is_claim_known) {
        buf_print(&text, "Check that %.*s resolves to it. ", size, claimed);
    } else if (size > 0) {
        buf_print(&text,
                  "Add a new server with `kvapp client member add N=%.*s`, where N is its id or an "
                  "unused one. ",
                  size, claimed);
    }
    buf_print(&text,
              "Behind NAT, use TLS, or set protected-mode = no if the whole network is trusted");
    text_copy_printable(ret_text, REFUSAL_TEXT_SIZE, buf_slice(&text));
    buf_done(&text);
    if (io_now_us(node->io) >= strangers->next_log_us) {
        strangers->next_log_us = io_now_us(node->io) + LOG_US;
        TRACE(&node->trace, TRACE_WARN, "refused a server: %s", ret_text);
    }
}

/* Sends the refusal that is in the buffer. inbound.c then closes the connection. */
static int send_refusal(struct inbound *inbound)
{
    send_buffer_end(&inbound->out);
    send_buffer_flush(&inbound->out);
    inbound->is_answered = true;
    return FRAME_READER_PAUSE;
}

/* KV_ERR_VERSION makes every release log the text and try again. The stranger gets its own cluster
 * id back, so it neither learns this one nor concludes that it has met another cluster. */
static int refuse_server(struct inbound *inbound, const struct peer_hello *hello,
                         const struct search *search)
{
    if (search->is_claim_new) {
        /* A new pod connects before DNS has its name. It tries again, so nobody needs to warn. */
        inbound->is_answered = true;
        io_timer_set(inbound->node->io, &inbound->deadline, io_now_us(inbound->node->io));
        return FRAME_READER_PAUSE;
    }
    char text[REFUSAL_TEXT_SIZE];
    explain(search, text);
    const struct peer_welcome welcome = {
        .status = KV_ERR_VERSION,
        .cluster_id = hello->cluster_id,
        .id = inbound->node->config.id,
        .text = slice_of_string(text),
    };
    peer_welcome_encode(&welcome, send_buffer_begin(&inbound->out));
    return send_refusal(inbound);
}

int strangers_check(struct inbound *inbound, const struct peer_hello *hello)
{
    const struct kvapp_node *node = inbound->node;
    const bool has_directory = node->core.raft != NULL;
    inbound->is_unverified = false;
    if (is_exempt(inbound) ||
        (has_directory &&
         (is_incarnation_of(node, hello->from, hello->incarnation) || has_left(node, hello)))) {
        return 0;
    }
    const struct search search = search_source(inbound, hello->address);
    if (search.is_found) {
        return 0;
    }
    if (search.is_pending) {
        return FRAME_READER_RETRY;
    }
    if (hello->purpose == PEER_JOIN) {
        const bool is_loading = !has_directory && !node->peers->admission.is_asking;
        return is_loading ? FRAME_READER_RETRY : refuse_server(inbound, hello, &search);
    }
    if (!has_directory) {
        return 0; /* The handshake only notes who has called, and waits for the data directory. */
    }
    if (!is_joining(node)) {
        return refuse_server(inbound, hello, &search);
    }
    inbound->is_unverified = node->core.leader == 0 || node->core.leader == hello->from;
    return inbound->is_unverified ? 0 : FRAME_READER_RETRY;
}

int strangers_check_link(struct inbound *inbound)
{
    if (is_exempt(inbound)) {
        return 0;
    }
    const struct search search = search_source(inbound, slice_of_string(""));
    if (search.is_found) {
        return 0;
    }
    if (search.is_pending || inbound->node->core.raft == NULL) {
        return FRAME_READER_RETRY;
    }
    char text[REFUSAL_TEXT_SIZE];
    explain(&search, text);
    const struct shard_hello hello = {.level = LEVEL_NEWEST, .refusal = slice_of_string(text)};
    shard_hello_encode(&hello, send_buffer_begin(&inbound->out));
    return send_refusal(inbound);
}

bool strangers_must_leave(struct inbound *inbound)
{
    const struct kvapp_node *node = inbound->node;
    if (is_incarnation_of(node, inbound->from, inbound->incarnation)) {
        inbound->is_unverified = false;
    }
    return inbound->is_unverified &&
           (!is_joining(node) || (node->core.leader != 0 && node->core.leader != inbound->from));
}

/* ---- lifetime ---- */

struct strangers *strangers_new(struct kvapp_node *node)
{
    struct strangers *strangers = memory_new(1, sizeof *strangers);
    strangers->node = node;
    list_init(&strangers->names);
    struct address_walk walk = {.text = node->options.cluster};
    for (const char *address; (address = address_walk_next(&walk)) != NULL;) {
        buf_print(&strangers->listed, "%s,", address);
    }
    return strangers;
}

void strangers_stop(struct strangers *strangers)
{
    for (struct list *at = strangers->names.next; at != &strangers->names;) {
        struct host_name *name = CONTAINER_OF(at, struct host_name, link);
        at = at->next;
        forget_name(name);
    }
}

void strangers_free(struct strangers *strangers)
{
    strangers_stop(strangers);
    buf_done(&strangers->listed);
    free(strangers);
}
