#include "server/configured_settings.h"

#include "base/fixed_text.h"
#include "cluster/founding.h"
#include "cluster/node.h"
#include "cluster/propose/user_changes.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "server/route.h"
#include "server/server.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/records/settings.h"
#include "store/records/users.h"

enum {
    RETRY_MS = 250,
    CLIENTS_WAIT_MS = 500, /* after the start, so that the first client finds the settings */
    WARN_MS = 5000,
};

static size_t password_id(void)
{
    return cluster_setting_find(slice_of_string(setting_password_name));
}

static bool is_password(size_t id)
{
    return id == password_id();
}

static const char *name_of(size_t id)
{
    return id == CONFIGURED_ADMIN ? "initial-admin" : cluster_setting_name(id);
}

/* ---- options ---- */

static int check_initial_admin(const struct kvapp_node_options *options, char *error,
                               size_t error_size)
{
    struct administrator admin;
    const char *problem = initial_admin_parse(slice_of_string(options->initial_admin), &admin);
    if (problem != NULL) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "--initial-admin: %s", problem);
    }
    for (size_t i = 0; i < options->cluster_setting_count; i++) {
        if (slice_is_word(slice_of_string(options->cluster_settings[i].name),
                          setting_password_name)) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size,
                             "--initial-admin disables the default user, so it cannot be used with "
                             "--requirepass or --requirepass-file; remove one of them");
        }
    }
    return 0;
}

int configured_settings_check(const struct kvapp_node_options *options, char *error,
                              size_t error_size)
{
    for (size_t i = 0; i < options->cluster_setting_count; i++) {
        const struct kvapp_setting *given = &options->cluster_settings[i];
        const size_t id = cluster_setting_find(slice_of_string(given->name));
        char value[SETTING_SIZE_MAX];
        char problem[SETTING_PROBLEM_SIZE] = "there is no such cluster-wide setting";
        if (id == CLUSTER_SETTINGS ||
            !cluster_setting_parse(id, slice_of_string(given->value), value, problem)) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size, "%.100s: %s", given->name, problem);
        }
    }
    if (options->initial_password != NULL && options->initial_password[0] == '\0') {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "the initial password is empty");
    }
    return options->initial_admin == NULL ? 0 : check_initial_admin(options, error, error_size);
}

/* Returns false if the options do not have the setting. */
static bool find_value(const struct kvapp_node_options *options, size_t id,
                       char ret_value[SETTING_SIZE_MAX])
{
    bool is_given = false;
    for (size_t i = 0; i < options->cluster_setting_count; i++) {
        const struct kvapp_setting *given = &options->cluster_settings[i];
        char problem[SETTING_PROBLEM_SIZE];
        if (cluster_setting_find(slice_of_string(given->name)) == id) {
            CHECK(cluster_setting_parse(id, slice_of_string(given->value), ret_value, problem));
            is_given = true;
        }
    }
    return is_given;
}

void configured_settings_change(struct kvapp_node *node, const struct kvapp_node_options *options)
{
    struct configured_settings *all = &node->server->configured;
    struct accounts *accounts = &node->front->users->accounts;
    for (size_t id = 0; id < CLUSTER_SETTINGS; id++) {
        struct configured_setting *setting = &all->settings[id];
        char value[SETTING_SIZE_MAX] = "";
        const bool is_given = find_value(options, id, value);
        if (is_given == setting->is_given && strcmp(value, setting->value) == 0) {
            continue;
        }
        memcpy(setting->value, value, sizeof value);
        setting->is_given = is_given;
        setting->is_pending = is_given;
        setting->version++;
        all->is_done = false;
        if (is_password(id)) {
            accounts_set_interim_password(accounts, value[0] == '#' ? value : "");
        }
    }
    node->founding->prefers_redis_7 = strcmp(all->settings[SETTING_REDIS_COMPATIBILITY].value,
                                             setting_compatibility_text(false)) == 0;
    all->has_settled |= all->is_done; /* A later reload does not make clients wait. */
    accounts->is_waiting = !all->has_settled;
}

/* ---- requests ---- */

static void report(struct kvapp_node *node, size_t id, struct slice reply)
{
    const char *name = name_of(id);
    const bool is_secret = is_password(id) || id == CONFIGURED_ADMIN;
    const char *value = is_secret ? "..." : node->server->configured.settings[id].value;
    struct reader reader = reader_of(reply);
    struct reply_value result = {.kind = VALUE_NULL};
    (void)reply_value_next(&reader, &result);
    if (result.kind == VALUE_ERROR) {
        TRACE(&node->trace, TRACE_ERROR, "the cluster refuses the option %s = \"%s\": %.*s", name,
              value, (int)result.bytes.size, (const char *)result.bytes.data);
    } else if (id == CONFIGURED_ADMIN && result.integer == 1) {
        TRACE(&node->trace, TRACE_INFO,
              "created the administrator %s and disabled the default user (option initial-admin)",
              node->front->users->accounts.initial_admin.name);
    } else if (result.kind == VALUE_OK || result.integer == CONFIGURE_CHANGED) {
        TRACE(&node->trace, TRACE_INFO, "the option %s = \"%s\" now applies to the whole cluster",
              name, value);
    } else if (result.integer == CONFIGURE_OVERRIDDEN) {
        TRACE(&node->trace, TRACE_WARN,
              "the option %s = \"%s\" has no effect, because a client has changed the setting "
              "since it was configured: update the option, or use `kvapp client config set`",
              name, value);
    }
}

