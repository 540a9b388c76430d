#include "cluster/script_queue/unlogged_messages.h"

#include "base/limits.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/node.h"

#include <stdlib.h>

/* A script whose entry is not applied yet. */
struct publishing_script {
    struct request request;
    struct buf messages;
};

static void on_script_done(struct caller *caller, const struct request *request,
                           const struct result *result)
{
    struct unlogged_messages *unlogged = CONTAINER_OF(caller, struct unlogged_messages, caller);
    struct publishing_script *script = (struct publishing_script *)(uintptr_t)request->id;
    if (result->reply.status == 0) {
        unlogged->publish(caller->node->front, &script->messages);
    }
    script->request.term = request->term;
    script->request.caller->on_done(script->request.caller, &script->request, result);
    buf_done(&script->messages);
    free(script);
}

void unlogged_messages_take(struct unlogged_messages *unlogged, struct buf *messages,
                            struct request *request)
{
    const bool are_logged = unlogged->caller.node->level.used >= LEVEL_MESSAGES &&
                            !MUTATION(unlogged_messages) &&
                            messages->size <= LOGGED_MESSAGES_SIZE_MAX;
    if (messages->size > 0 && !are_logged) {
        struct publishing_script *script = memory_new(1, sizeof *script);
        *script = (struct publishing_script){.request = *request, .messages = *messages};
        *messages = (struct buf){0};
        request->caller = &unlogged->caller;
        request->id = (uintptr_t)script;
    }
}

void unlogged_messages_init(struct unlogged_messages *unlogged, struct kvapp_node *node,
                            messages_publish *publish)
{
    caller_init(&unlogged->caller, node, on_script_done);
    unlogged->caller.has_many_clients = true;
    unlogged->publish = publish;
}

void unlogged_messages_done(struct unlogged_messages *unlogged)
{
    caller_done(&unlogged->caller);
}
