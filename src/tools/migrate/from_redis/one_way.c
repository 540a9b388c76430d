/*
 * Finds out whether a cut-over can be rolled back without loss, before it changes anything.
 * --check and --cut-over print the same findings, each with its remedy.
 */
#include "tools/migrate/from_redis/source.h"

#include "io/address.h"
#include "tools/migrate/from_redis/acl.h"

#define ONE_WAY "the cut-over will be one-way: a rollback loses the writes after it"

/* ---- a trial login ---- */

/* During FAILOVER, Redis connects to the cluster, and rejects writes for as long as it keeps
 * trying. A trial login with Redis's own settings detects the usual mistakes without that
 * outage. */

enum trial_result {
    TRIAL_PASSED,
    TRIAL_DOUBTFUL, /* A setting looks wrong, or cannot be read. */
    TRIAL_FAILED,   /* The login was refused. */
};

enum { SETTING_SIZE = 1024 };

/* An unknown setting yields an empty string. Returns false if the value cannot be read in full. */
static bool read_setting(struct shard *shard, const char *name, char ret_value[SETTING_SIZE])
{
    struct response reply = {0};
    if (!shard_call(shard, WORDS("CONFIG", "GET", name), &reply) || reply.type != '*') {
        return false;
    }
    const struct slice value = response_field(reply, name).text;
    text_copy(ret_value, SETTING_SIZE, value);
    return slice_equal(value, slice_of_string(ret_value));
}

static enum trial_result doubt(const char *finding)
{
    migrate_say("Warning: %s If it cannot replicate from the cluster, the cut-over fails or is "
                "one-way.",
                finding);
    return TRIAL_DOUBTFUL;
}

/* A real PSYNC would start a full sync, so this asks the cluster about the user instead. */
static enum trial_result check_permissions(struct target *target, const char *user)
{
    const char *const *const requests[] = {
        WORDS("ACL", "DRYRUN", user, "PSYNC", "?", "-1"),
        WORDS("ACL", "DRYRUN", user, "SYNC"),
        WORDS("ACL", "DRYRUN", user, "KV.FOLLOW", "STOP"),
    };
    struct response reply;
    bool is_denied = target_call(target, WORDS("ACL", "GETUSER", user), &reply) &&
                     reply.type == '*' && !text_contains(reply.text, slice_of_string("~*"));
    for (size_t i = 0; i < sizeof requests / sizeof requests[0] && !is_denied; i++) {
        is_denied = target_call(target, requests[i], &reply) && reply.type == '$';
    }
    if (is_denied) {
        migrate_say("Warning: the source logs in to the cluster as %s, which may not replicate, so "
                    "the cut-over fails or is one-way. That user needs: +ping +replconf +psync "
                    "+sync +kv.follow %%R~*",
                    user);
    }
    return is_denied ? TRIAL_DOUBTFUL : TRIAL_PASSED;
}

/* Prints a warning unless the source can log in to this server of the cluster, and replicate. */
static enum trial_result source_try_login(struct source *source, const char *server)
{
    struct target *target = &source->migration->target;
    struct shard *shard = &source->shards[0];
    char user[SETTING_SIZE];
    char password[SETTING_SIZE];
    char tls[SETTING_SIZE];
    if (!read_setting(shard, "masteruser", user) || !read_setting(shard, "masterauth", password) ||
        !read_setting(shard, "tls-replication", tls)) {
        const bool has_login =
            target->channel.password != NULL && target->channel.password[0] != '\0';
        return target->tls == NULL && !has_login
                   ? TRIAL_PASSED
                   : doubt("the source refuses CONFIG GET, so check its masteruser, masterauth "
                           "and tls-replication yourself.");
    }
    const bool uses_tls = strcmp(tls, "yes") == 0;
    const bool has_password = password[0] != '\0';
    if (uses_tls && target->tls == NULL) {
        return doubt("the source has tls-replication yes, but this command connects to the cluster "
                     "without TLS. Unless the cluster accepts both, set it to no.");
    }
    struct channel trial = {.io = source->migration->io,
                            .tls = uses_tls ? target->tls : NULL,
                            .user = has_password ? user : NULL,
                            .password = password,
                            .timeout_ms = target->channel.timeout_ms};
    const bool is_logged_in = channel_open(&trial, server);
    channel_close(&trial);
    if (uses_tls && !has_password) { /* The trial lacks Redis's certificate, which may log in. */
        return is_logged_in ? TRIAL_PASSED
                            : doubt("the source has no masterauth. Set masteruser and masterauth, "
                                    "unless its certificate names a user of the cluster.");
    }
    if (!is_logged_in) {
        migrate_say("Warning: the source cannot log in to the cluster, which the cut-over requires "
                    "(%s). Set its masteruser and masterauth%s.",
                    trial.error,
                    target->tls == NULL ? "" : ", and tls-replication with its TLS files");
        return TRIAL_FAILED;
    }
    return check_permissions(target, has_password && user[0] != '\0' ? user : "default");
}

/* ---- the findings ---- */