static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct kvapp_node *node = caller->node;
    struct configured_settings *all = &node->server->configured;
    struct configured_setting *setting = &all->settings[request->id];
    setting->is_open = false;
    if (result->reply.status != 0) {
        setting->retry_ms = shared_now_ms(&node->shared) + RETRY_MS;
        return;
    }
    node->shared.more_work = true;
    all->revision = result->reply.revision > all->revision ? result->reply.revision : all->revision;
    if (request->context == setting->version) {
        setting->is_pending = false;
        report(node, (size_t)request->id, result->reply.data);
    }
}

void configured_settings_init(struct kvapp_node *node, const struct kvapp_node_options *options)
{
    struct configured_settings *all = &node->server->configured;
    all->is_done = true;
    caller_init(&all->caller, node, on_done);
    all->caller.has_many_clients = true;
    if (options->initial_admin != NULL) {
        struct administrator admin;
        CHECK(initial_admin_parse(slice_of_string(options->initial_admin), &admin) == NULL);
        accounts_set_initial_admin(&node->front->users->accounts, &admin);
        node->user_changes->has_initial_admin = true;
        all->settings[CONFIGURED_ADMIN] =
            (struct configured_setting){.is_given = true, .is_pending = true};
        all->is_done = false;
    }
    configured_settings_change(node, options);
    if (options->initial_password != NULL && options->protected_mode &&
        options->initial_admin == NULL && !all->settings[password_id()].is_given) {
        char problem[SETTING_PROBLEM_SIZE];
        CHECK(cluster_setting_parse(password_id(), slice_of_string(options->initial_password),
                                    all->initial_password, problem));
        accounts_set_interim_password(&node->front->users->accounts, all->initial_password);
    }
}

/* Encodes the call with these words, if the cluster's feature level allows it. */
static bool encode(const struct kvapp_node *node, const char *const *words, size_t count,
                   struct buf *out)
{
    const struct command_row *row = command_row_named(slice_of_string(words[0]));
    struct buf arguments = {0};
    for (size_t i = 1; i < count; i++) {
        buf_put_sized(&arguments, slice_of_string(words[i]));
    }
    struct command command = command_call(row, 0, buf_slice(&arguments));
    command.number = call_number(row, reader_of(command.arguments), 0);
    command.last = sets_newest_settings(row, reader_of(command.arguments));
    const bool is_allowed = command_level(&command) <= view_level(node);
    if (is_allowed) {
        command_encode(&command, out);
    }
    buf_done(&arguments);
    return is_allowed;
}

static bool encode_setting(const struct kvapp_node *node, size_t id, struct buf *out)
{
    if (id == CONFIGURED_ADMIN) {
        const struct administrator *admin = &node->front->users->accounts.initial_admin;
        const char *const initadmin[] = {"kv.initadmin", admin->name, admin->password};
        return encode(node, initadmin, 3, out);
    }
    const char *value = node->server->configured.settings[id].value;
    const char *const configure[] = {"kv.configure", cluster_setting_name(id), value};
    return encode(node, configure, 3, out);
}

static void submit(struct kvapp_node *node, size_t id, struct slice command)
{
    struct configured_settings *all = &node->server->configured;
    struct configured_setting *setting = &all->settings[id];
    const struct map *map = view_map(node);
    /* Only shard 0 applies options, and the other shards must not depend on it to start. */
    if (node->front->shards->number != 0 && id != CONFIGURED_ADMIN && map != NULL &&
        setting_is_configured(map, cluster_setting_name(id), setting->value)) {
        setting->is_pending = false;
        return;
    }
    const struct request request = {.caller = &all->caller, .id = id, .context = setting->version};
    struct command call;
    command_decode_checked(command, &call);
    setting->is_open = true;
    route_submit_own(node->front->shards, request, &call);
}

/* ---- turns ---- */

/* The new server of a split may wait long for its first entry, and no option is at fault. */
static bool awaits_own_shard(const struct kvapp_node *node)
{
    const struct shards *shards = node->front->shards;
    return node->options.join != NULL && shards->number != 0 && shards->directory == NULL;
}

