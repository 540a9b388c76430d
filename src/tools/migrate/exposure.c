/*
 * A migration must not publish what its source protects. So it refuses to copy a source that needs
 * a password or a client certificate into a cluster that needs neither, unless the operator passes
 * --publish-data.
 */
#include "tools/migrate/migrate.h"

/* No key pattern of a restricted user is likely to match it. */
#define PROBED_KEY "kvapp-migrate-probe"

const char exposure_sentence[] =
    "the source requires a login, but anyone could read its data in the cluster. Protect the "
    "cluster with `kvapp client acl setuser default resetpass '>PASSWORD'`, and pass that password "
    "in KVAPP_PASSWORD. To let anyone read the data, add --publish-data";

/* Reads a key without a login. `channel` is closed, and has the TLS settings. */
static enum exposure probe(struct channel channel, const char *address)
{
    struct response reply;
    channel.user = channel.password = NULL;
    const bool has_reply =
        channel_open(&channel, address) && channel_call(&channel, WORDS("GET", PROBED_KEY), &reply);
    const enum exposure exposure = !has_reply ? EXPOSES_NOTHING
                                   : reply.type != '-' || response_is_error(&reply, "MOVED")
                                       ? EXPOSES_ALL_KEYS
                                   : response_is_error(&reply, "NOPERM") ? EXPOSES_SOME_KEYS
                                                                         : EXPOSES_NOTHING;
    channel_close(&channel);
    return exposure;
}

bool exposure_has_source_certificate(const struct migration *migration)
{
    return migration->source_tls != NULL &&
           options_string(migration->options, OPTION_SOURCE_TLS_CERT) != NULL;
}

enum exposure exposure_of_redis(const struct migration *migration, const char *address)
{
    const struct source_url *url = &migration->url;
    if (exposure_has_source_certificate(migration)) {
        return EXPOSES_NOTHING;
    }
    return url->password[0] == '\0'
               ? EXPOSES_ALL_KEYS /* The migration itself has no login. */
               : probe(source_url_channel(url, migration->io, migration->source_tls,
                                          migration->connection.options.timeout_ms),
                       address);
}

/* Takes the reply to ACL GETUSER. */
static bool is_open(struct response user)
{
    unsigned count = 0;
    for (struct response flags = response_field(user, "flags"); flags.text.size > 0;) {
        const struct slice flag = response_next(&flags).text;
        count += slice_is_word(flag, "on") || slice_is_word(flag, "nopass");
    }
    return count == 2 && (!slice_is_word(response_field(user, "commands").text, "-@all") ||
                          response_field(user, "selectors").number > 0);
}

/* A cluster whose users the migration may not see counts as open if it has no login itself. */
static bool read_exposure(struct target *target, enum exposure *ret_exposure)
{
    const char *password = target->channel.password;
    const bool has_login =
        (password != NULL && password[0] != '\0') || target->options->tls_cert != NULL;
    struct response reply;
    if (!target_call(target, WORDS("ACL", "GETUSER", "default"), &reply)) {
        return false;
    }
    if (reply.type != '*') {
        const struct channel anonymous = {
            .io = target->channel.io, .tls = target->tls, .timeout_ms = target->channel.timeout_ms};
        *ret_exposure = !has_login ? EXPOSES_ALL_KEYS
                        : target->options->tls_cert != NULL
                            ? EXPOSES_NOTHING
                            : probe(anonymous, target->channel.address);
        return true;
    }
    if (!is_open(reply)) {
        *ret_exposure = EXPOSES_NOTHING;
        return true;
    }
    if (!target_call(target, WORDS("ACL", "DRYRUN", "default", "GET", PROBED_KEY), &reply)) {
        return false;
    }
    *ret_exposure = reply.type == '$' ? EXPOSES_SOME_KEYS : EXPOSES_ALL_KEYS;
    return true;
}

bool exposure_of_target(struct migration *migration, enum exposure *ret_exposure)
{
    struct target *target = &migration->target;
    struct response reply;
    if (options_number(migration->options, OPTION_PUBLISH_DATA) != 0) {
        *ret_exposure = EXPOSES_NOTHING;
        return true;
    }
    if (!read_exposure(target, ret_exposure)) {
        return false;
    }
    if (*ret_exposure != EXPOSES_NOTHING && target->options->tls_cert != NULL &&
        target_call(target, WORDS("CONFIG", "GET", "tls-clients"), &reply) &&
        slice_is_word(response_field(reply, "tls-clients").text, "required")) {
        *ret_exposure = EXPOSES_NOTHING;
    }
    return true;
}
