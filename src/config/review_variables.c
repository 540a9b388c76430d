/* Reviews the environment: variables that look like options but are none, and empty ones. */
#include "config/review.h"

#include "config/config_file.h"
#include "config/options_internal.h"
#include "config/redis_conf.h"

#include <ctype.h>

static const char prefix[] = "KVAPP_";

/* ---- empty variables ---- */

/* An empty variable counts as not set. For these options, that is what happens when a script or a
 * secret store has failed to provide the value, and the default is something else entirely. */
static void review_empty(const struct options *options, struct findings *findings)
{
    const bool is_server = options->subcommand->owner == OWNER_SERVER;
    const bool connects = (options->subcommand->owner & OWNERS_CONNECTED) != 0;
    const bool lacks_password = !review_has_password(options);
    const bool lacks_cluster =
        is_server ? !options_given(options, OPTION_CLUSTER) && !options_given(options, OPTION_JOIN)
                  : connects && options->values[OPTION_CLUSTER].source <= OPTION_FROM_FILE &&
                        !options_given(options, OPTION_CONFIG);
    const char *const other_cluster = is_server ? "a new server would be a cluster of its own"
                                                : "the command would go to the default cluster";
    const char *const no_password = "a new cluster would have no password";
    const struct {
        enum option_id id;
        bool matters;
        const char *effect;
    } rows[] = {
        {OPTION_REQUIREPASS, lacks_password, no_password},
        {OPTION_REQUIREPASS_FILE, lacks_password, no_password},
        {OPTION_INITIAL_ADMIN, lacks_password, no_password},
        {OPTION_TLS_CERT, is_server && !options_given(options, OPTION_TLS),
         "nothing would be encrypted"},
        {OPTION_AUDIT, true, "there would be no audit log"},
        {OPTION_DATA_DIR, true, "the default directory would be used"},
        {OPTION_CLUSTER, lacks_cluster, other_cluster},
        {OPTION_CONFIG, lacks_cluster, other_cluster},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const enum option_id id = rows[i].id;
        if (options->has_empty_variable[id] && !options_given(options, id) && rows[i].matters) {
            findings_add(findings, id == OPTION_TLS_CERT ? FINDING_DANGER : FINDING_DOUBT, options,
                         OPTION_COUNT, "%s is empty, so %s: give it a value, or remove it",
                         option_table[id].environment, rows[i].effect);
        }
    }
}

/* ---- unknown variables ---- */

/* Whether the name is about the installation instead of the server. Docker's links copy another
 * container's variables to KVAPP_ENV_NAME. */
static bool is_harmless(const char *word)
{
    return slice_is_one_of(slice_of_string(word),
                           "version image tag home bin name dist packages-ok") ||
           strncmp(word, "env-", 4) == 0 || strncmp(word, "test-", 5) == 0;
}

/* Whether the server lacks the protection that the variable was probably meant to turn on. */
static bool exposes(const struct options *options, const char *word, const struct option *meant)
{
    if (strstr(word, "tls") != NULL || strstr(word, "ssl") != NULL ||
        strstr(word, "cert") != NULL) {
        return (!options_given(options, OPTION_TLS_CERT) && !options_given(options, OPTION_TLS)) ||
               (strstr(word, "client") != NULL && !options_given(options, OPTION_TLS_CLIENTS));
    }
    return !review_has_password(options) &&
           (strstr(word, "pas") != NULL || strstr(word, "pwd") != NULL ||
            strstr(word, "auth") != NULL || meant == &option_table[OPTION_INITIAL_ADMIN]);
}

/* `meant` may be NULL. */
static void review_for_server(const struct options *options, struct slice name,
                              const struct option *meant, struct findings *findings)
{
    char word[64] = ""; /* the name as an option would spell it */
    for (size_t i = 0; i + 1 < sizeof word && i + strlen(prefix) < name.size; i++) {
        const uint8_t byte = name.data[strlen(prefix) + i];
        word[i] = (char)(byte == '_' ? '-' : tolower(byte));
    }
    char advice[REDIS_CLAUSE_SIZE] = "remove it; `kvapp server --help` lists the variables";
    if (is_harmless(word)) {
        return;
    }
    if (meant != NULL) {
        (void)snprintf(advice, sizeof advice, "did you mean %s?", meant->environment);
    } else {
        (void)redis_conf_explain(slice_of_string(word), "--", advice);
    }
    findings_add(findings, exposes(options, word, meant) ? FINDING_DANGER : FINDING_DOUBT, options,
                 OPTION_COUNT, "%.*s in the environment is not an option; %s", shown(name),
                 (const char *)name.data, advice);
}

/* Returns the option that the name would mean in a file, such as kvapp_data_dir, or NULL. */
static const struct option *find_respelled(struct slice name, unsigned owner)
{
    const struct option *option = slice_contains(name, prefix) || slice_contains(name, "kvapp_")
                                      ? config_file_option(name)
                                      : NULL;
    return option != NULL && option->environment != NULL && (option->owners & owner) != 0 &&
                   !slice_equal(name, slice_of_string(option->environment))
               ? option
               : NULL;
}

void review_variables(const struct options *options, char *const *environment,
                      struct findings *findings)
{
    const unsigned owner = options->subcommand->owner;
    review_empty(options, findings);
    for (char *const *at = environment; *at != NULL; at++) {
        const struct slice name = slice_of(*at, strcspn(*at, "="));
        const char *value = *at + name.size;
        if (options_is_of_kubernetes(name, slice_of_string(value + (*value == '=')))) {
            continue;
        }
        const struct option *meant = find_respelled(name, owner);
        meant = meant != NULL ? meant : options_mistyped_variable(name, owner);
        if (owner == OWNER_SERVER && (meant != NULL || options_is_unknown_variable(name))) {
            review_for_server(options, name, meant, findings);
        } else if (meant != NULL &&
                   options->values[meant - option_table].source <= OPTION_FROM_FILE) {
            /* Tools share their environment with applications, so only a near miss counts. */
            findings_add(findings, FINDING_DOUBT, options, OPTION_COUNT,
                         "%.*s in the environment is not an option; did you mean %s?", shown(name),
                         (const char *)name.data, meant->environment);
        }
    }
}