static bool find_one_way_source(struct source *source, bool uses_scan, bool *ret_is_one_way)
{
    struct shard *shard = &source->shards[0];
    const bool has_shards = source->migration->target.shard_count > 0;
    bool has_sentinels = false;
    if (!source->is_kvapp && !shard_find_sentinels(shard, &has_sentinels)) {
        return false;
    }
    /* Sentinel replaces a primary that has become a replica, so both sides would accept writes. */
    if (has_sentinels) {
        migrate_say("Warning: Sentinel monitors %s, so " ONE_WAY ". Stop all Sentinels before the "
                    "cut-over to avoid that, or else afterwards, because they keep sending clients "
                    "to Redis.",
                    shard->address);
    }
    if (source->is_kvapp) {
        migrate_say("The source is a kvapp cluster, so " ONE_WAY ". To switch back without loss, "
                    "make the source a standby of this cluster.");
    } else if (source->is_cluster) {
        migrate_say("Warning: a Redis Cluster cannot replicate from kvapp, so " ONE_WAY ". To "
                    "keep them, use `kvapp export`.");
    } else if (has_shards) {
        migrate_say("Warning: Redis cannot replicate from several shards, so " ONE_WAY ". To keep "
                    "them, use `kvapp export`.");
    } else if (uses_scan) {
        migrate_say("Warning: the migration uses --scan, so " ONE_WAY ". If the source allows "
                    "PSYNC, migrate without --scan. Otherwise, `kvapp export` keeps these writes.");
    }
    *ret_is_one_way =
        has_sentinels || source->is_kvapp || source->is_cluster || has_shards || uses_scan;
    return true;
}

/* The arguments are invalid, so a source that allows the command complains about them. Their number
 * is right, because Redis checks that before the permissions. */
static const struct needed_command {
    const char *words[4];
    const char *if_unknown;
    const char *if_forbidden;
} needed_commands[] = {
    {{"FAILOVER", "TIMEOUT"},
     "the source has no FAILOVER, so " ONE_WAY ". To avoid that, make it a replica of the "
     "cluster with REPLICAOF afterwards.",
     "the source's login may not run FAILOVER, which the cut-over needs. Allow it, or add "
     "--one-way."},
    {{"REPLICAOF", "NO", "PORT"},
     "the source has no REPLICAOF, which a rollback needs, so the cut-over is one-way until you "
     "restore that command.",
     "the source's login may not run REPLICAOF, which a rollback needs, so the cut-over is "
     "one-way until you allow it."},
};

static bool check_commands(struct shard *shard, bool *has_obstacle)
{
    for (size_t i = 0; i < sizeof needed_commands / sizeof needed_commands[0]; i++) {
        const struct needed_command *command = &needed_commands[i];
        struct response reply;
        if (!shard_call(shard, command->words, &reply)) {
            return false;
        }
        const bool is_unknown = response_is_error(&reply, "ERR unknown command");
        if (is_unknown || response_is_error(&reply, "NOPERM")) {
            migrate_say("Warning: %s", is_unknown ? command->if_unknown : command->if_forbidden);
            *has_obstacle = true;
        }
    }
    return true;
}

/* A real PSYNC would start a full sync. Without arguments, it only shows whether it exists. */
static bool check_psync(struct source *source, bool *has_doubts)
{
    struct shard *shard = &source->shards[0];
    const char *psync = options_string(source->migration->options, OPTION_PSYNC_COMMAND);
    const char *user = shard->channel.user[0] != '\0' ? shard->channel.user : "default";
    const char *const *const probes[] = {WORDS(psync),
                                         WORDS("ACL", "DRYRUN", user, psync, "?", "-1"),
                                         WORDS("ACL", "DRYRUN", user, "REPLCONF")};
    bool is_refused = false;
    for (size_t i = 0; i < sizeof probes / sizeof probes[0] && !is_refused; i++) {
        struct response reply;
        if (!shard_call(shard, probes[i], &reply)) {
            return false;
        }
        is_refused = i == 0 ? response_is_error(&reply, "ERR unknown command") : reply.type == '$';
    }
    if (is_refused) {
        migrate_say("Warning: the source refuses PSYNC or REPLCONF, so it can only try to connect "
                    "to the cluster after the cut-over, which is one-way if that fails. Allow both "
                    "commands, or pass --psync-command.");
        *has_doubts = true;
    }
    return true;
}

bool source_find_way_back(struct source *source, bool uses_scan, enum way_back *ret_way)
{
    struct shard *shard = &source->shards[0];
    char server[ADDRESS_SIZE_MAX];
    bool is_one_way = false;
    bool has_obstacle = !source_is_reliable_replica(source);
    if (!find_one_way_source(source, uses_scan, &is_one_way)) {
        return false;
    }
    if (is_one_way) {
        *ret_way = WAY_BACK_NONE;
        return true;
    }
    if (has_obstacle) {
        migrate_say("Warning: do not rely on a rollback to Redis before 7.0. It rejects some "
                    "stream commands, and if it ever needs a full sync, it deletes its keys and "
                    "cannot load the cluster's. Upgrade it first, or use --cut-over --one-way, "
                    "with which it keeps them.");
    }
    bool has_doubts = false;
    if (!check_commands(shard, &has_obstacle) || !check_psync(source, &has_doubts) ||
        !source_note_missing_modules(source)) {
        return false;
    }
    memcpy(server, source->migration->target.channel.address, sizeof server);
    if (address_is_loopback(server) && !address_is_loopback(shard->address)) {
        migrate_say("Warning: the source must connect to the cluster at %s, which only works on "
                    "the same machine. Otherwise, use other addresses in --cluster, or add "
                    "--one-way.",
                    server);
        has_doubts = true;
    }
    const enum trial_result login = source_try_login(source, server);
    *ret_way = login == TRIAL_FAILED                   ? WAY_BACK_NO_LOGIN
               : has_obstacle                          ? WAY_BACK_NO_ROLLBACK
               : has_doubts || login == TRIAL_DOUBTFUL ? WAY_BACK_DOUBTFUL
                                                       : WAY_BACK_OPEN;
    return true;
}
