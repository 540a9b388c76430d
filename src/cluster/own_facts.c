#include "cluster/own_facts.h"

#include "base/key_hash.h"
#include "cluster/node.h"
#include "log/data_dir.h"
#include "log/facts.h"

#include <stdio.h>

enum { RETRY_US = 5 * 1000 * 1000 };

typedef void file_step(struct kvapp_node *node, int64_t result);

struct path {
    char text[sizeof((struct node_config *)NULL)->data_dir + sizeof FACTS_WRITE_NAME + 1];
};

static struct path path_of(const struct kvapp_node *node, const char *name)
{
    struct path path;
    (void)snprintf(path.text, sizeof path.text, "%s/%s", node->config.data_dir, name);
    return path;
}

static void on_done(struct io_file_op *op, int64_t result)
{
    struct kvapp_node *node = CONTAINER_OF(op, struct own_facts, op)->node;
    file_step *next = node->facts->next;
    node->facts->next = NULL;
    node->shared.more_work = true;
    next(node, result);
}

static struct io_file_op *then(struct own_facts *facts, file_step *next)
{
    facts->next = next;
    facts->op = (struct io_file_op){.on_done = on_done};
    return &facts->op;
}

static void close_file(struct kvapp_node *node)
{
    io_file_close(node->io, node->facts->file);
    node->facts->file = NULL;
}

/* ---- loading ---- */

static void on_read(struct kvapp_node *node, int64_t result)
{
    struct own_facts *own = node->facts;
    struct facts facts;
    const int err =
        result < 0 ? KV_ERR_IO : facts_decode(slice_of(own->bytes.data, (size_t)result), &facts);
    if (err == 0) {
        own->state_size = facts.state_size;
        own->state_max = facts.state_max;
        own->index_memory = facts.index_memory;
        own->share_size = facts.share_size;
        own_facts_revoke(own, facts.revoked);
    } else {
        TRACE(&node->trace, TRACE_WARN,
              "%s cannot be read (%s): this server gets the revoked keys from its log and from the "
              "other members",
              path_of(node, FACTS_NAME).text,
              result < 0 ? io_error_sentence(result) : kvapp_err_sentence(err));
    }
    own->is_unsaved = err != 0;
    close_file(node);
    buf_done(&own->bytes);
    own->on_loaded(node);
}

static void on_opened_to_read(struct kvapp_node *node, int64_t result)
{
    struct own_facts *facts = node->facts;
    if (result < 0) {
        on_read(node, result);
        return;
    }
    facts->file = facts->op.file;
    io_read(node->io, then(facts, on_read), facts->file, 0,
            buf_reserve(&facts->bytes, FACTS_SIZE_MAX), FACTS_SIZE_MAX);
}

void own_facts_load(struct kvapp_node *node, void (*on_loaded)(struct kvapp_node *node))
{
    node->facts->on_loaded = on_loaded;
    io_open(node->io, then(node->facts, on_opened_to_read), path_of(node, FACTS_NAME).text,
            IO_OPEN_READ_ONLY);
}

/* ---- saving ---- */

static void end_save(struct kvapp_node *node, int64_t result)
{
    struct own_facts *facts = node->facts;
    if (result < 0 && facts->retry_us == 0) {
        TRACE(&node->trace, TRACE_WARN, "%s cannot be written: %s; retrying",
              path_of(node, FACTS_NAME).text, io_error_sentence(result));
    }
    facts->is_unsaved = facts->is_unsaved || result < 0;
    facts->retry_us = result < 0 ? io_now_us(node->io) + RETRY_US : 0;
    close_file(node);
    buf_done(&facts->bytes);
}

/* A server that is closing no longer holds the lock of its directory. */
static bool goes_on(struct kvapp_node *node, int64_t result)
{
    if (result < 0 || node->shared.state >= NODE_CLOSING) {
        end_save(node, result);
        return false;
    }
    return true;
}

static void on_directory_opened(struct kvapp_node *node, int64_t result)
{
    node->facts->file = result < 0 ? NULL : node->facts->op.file;
    if (goes_on(node, result)) {
        io_sync(node->io, then(node->facts, end_save), node->facts->file);
    }
}

static void on_renamed(struct kvapp_node *node, int64_t result)
{
    if (goes_on(node, result)) {
        io_open(node->io, then(node->facts, on_directory_opened), node->config.data_dir,
                IO_OPEN_DIRECTORY);
    }
}

static void on_written(struct kvapp_node *node, int64_t result)
{
    close_file(node);
    if (goes_on(node, result)) {
        io_rename(node->io, then(node->facts, on_renamed), path_of(node, FACTS_WRITE_NAME).text,
                  path_of(node, FACTS_NAME).text);
    }
}

static void on_opened_to_write(struct kvapp_node *node, int64_t result)
{
    struct own_facts *facts = node->facts;
    facts->file = result < 0 ? NULL : facts->op.file;
    facts->part = (struct iovec){.iov_base = facts->bytes.data, .iov_len = facts->bytes.size};
    if (goes_on(node, result)) {
        io_write(node->io, then(facts, on_written), facts->file, 0, &facts->part, 1,
                 IO_WRITE_DURABLE | IO_WRITE_CACHED);
    }
}

void own_facts_step(struct kvapp_node *node)
{
    struct own_facts *own = node->facts;
    if (!own->is_unsaved || own->next != NULL || io_now_us(node->io) < own->retry_us) {
        return;
    }
    const struct facts facts = {own->state_size, own->state_max, own->index_memory,
                                buf_slice(&own->revoked), own->share_size};
    facts_encode(&facts, &own->bytes);
    own->is_unsaved = false;
    io_open(node->io, then(own, on_opened_to_write), path_of(node, FACTS_WRITE_NAME).text,
            IO_OPEN_CREATE);
}

bool own_facts_are_saved(const struct kvapp_node *node)
{
    return node->facts->next == NULL && (!node->facts->is_unsaved || node->facts->retry_us != 0);
}

void own_facts_done(struct own_facts *facts)
{
    buf_done(&facts->revoked);
    buf_done(&facts->bytes);
}

/* ---- changes ---- */

void own_facts_revoke(struct own_facts *facts, struct slice keys)
{
    if (key_set_add(&facts->revoked, keys)) {
        facts->revoked_version++;
        facts->is_unsaved = true;
    }
}

void own_facts_set_sizes(struct own_facts *facts, uint64_t state_size, uint64_t state_max)
{
    facts->is_unsaved =
        facts->is_unsaved || facts->state_size != state_size || facts->state_max != state_max;
    facts->state_size = state_size;
    facts->state_max = state_max;
}

void own_facts_set_share_size(struct own_facts *facts, uint64_t size)
{
    facts->is_unsaved = facts->is_unsaved || facts->share_size >> 20 != size >> 20;
    facts->share_size = size;
}

void own_facts_set_index_memory(struct own_facts *facts, uint64_t size)
{
    facts->is_unsaved = facts->is_unsaved || facts->index_memory != size;
    facts->index_memory = size;
}
