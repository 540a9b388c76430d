#include "tools/migrate/from_redis/trial_login.h"

#include "tools/migrate/from_redis/acl.h"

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

enum trial_result source_try_login(struct source *source, const char *server)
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
