#include "tools/migrate/migrate.h"

#include "program/interrupt.h"
#include "tools/common/exit_status.h"
#include "tools/migrate/etcd/etcd.h"
#include "tools/migrate/redis/source.h"

#include <stdlib.h>

/* One write per line, because several threads may print. */
static __attribute__((format(printf, 3, 0))) void print_line(FILE *out, const char *prefix,
                                                             const char *format, va_list arguments)
{
    struct buf line = {0};
    buf_vprint(&line, format, arguments);
    (void)fprintf(out, "%s%.*s\n", prefix, SHOWN(line));
    (void)fflush(out);
    buf_done(&line);
}

void migrate_say(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_line(stdout, "", format, arguments);
    va_end(arguments);
}

bool migrate_fail(const char *format, ...)
{
    if (!interrupt_pending()) {
        va_list arguments;
        va_start(arguments, format);
        print_line(stderr, "kvapp migrate: ", format, arguments);
        va_end(arguments);
    }
    return false;
}

bool migrate_fail_at_target(const struct migration *migration)
{
    return migrate_fail("the cluster: %s", migration->target.channel.error);
}

/* ---- options ---- */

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
    struct source_url *url = &migration->url;
    if (options->argument_count != 1) {
        return migrate_fail("specify one source, such as redis://old:6379");
    }
    const char *problem = source_url_parse((const char *)options->arguments[0].data, url);
    if (problem != NULL) {
        return migrate_fail("%s", problem);
    }
    const char *user = options_string(options, OPTION_SOURCE_USER);
    const char *password = getenv("KVAPP_SOURCE_PASSWORD");
    const char *path = options_string(options, OPTION_SOURCE_PASSWORD_FILE);
    char error[512];
    if (url->user[0] == '\0' && user != NULL) {
        (void)snprintf(url->user, sizeof url->user, "%s", user);
    }
    if (url->password[0] == '\0' && password != NULL) {
        /* Released versions use it verbatim, so a line break only gets a warning. */
        (void)snprintf(url->password, sizeof url->password, "%s", password);
    }
    if (path != NULL &&
        !password_read_file("source-password-file", path, url->password, error, sizeof error)) {
        return migrate_fail("%s", error);
    }
    password_warn("the source's login", url->password);
    return true;
}

static bool read_source_tls(struct migration *migration)
{
    const struct io_tls_options files = {
        .certificate = options_string(migration->options, OPTION_SOURCE_TLS_CERT),
        .key = options_string(migration->options, OPTION_SOURCE_TLS_KEY),
        .authorities = options_string(migration->options, OPTION_SOURCE_TLS_CA),
    };
    char reason[512];
    if (!migration->url.uses_tls) {
        return (files.certificate == NULL && files.authorities == NULL) ||
               migrate_fail("the --source-tls options need a rediss:// or etcds:// URL");
    }
    return io_tls_new(migration->io, &files, reason, sizeof reason, &migration->source_tls) == 0 ||
           migrate_fail("%s", reason);
}

/* ---- running ---- */

bool migration_open(struct migration *migration)
{
    const bool is_portable = migration->connection.options.portable_io;
    char reason[512];
    migration->io = NULL;
    migration->source_tls = NULL;
    migration->target = (struct target){0};
    if (io_new(is_portable ? IO_BACKEND_PORTABLE : IO_BACKEND_AUTO, reason, sizeof reason,
               &migration->io) != 0) {
        return migrate_fail("%s", reason);
    }
    if (!target_init(&migration->target, migration->io, &migration->connection)) {
        return migrate_fail_at_target(migration);
    }
    return read_source_tls(migration);
}

void migration_close(struct migration *migration)
{
    target_done(&migration->target);
    io_tls_free(migration->source_tls);
    io_free(migration->io);
}

bool migration_start_link(struct migration *migration, struct source_link *link, bool resets)
{
    text_copy(link->source, sizeof link->source, slice_of_string(migration->url.shown));
    return target_start(&migration->target, link, resets);
}

static bool run(struct migration *migration)
{
    /* No link has an empty name, so this only tests the feature level and the permission. */
    if (migration->mode == MIGRATE_CHECK && !target_stop(&migration->target, "")) {
        return migrate_fail_at_target(migration);
    }
    if (migration->url.is_etcd) {
        return migrate_etcd(migration);
    }
    return migrate_redis(migration);
}

int migrate_main(const struct options *options)
{
    struct migration migration = {.options = options};
    if (!read_mode(&migration) || !read_source(&migration)) {
        return EXIT_USAGE;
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