static const char *cause_of_delay(struct kvapp_node *node, size_t id)
{
    struct buf command = {0};
    const bool has_level = encode_setting(node, id, &command);
    buf_done(&command);
    if (founding_is_unfinished(node)) {
        return "a new cluster needs every member to connect once; start all members";
    }
    if (has_level && !level_is_below_floor(node)) {
        return "the leader does not accept the write; see `kvapp client health`";
    }
    if (!node_is_caught_up(node)) {
        return "this server has not caught up with the leader; see `kvapp client health`";
    }
    return "its feature level is too low; start all members, and run `kvapp client upgrade finish`";
}

/* Stops submitting the initial administrator when the cluster has users, and warns once if they
 * are not what the option asks for. */
static void compare_initial_admin(struct kvapp_node *node)
{
    struct configured_settings *all = &node->server->configured;
    const struct accounts *accounts = &node->front->users->accounts;
    const char *name = accounts->initial_admin.name;
    if (name[0] == '\0' || all->has_compared_admin || accounts->digest == 0) {
        return;
    }
    all->settings[CONFIGURED_ADMIN].is_pending = false;
    all->has_compared_admin = accounts->is_certain;
    if (accounts->is_certain && user_is_open(accounts_default(accounts)->user)) {
        TRACE(&node->trace, TRACE_WARN,
              "the option initial-admin has no effect, because the cluster already has users, and "
              "clients need no login: create an administrator, then run `kvapp client acl setuser "
              "default off`");
    } else if (accounts->is_certain && accounts_find(accounts, slice_of_string(name)) == NULL) {
        TRACE(&node->trace, TRACE_WARN,
              "the option initial-admin does not create the user %s, because the cluster already "
              "has users",
              name);
    }
}

/* Enforces the initial password locally, and makes it pending once the cluster turns out to be new.
 */
static void offer_initial_password(struct kvapp_node *node)
{
    struct configured_settings *all = &node->server->configured;
    if (all->initial_password[0] == '\0' || node->shared.state != NODE_SERVING) {
        return;
    }
    struct configured_setting *setting = &all->settings[password_id()];
    struct accounts *accounts = &node->front->users->accounts;
    if (setting->is_given) { /* A reload has added --requirepass. */
        all->initial_password[0] = '\0';
        return;
    }
    const bool has_level = node->level.used >= LEVEL_PROTECTED_MODE;
    const bool is_old =
        !has_level && raft_last_index(node->core.raft) > 0 && !founding_is_unfinished(node);
    if (accounts_default(accounts)->create != 0 || !node->options.protected_mode) {
        all->initial_password[0] = '\0';
    }
    accounts_set_interim_password(accounts, is_old ? "" : all->initial_password);
    if (all->initial_password[0] != '\0' && has_level && accounts->is_certain &&
        node->front->shards->number == 0) {
        memcpy(setting->value, all->initial_password, sizeof setting->value);
        setting->is_pending = true;
        all->is_done = false;
        all->initial_password[0] = '\0';
    }
}

void configured_settings_step(struct kvapp_node *node)
{
    struct configured_settings *all = &node->server->configured;
    compare_initial_admin(node);
    offer_initial_password(node);
    if (all->is_done || node->core.leader == 0 || node->shared.state != NODE_SERVING) {
        return;
    }
    const uint64_t now_ms = shared_now_ms(&node->shared);
    all->since_ms = all->since_ms == 0 ? now_ms : all->since_ms;
    const bool warns = !all->has_warned && now_ms - all->since_ms >= WARN_MS;
    bool is_pending = false;
    for (size_t i = 0; i < CONFIGURED_COUNT; i++) {
        const size_t id =
            (CONFIGURED_ADMIN + i) % CONFIGURED_COUNT; /* The leader wants it first. */
        const struct configured_setting *setting = &all->settings[id];
        struct buf command = {0};
        if (setting->is_pending && !setting->is_open && now_ms >= setting->retry_ms &&
            encode_setting(node, id, &command)) {
            submit(node, id, buf_slice(&command));
        }
        buf_done(&command);
        if (setting->is_pending && warns && !awaits_own_shard(node)) {
            TRACE(&node->trace, TRACE_WARN, "the option %s does not apply to the cluster yet: %s",
                  name_of(id), cause_of_delay(node, id));
        }
        is_pending |= setting->is_pending;
    }
    all->is_done = !is_pending && kv_revision(node->machine.kv) >= all->revision;
    all->has_warned = !all->is_done && (all->has_warned || warns);
    all->has_settled |= all->is_done || now_ms - all->since_ms >= CLIENTS_WAIT_MS;
    node->front->users->accounts.is_waiting = !all->has_settled;
    if (all->is_done) {
        all->since_ms = 0;
        accounts_set_interim_password(&node->front->users->accounts, "");
        offer_initial_password(node);
    }
}
