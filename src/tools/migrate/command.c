/* `kvapp migrate`: checks the options, and runs the mode for the kind of source. */
#include "tools/migrate/migrate.h"

#include "config/program/interrupt.h"
#include "tools/common/exit_status.h"
#include "tools/common/unnamed_cluster.h"
#include "tools/migrate/from_etcd/follower.h"
#include "tools/migrate/from_redis/source.h"

static bool read_mode(struct migration *migration)
{
    static const enum option_id flags[] = {[MIGRATE_CHECK] = OPTION_CHECK,
                                           [MIGRATE_VERIFY] = OPTION_VERIFY,
                                           [MIGRATE_CUT_OVER] = OPTION_CUT_OVER,
                                           [MIGRATE_ROLL_BACK] = OPTION_ROLL_BACK};
    for (enum migrate_mode mode = MIGRATE_CHECK; mode <= MIGRATE_ROLL_BACK; mode++) {
        if (options_number(migration->options, flags[mode]) == 0) {
            continue;
        }
        if (migration->mode != MIGRATE_FOLLOW) {
            return migrate_fail("use only one of --check, --verify, --cut-over and --roll-back");
        }
        migration->mode = mode;
    }
    if (options_given(migration->options, OPTION_SHARD)) {
        return migrate_fail("a migration covers all shards, so omit --shard");
    }
    migration->replaces = options_number(migration->options, OPTION_REPLACE_KEYS) != 0;
    if (migration->replaces && migration->mode > MIGRATE_CHECK) {
        return migrate_fail("--replace only applies to the start of a migration");
    }
    if (options_number(migration->options, OPTION_FORCE) != 0 &&
        migration->mode != MIGRATE_ROLL_BACK) {
        return migrate_fail("--force needs --roll-back");
    }
    return options_number(migration->options, OPTION_ONE_WAY) == 0 ||
           migration->mode == MIGRATE_CUT_OVER || migrate_fail("--one-way needs --cut-over");
}

static bool read_source(struct migration *migration)
{
    const struct options *options = migration->options;
    char error[512];
    if (options->argument_count != 1) {
        return migrate_fail("specify one source, such as redis://old:6379");
    }
    return source_url_read(options, (const char *)options->arguments[0].data, &migration->url,
                           error, sizeof error) ||
           migrate_fail("%s", error);
}

static bool run(struct migration *migration)
{
    /* No link has an empty name, so this only tests the permission. */
    if (migration->mode == MIGRATE_CHECK && !target_stop(&migration->target, "")) {
        return migrate_fail_at_target(migration);
    }
    if (migration->url.is_etcd) {
        return migrate_etcd(migration);
    }
    return migrate_redis(migration);
}

static enum harm harm_of(const struct migration *migration)
{
    if (migration->mode == MIGRATE_CHECK || migration->mode == MIGRATE_VERIFY) {
        return HARM_NONE;
    }
    return migration->replaces ? HARM_DESTROYS : HARM_CHANGES;
}

int migrate_main(const struct options *options)
{
    struct migration migration = {.options = options};
    if (!read_mode(&migration) || !read_source(&migration)) {
        return EXIT_USAGE;
    }
    char error[OPTIONS_ERROR_SIZE];
    if (!unnamed_cluster_confirm(options, harm_of(&migration), "migrate", error, sizeof error)) {
        return tool_error("migrate", EXIT_NOT, "%s", error);
    }
    if (!cli_connection_init(&migration.connection, options)) {
        (void)migrate_fail("%s", migration.connection.reason);
        return EXIT_USAGE;
    }
    interrupt_hold_all();
    int exit_status = EXIT_USAGE;
    if (migration_open(&migration)) {
        exit_status = run(&migration) ? EXIT_DONE : EXIT_FAILED;
    }
    migration_close(&migration);
    interrupt_release();
    return exit_status;
}
