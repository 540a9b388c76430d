/* Notes after a failed request, about options and variables that the user may have overlooked. */
#include "tools/shell/commands.h"

#include "tools/common/advice.h"

#include <stdlib.h>

/* A variable that was exported for another cluster is easily forgotten. */
static void explain_overrides(const struct cli *cli)
{
    static const char *const variables[] = {"KVAPP_CLUSTER",       "KVAPP_USER", "KVAPP_PASSWORD",
                                            "KVAPP_PASSWORD_FILE", "KVAPP_TLS",  "KVAPP_TLS_CA",
                                            "KVAPP_TLS_CERT"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        if (cli_config_path(cli) != NULL && getenv(variables[i]) != NULL) {
            (void)fprintf(cli->output.complaints, "Note: %s in the environment overrides %s\n",
                          variables[i], cli_config_path(cli));
        }
    }
}

void cli_explain_failure(const struct cli *cli)
{
    const struct cli_connection *connection = cli->connection;
    if (connection == NULL || cli->output.json) {
        return;
    }
    const bool is_login =
        advice_unreachable_status(kvapp_client_error(cli->client)) == KV_ERR_LOGIN;
    const char *note =
        is_login ? password_suspicion(connection->password) : connection->given->found;
    if (note != NULL) {
        (void)fprintf(cli->output.complaints, "Note: %s\n", note);
    }
    explain_overrides(cli);
}
