/* The subcommand `kvapp server`: a single server, or the supervisor of a machine. */
#include "tools/subcommands.h"

#include "server/option_checks/server_check.h"
#include "server/option_checks/shard_check.h"
#include "server/process/server.h"
#include "tools/machine/machine.h"

int machine_serve(const struct machine *machine, unsigned shard, struct supervision supervision)
{
    struct options options;
    machine_member_options(machine, shard, &options);
    supervision.has_own_authority = machine_has_embedded_certificate(machine);
    const int exit_status = server_main(&options, &supervision);
    options_done(&options);
    return exit_status;
}

static bool prepare(const struct machine *machine, char error[SERVER_MISTAKE_SIZE])
{
    return (machine->options->file->has_selection ||
            shard_check_all(machine->options, error, SERVER_MISTAKE_SIZE)) &&
           (!machine->is_enrolled || machine_write_bundle(machine, error, SERVER_MISTAKE_SIZE));
}

int machine_main(const struct options *options)
{
    const struct supervision alone = {.socket = SERVICE_SYSTEMD};
    struct machine *machine = machine_load(options);
    if (machine == NULL) {
        return server_main(options, &alone);
    }
    char error[SERVER_MISTAKE_SIZE];
    struct log_style style = server_log_style(options);
    const unsigned shard = (unsigned)options_number(options, OPTION_SHARD);
    const bool runs_one = options_given(options, OPTION_SHARD);
    server_ignore_signals();
    (void)snprintf(error, sizeof error, "this machine has no member of shard %u", shard);
    int exit_status = SERVER_USAGE;
    if ((runs_one && !machine_runs(machine, shard)) || !prepare(machine, error)) {
        server_complain(&style, error);
    } else if (runs_one || (!machine->is_enrolled && !config_file_has_sections(options->file))) {
        exit_status = machine_serve(machine, shard, alone);
    } else {
        server_explain_options(
            options, (enum kvapp_log_level)options_number(options, OPTION_LOG_LEVEL), &style);
        return supervisor_run(options, machine);
    }
    machine_free(machine);
    return exit_status;
}
