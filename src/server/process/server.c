#include "server/process/server.h"

#include "base/last_words.h"
#include "base/memory.h"
#include "cluster/node.h"
#include "cluster/tls.h"
#include "config/config_file.h"
#include "io/io.h"
#include "io/zeros.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/server_options.h"
#include "server/process/audit.h"
#include "server/process/cluster_options.h"
#include "server/process/founding_guard.h"
#include "server/process/initial_password.h"
#include "server/process/log.h"
#include "server/process/server_review.h"
#include "server/process/service_manager.h"
#include "server/process/settings.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { SERVER_RESTARTS = 3 };

void server_complain(struct log_style *style, const char *sentence)
{
    struct buf text = {0};
    buf_print(&text, "%s%s", style->json ? "" : "kvapp server: ", sentence);
    buf_put_u8(&text, '\0');
    log_sentence(style, (const char *)text.data);
    buf_done(&text);
}

static void tune_heap(const struct io *io)
{
    struct io_memory memory;
    io_memory(io, &memory);
    (void)io_zeros(); /* They need a huge page, and the next call turns those off. */
    memory_tune_heap(io_memory_smallest(&memory));
}

/*
 * Ignores signals that would end the server without a leadership transfer. A closing terminal sends
 * SIGHUP, which makes the node read its configuration file again from when it has started. Service
 * managers and logrotate send SIGUSR1 or SIGUSR2 to servers that reopen their log, which this
 * server never needs. SIGXFSZ reports a limit on file sizes, which the failing write reports, too.
 * The first process of a container adopts orphans. Ignoring SIGCHLD prevents zombies.
 */
void server_ignore_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGUSR1, SIGUSR2, SIGXFSZ};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        (void)signal(numbers[i], SIG_IGN);
    }
    if (getpid() == 1) {
        (void)signal(SIGCHLD, SIG_IGN);
    }
}

/* ---- remarks about options and the environment ---- */

/* Says in one line that variables such as `name` come from Kubernetes. */
static void explain_kubernetes(struct log_style *style, struct slice name)
{
    char line[256];
    (void)snprintf(line, sizeof line,
                   "%.*s and variables like it were set by Kubernetes for a Service: they are not "
                   "options, and this server ignores them",
                   (int)name.size, (const char *)name.data);
    log_line(style, KVAPP_LOG_INFO, line);
}

static void explain_variables(struct log_style *style)
{
    struct slice of_kubernetes = {0};
    for (char **at = environ; *at != NULL; at++) {
        const struct slice name = slice_of(*at, strcspn(*at, "="));
        const char *value = *at + name.size;
        if (options_is_of_kubernetes(name, slice_of_string(value + (*value == '=')))) {
            const struct option *same = config_file_option(name);
            of_kubernetes = of_kubernetes.data == NULL || same != NULL ? name : of_kubernetes;
        }
    }
    if (of_kubernetes.data != NULL) {
        explain_kubernetes(style, of_kubernetes);
    }
}

static void log_warnings(const struct option_texts *texts, struct log_style *style)
{
    for (const struct option_text *at = texts->warnings; at != NULL; at = at->next) {
        log_line(style, KVAPP_LOG_WARN, at->text);
    }
}

void server_explain_options(const struct options *options, enum kvapp_log_level level,
                            struct log_style *style)
{
    if (level < KVAPP_LOG_WARN) {
        return;
    }
    log_warnings(&options->texts, style);
    if (options->file != NULL) {
        log_warnings(&options->file->texts, style);
    }
    if (level >= KVAPP_LOG_INFO) {
        explain_variables(style);
    }
}

/* Returns whether the server may start. With data, it only warns of a doubtful option, so that a
 * restart or an upgrade does not take a service down. */
static bool passes_review(const struct options *options, enum kvapp_log_level level,
                          struct log_style *style)
{
    struct findings findings = {0};
    server_review(options, &findings);
    const struct review_finding *refusal =
        findings_refusal(&findings, server_has_data(options) ? &findings : NULL);
    const bool passes = refusal == NULL;
    if (!passes) {
        server_complain(style, refusal->text);
    }
    for (size_t i = 0; i < findings.count && passes && level >= KVAPP_LOG_WARN; i++) {
        log_line(style, KVAPP_LOG_WARN, findings.at[i].text);
    }
    findings_done(&findings);
    return passes;
}

