#include "tools/migrate/redis/trial_login.h"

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

bool source_can_log_in(struct source *source, const char *server)
{
    const struct target *target = &source->migration->target;
    struct shard *shard = &source->shards[0];
    char user[SETTING_SIZE];
    char password[SETTING_SIZE];
    char tls[SETTING_SIZE];
    if (!read_setting(shard, "masteruser", user) || !read_setting(shard, "masterauth", password) ||
        !read_setting(shard, "tls-replication", tls)) {
        return true;
    }
    const bool uses_tls = strcmp(tls, "yes") == 0;
    const bool has_password = password[0] != '\0';
    if (uses_tls && (!has_password || target->tls == NULL)) {
        return true; /* The trial would need Redis's TLS files. */
    }
    struct channel trial = {.io = source->migration->io,
                            .tls = uses_tls ? target->tls : NULL,
                            .user = has_password ? user : NULL,
                            .password = password,
                            .timeout_ms = target->channel.timeout_ms};
    const bool is_logged_in = channel_open(&trial, server);
    channel_close(&trial);
    if (!is_logged_in) {
        migrate_say("Warning: the source cannot log in to the cluster, which the cut-over requires "
                    "(%s). Set its masteruser and masterauth%s.",
                    trial.error,
                    target->tls == NULL ? "" : ", and tls-replication with its TLS files");
    }
    return is_logged_in;
}
