/* What the headers of 4b95f18 added to those of bd824df, used as by a program of that time. */
#include "program.h"

#include <kvapp/raft.h>

#include <stdatomic.h>
#include <string.h>

/* ---- numbers, and initialisers by place ---- */

static void check_numbers(void)
{
    EXPECT(KVAPP_ACTIVITY_KEY == 0 && KVAPP_ACTIVITY_PREFIX == 1 && KVAPP_ACTIVITY_CLIENT == 2);
    EXPECT(KVAPP_ACTIVITY_REDIS_COMMAND == 3 && KVAPP_ACTIVITY_NATIVE_COMMAND == 4);
    EXPECT(KVAPP_ACTIVITY_LARGE_KEY == 5);
    EXPECT(KVAPP_REDIS_BOTH == 0 && KVAPP_REDIS_CLUSTER == 1 && KVAPP_REDIS_STANDALONE == 2);
    EXPECT(KVAPP_REDIS_ACTUAL == 0 && KVAPP_REDIS_MASTER == 1);
    EXPECT(KVAPP_DEBUG_NO == 0 && KVAPP_DEBUG_YES == 1 && KVAPP_DEBUG_LOCAL == 2);
}

static void check_places_of_activity(void)
{
    const struct kvapp_activity_entry entry = {KVAPP_ACTIVITY_PREFIX, 2, {3, 4}, "user:", 5};
    EXPECT(entry.kind == KVAPP_ACTIVITY_PREFIX && entry.database == 2 && entry.numbers[1] == 4);
    EXPECT(entry.name != NULL && entry.name_size == 5);
    const struct kvapp_activity all = {"a:1", 2, "error", 3, 4, 5, 6, 7, 8, 9, 1, &entry};
    EXPECT(all.address[0] == 'a' && all.status == 2 && all.error[0] == 'e' && all.id == 3);
    EXPECT(all.time_us == 4 && all.window_us == 5 && all.reads == 6 && all.writes == 7);
    EXPECT(all.keys == 8 && all.visited == 9 && all.count == 1 && all.entries == &entry);
}

void check_places_4b95f18(void)
{
    check_numbers();
    check_places_of_activity();
    const struct kvapp_step step = {"committed", 2};
    EXPECT(step.text[0] == 'c' && step.after_us == 2);
    const struct kvapp_unwritten unwritten = {1, 2, "full"};
    EXPECT(unwritten.missing == 1 && unwritten.waiting_ms == 2 && unwritten.cause[0] == 'f');
    const struct raft_config raft = {.first_leader_needs_all = true};
    EXPECT(raft.first_leader_needs_all && !raft.lease);
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    EXPECT(!node.replace_lost && node.redis_mode == KVAPP_REDIS_BOTH);
    EXPECT(node.redis_role == KVAPP_REDIS_ACTUAL && node.debug_command == KVAPP_DEBUG_NO);
    EXPECT(node.clients_max == 10000 && node.client_timeout_ms == 0);
    EXPECT(node.tracking_keys == 1000000);
    EXPECT(node.log_unwritten == NULL && node.audit_unwritten == NULL);
}

/* ---- a program that writes its logs later ---- */

static atomic_int questions;

static void tell_unwritten(void *context, struct kvapp_unwritten *ret_unwritten)
{
    (void)context;
    *ret_unwritten = (struct kvapp_unwritten){.cause = ""};
    questions++;
}

void set_options_4b95f18(struct kvapp_node_options *options)
{
    options->log_unwritten = tell_unwritten;
    options->audit_unwritten = tell_unwritten;
}

/* ---- a client ---- */

static void see_step(void *context, const struct kvapp_step *step)
{
    *(int *)context += strcmp(step->text, "committed") == 0 ? 1 : 0;
}

static void use_trace(struct kvapp_client *client)
{
    const struct kvapp_word add[] = {KVAPP_WORD("PFADD"), KVAPP_WORD("traced"), KVAPP_WORD("a")};
    struct kvapp_reply reply;
    int commits = 0;
    kvapp_client_trace(client, see_step, &commits);
    EXPECT(kvapp_call(client, add, 3, &reply) == 0 && commits == 1);
    kvapp_client_trace(client, NULL, NULL);
    EXPECT(kvapp_call(client, add, 3, &reply) == 0 && commits == 1);
}

static void see_activity(void *context, const struct kvapp_activity *activity)
{
    EXPECT(activity->status == 0 && activity->id == 1 && activity->keys > 0);
    *(int *)context += 1;
}

void use_client_4b95f18(const char *address)
{
    const struct kvapp_client_options options = {.cluster = address, .timeout_ms = 20000};
    struct kvapp_client *client;
    EXPECT(kvapp_client_new(&options, &client) == 0);
    use_trace(client);
    EXPECT(strcmp(kvapp_client_user(client), "default") == 0);

    struct kvapp_activity_view *view = kvapp_activity_new(client);
    int servers = 0;
    EXPECT(kvapp_activity_look(view, 20000, see_activity, &servers) == 0 && servers == 1);
    kvapp_activity_free(view);

    struct kvapp_health health;
    EXPECT(kvapp_health(client, address, &health) == 0 && questions > 0);
    kvapp_client_free(client);
}