static int run_node(const struct options *options, struct kvapp_node_options *node_options,
                    const struct supervision *supervision, struct log_style *style,
                    struct settings *settings)
{
    char error[OPTIONS_ERROR_SIZE] = "";
    struct kvapp_node *node = NULL;
    struct founding_guard guard;
    founding_guard_init(&guard, options, node_options);
    int err = kvapp_node_new(node_options, error, sizeof error, &node);
    if (err != 0) {
        server_complain(style, error);
        return err == KV_ERR_INVALID ? SERVER_USAGE : SERVER_FAILED;
    }
    node->tls->has_own_authority = supervision->has_own_authority;
    if (supervision->share != NULL && supervision->share->memory_parts > 1) {
        io_set_share(node->io, *supervision->share);
        tune_heap(node->io);
    }
    settings_set_node(settings, node, supervision->socket);
    /* The log says why the node ends. The operator wanted a removed server to end, so that is no
     * failure. */
    err = service_run(supervision, node, &guard);
    kvapp_node_free(node);
    if (err == KV_ERR_NO_MEMORY) {
        return SERVER_RESTARTS;
    }
    return err == 0 || err == KV_ERR_REMOVED ? SERVER_DONE : SERVER_FAILED;
}

/* Runs the server, with an audit log if --audit asks for one. */
static int run_with_audit(const struct options *options, struct kvapp_node_options *node_options,
                          const struct supervision *supervision, struct log_style *style)
{
    char error[OPTIONS_ERROR_SIZE] = "";
    struct line_writer *audit = NULL;
    const char *where = options_string(options, OPTION_AUDIT);
    if (where != NULL) {
        if (audit_log_new(where, error, sizeof error, &audit) != 0) {
            server_complain(style, error);
            return SERVER_FAILED;
        }
        node_options->audit = audit_log_line;
        node_options->audit_unwritten = audit_log_unwritten;
        node_options->audit_context = audit;
    }
    struct settings *settings = settings_new(options, node_options->log_level, style);
    node_options->settings = settings_functions(settings);
    const int status = run_node(options, node_options, supervision, style, settings);
    settings_free(settings);
    const uint64_t lost = audit == NULL ? 0 : line_writer_free(audit);
    if (lost > 0) {
        (void)snprintf(error, sizeof error,
                       "%" PRIu64 " lines of the audit log (%.400s) were not written", lost, where);
        log_line(style, KVAPP_LOG_ERROR, error);
    }
    return status;
}

static int run(const struct options *options, const struct supervision *supervision,
               struct log_style *style)
{
    char error[SERVER_MISTAKE_SIZE] = "";
    struct kvapp_node_options node_options;
    struct cluster_options of_cluster;
    struct initial_password initial;
    kvapp_node_options_init(&node_options);
    if (!server_check_first(options, error, sizeof error) ||
        server_options_fill(options, &node_options, error, sizeof error) != 0 ||
        cluster_options_fill(options, &of_cluster, &node_options, error, sizeof error) != 0 ||
        !initial_password_fill(options, &initial, &node_options, error, sizeof error)) {
        server_complain(style, error);
        return SERVER_USAGE;
    }
    if (!passes_review(options, node_options.log_level, style)) {
        return SERVER_USAGE;
    }
    if (supervision->socket == SERVICE_SYSTEMD) { /* A supervisor has done this. */
        server_explain_options(options, node_options.log_level, style);
    }
    if (initial.notice[0] != '\0') {
        log_line(style, KVAPP_LOG_INFO, initial.notice);
    }
    node_options.log = log_line;
    node_options.log_unwritten = log_unwritten;
    node_options.log_context = style;
    node_options.handle_signals = true;
    return run_with_audit(options, &node_options, supervision, style);
}

struct log_style server_log_style(const struct options *options)
{
    return (struct log_style){
        .colour = log_wants_colour(STDERR_FILENO),
        .json = options_number(options, OPTION_LOG_FORMAT) != 0,
        .has_priority = journal_reads(STDERR_FILENO),
        .has_shard = options->file != NULL && options_given(options, OPTION_SHARD) &&
                     (options->file->has_selection || options->is_assigned[OPTION_SHARD]),
        .shard = (unsigned)options_number(options, OPTION_SHARD),
    };
}

int server_main(const struct options *options, const struct supervision *supervision)
{
    server_ignore_signals();
    tune_heap(NULL);
    struct log_style style = server_log_style(options);
    log_begin(&style, STDERR_FILENO);
    const int status = run(options, supervision, &style);
    log_end(&style);
    if (status == SERVER_RESTARTS) {
        abort(); /* systemd restarts a server after a signal, but not after an exit status. */
    }
    return status;
}
