#include "server/process/server_review.h"

#include "base/fixed_text.h"
#include "config/program/founding_record.h"
#include "config/program/password.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool server_has_data(const struct options *options)
{
    return founding_record_finds_data(options_string(options, OPTION_DATA_DIR));
}

static void review_password(const struct options *options, enum option_id id, const char *password,
                            struct findings *findings)
{
    const char *guessable = password_guessable(slice_of_string(password));
    const char *suspicion = password_suspicion(password);
    if (id == OPTION_REQUIREPASS_FILE && strlen(password) == PASSWORD_SIZE - 1) {
        suspicion = "only the first 1023 bytes of the line are used";
    }
    if (guessable != NULL) {
        findings_add(findings, FINDING_DANGER, options, id, "%s", guessable);
    } else if (suspicion != NULL) {
        findings_add(findings, FINDING_DOUBT, options, id,
                     "%s, and clients must send exactly that; correct it, or choose another one",
                     suspicion);
    } else if (password[0] == '\0' && options_typed(options, id)) {
        /* A shell makes this of --requirepass "$UNSET". */
        findings_add(findings, FINDING_DANGER, options, id,
                     "an empty value would remove the cluster's password: specify one, or omit the "
                     "option. To remove it, run `kvapp client config set requirepass ''`");
    }
}

/* Other images take their password from such a variable. Here it is a client's, which is harmless
 * if the server has a password or gets its users from a cluster. */
static void review_login(const struct options *options, struct findings *findings)
{
    static const char *const variables[][2] = {{"KVAPP_PASSWORD", "KVAPP_REQUIREPASS"},
                                               {"KVAPP_PASSWORD_FILE", "KVAPP_REQUIREPASS_FILE"}};
    if (review_has_password(options) || options_given(options, OPTION_JOIN) ||
        options_number(options, OPTION_REPLACE_LOST) != 0 || server_has_data(options)) {
        return;
    }
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        const char *value = getenv(variables[i][0]);
        if (value != NULL && value[0] != '\0') {
            findings_add(findings, FINDING_DOUBT, options, OPTION_COUNT,
                         "%s is for clients, and does not set this server's password: set %s, or "
                         "remove the variable",
                         variables[i][0], variables[i][1]);
        }
    }
}

/* A pipe can be read only once, and cluster_options_fill reports a file that is unreadable. */
static bool read_password(const char *path, char password[PASSWORD_SIZE])
{
    char error[OPTIONS_ERROR_SIZE];
    struct stat about;
    return stat(path, &about) == 0 && S_ISREG(about.st_mode) &&
           password_read_file("", path, password, error, sizeof error) && password[0] != '\0';
}

void server_review(const struct options *options, struct findings *findings)
{
    char password[PASSWORD_SIZE];
    review_variables(options, environ, findings);
    review_values(options, findings);
    review_login(options, findings);
    if (options_given(options, OPTION_REQUIREPASS)) {
        review_password(options, OPTION_REQUIREPASS, options_string(options, OPTION_REQUIREPASS),
                        findings);
    } else if (options_given(options, OPTION_REQUIREPASS_FILE) &&
               read_password(options_string(options, OPTION_REQUIREPASS_FILE), password)) {
        review_password(options, OPTION_REQUIREPASS_FILE, password, findings);
    }
}

int server_review_change(const struct options *wanted, const struct findings *tolerated,
                         char *error, size_t error_size, struct findings *ret_findings)
{
    *ret_findings = (struct findings){0};
    server_review(wanted, ret_findings);
    const struct review_finding *refusal = findings_refusal(ret_findings, tolerated);
    return refusal == NULL ? 0 : EXPLAINED(KV_ERR_INVALID, error, error_size, "%s", refusal->text);
}
