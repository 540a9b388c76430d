/* The command `machines`. */
#include "tools/cert/pem_keys.h"
#include "tools/common/time_text.h"
#include "tools/shell/handlers.h"
#include "tools/shell/machines.h"
#include "tools/shell/table.h"

static const struct column columns[] = {
    {"MACHINE", "name", COLUMN_TEXT},
    {"CERTIFICATE EXPIRES", "expires", COLUMN_TEXT},
    {"STATE", "state", COLUMN_TEXT},
    {0},
};

/* The cluster does not know a certificate that the operator provides. */
static json_t *describe_expiry(struct slice certificate)
{
    struct io_tls_identity identity;
    return pem_find_identity(certificate, &identity)
               ? json_string(time_text_utc(identity.expires_ms).text)
               : json_null();
}

enum exit_status machines_run_list(struct cli *cli, const struct cli_call *)
{
    struct buf bytes = {0};
    const int status = machines_read(cli->client, &bytes);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    const struct slice description = buf_slice(&bytes);
    json_t *rows = json_array();
    struct machine_record record;
    for (struct reader items = reader_of(description); description_next_machine(&items, &record);) {
        output_add(rows, json_pack("{s:o, s:o, s:s}", "name", output_json_text(record.name),
                                   "expires", describe_expiry(record.certificate), "state",
                                   machine_state_name(description, &record)));
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:O}", "ok", true, "machines", rows));
    } else if (json_array_size(rows) == 0) {
        (void)fputs("No machines: no server of this cluster has a file from `kvapp init`\n",
                    cli->output.out);
    } else {
        table_print(cli->output.out, columns, rows);
    }
    json_decref(rows);
    buf_done(&bytes);
    return EXIT_DONE;
}
