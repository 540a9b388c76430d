#include "tools/migrate/from_redis/one_way.h"

#include "io/address.h"
#include "tools/migrate/from_redis/source_modules.h"
#include "tools/migrate/from_redis/trial_login.h"

#define ONE_WAY "the cut-over will be one-way: a rollback loses the writes after it"

static bool find_one_way_source(struct source *source, bool uses_scan, bool *ret_is_one_way)
{
    struct shard *shard = &source->shards[0];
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
    } else if (uses_scan) {
        migrate_say("Warning: the migration uses --scan, so " ONE_WAY ". If the source allows "
                    "PSYNC, migrate without --scan. Otherwise, `kvapp export` keeps these writes.");
    }
    *ret_is_one_way = has_sentinels || source->is_kvapp || source->is_cluster || uses_scan;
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
