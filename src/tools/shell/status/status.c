#include "tools/shell/status/status.h"

#include "client/shards.h"
#include "tools/common/advice.h"
#include "tools/common/cli.h"
#include "tools/setup/host_list.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/split_job/progress.h"
#include "tools/shell/status/commands_health.h"
#include "tools/shell/status/overview.h"
#include "tools/shell/table.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "tools/shell/status/cluster_map.h"

#include <stdio.h>
#include <stdlib.h>

static const struct column columns[] = {
    {"ID", "id", COLUMN_NUMBER},
    {"ADDRESS", "address", COLUMN_TEXT},
    {"REACHABLE", "reachable", COLUMN_TEXT},
    {"ROLE", "role", COLUMN_TEXT},
    {"TERM", "term", COLUMN_NUMBER},
    {"LEADER", "leader", COLUMN_NUMBER},
    {"LAST INDEX", "last_index", COLUMN_NUMBER},
    {"COMMIT", "commit", COLUMN_NUMBER},
    {"APPLIED", "applied", COLUMN_NUMBER},
    {"KEYS", "keys", COLUMN_NUMBER},
    {"IO", "io", COLUMN_TEXT},
    {"DIGEST", "digest", COLUMN_TEXT},
    {0},
};

uint64_t status_leader(const struct kvapp_member *members, size_t count)
{
    uint64_t leader = 0;
    uint64_t term = 0;
    for (size_t i = 0; i < count; i++) {
        const struct kvapp_member *member = &members[i];
        if (member->reachable && member->leader != 0 && member->term >= term) {
            leader = member->leader;
            term = member->term;
        }
    }
    return leader;
}

/* Whether the error is about TLS or the login, so that the server may well be running. */
static bool is_denial(const char *error)
{
    return advice_for(0, error, false) != NULL;
}

/* A value of NULL becomes null in JSON, for members that did not reply. */
static void set(json_t *object, const char *name, json_t *value)
{
    output_set(object, name, value == NULL ? json_null() : value);
}

static json_t *number_of(const struct kvapp_member *member, uint64_t number)
{
    return member->reachable ? json_integer((json_int_t)number) : NULL;
}

static json_t *text_of(const struct kvapp_member *member, const char *text)
{
    return member->reachable ? json_string(text) : NULL;
}

static json_t *hash_of(const struct kvapp_member *member, uint64_t hash)
{
    return member->reachable ? output_json_hash(hash) : NULL;
}

static json_t *member_object(const struct kvapp_member *member, uint64_t etcd_keys)
{
    json_t *object = json_object();
    set(object, "id", json_integer((json_int_t)member->id));
    set(object, "address", json_string(member->address));
    set(object, "reachable", json_boolean(member->reachable));
    set(object, "role", text_of(member, member->role));
    set(object, "term", number_of(member, member->term));
    set(object, "leader", member->leader == 0 ? NULL : number_of(member, member->leader));
    set(object, "commit", number_of(member, member->commit_index));
    set(object, "applied", number_of(member, member->applied_index));
    set(object, "last_index", number_of(member, member->last_index));
    set(object, "digest", hash_of(member, member->digest));
    set(object, "keys", number_of(member, member->key_count));
    set(object, "io", text_of(member, member->io_backend));
    set(object, "version", text_of(member, member->version));
    set(object, "cluster_id", hash_of(member, member->cluster_id));
    set(object, "uptime_ms", number_of(member, member->uptime_ms));
    set(object, "log_writes", number_of(member, member->log_writes));
    set(object, "log_syncs", number_of(member, member->log_syncs));
    set(object, "log_entries", number_of(member, member->log_entries));
    set(object, "log_bytes", number_of(member, member->log_bytes));
    set(object, "etcd_keys", number_of(member, etcd_keys));
    if (member->witness) {
        static const char *const absent[] = {"applied", "digest", "keys", "etcd_keys", "io"};
        for (size_t i = 0; i < sizeof absent / sizeof absent[0]; i++) {
            set(object, absent[i], NULL);
        }
        set(object, "witness", json_true());
    }
    return object;
}

/* Unlike JSON, the table has the keys of both keyspaces in one number. */
static void print_table(struct cli *cli, const struct kvapp_member *members, size_t count,
                        const uint64_t *etcd_keys, bool any)
{
    struct buf denials = {0};
    json_t *rows = json_array();
    for (size_t i = 0; i < count; i++) {
        const struct kvapp_member *member = &members[i];
        json_t *row = member_object(member, etcd_keys[i]);
        if (member->witness) {
            const bool leads = strcmp(member->role, "leader") == 0;
            set(row, "role", text_of(member, leads ? "witness-leader" : "witness"));
        } else {
            set(row, "keys", number_of(member, member->key_count + etcd_keys[i]));
        }
        if (any && !member->reachable && cluster_map_explain_denial(cli, member, &denials)) {
            set(row, "reachable", json_string("denied"));
        }
        output_add(rows, row);
    }
    table_print(cli->output.out, columns, rows);
    json_decref(rows);
    (void)fflush(cli->output.out);
    output_write(cli->output.complaints, buf_slice(&denials));
    buf_done(&denials);
}

/* Returns by how many committed entries the slowest member that has replied is behind. */
static uint64_t lag_of(const struct kvapp_member *members, size_t count)
{
    uint64_t newest = 0;
    uint64_t oldest = UINT64_MAX;
    for (const struct kvapp_member *member = members; member < members + count; member++) {
        if (member->reachable) {
            newest = larger(newest, member->commit_index);
            oldest = least(oldest, member->witness ? member->last_index : member->applied_index);
        }
    }
    return minus(newest, oldest);
}

static bool have_diverged(const struct kvapp_member *a, const struct kvapp_member *b)
{
    return a->reachable && b->reachable && !a->witness && !b->witness &&
           a->applied_index == b->applied_index && a->digest != b->digest;
}

/* A shard's line in the table of all shards. The members keep their order after a failover. */
static void print_row(struct cli *cli, const struct kvapp_member *members, size_t count, bool any)
{
    const uint64_t leader = status_leader(members, count);
    struct buf problems = {0};
    (void)fprintf(cli->output.out, "%5u %4llu ", cli->connection->options.shard,
                  (unsigned long long)lag_of(members, count));
    for (const struct kvapp_member *member = members; member < members + count; member++) {
        const char mark = !member->reachable     ? '!'
                          : member->id == leader ? '*'
                          : member->witness      ? '+'
                                                 : ' ';
        (void)fprintf(cli->output.out, " %c%s", mark, member->address);
        if (any && !member->reachable) {
            (void)cluster_map_explain_denial(cli, member, &problems);
        }
        for (const struct kvapp_member *other = members; other < member; other++) {
            if (have_diverged(other, member)) {
                buf_print(&problems, "%s and %s have different digests\n", other->address,
                          member->address);
            }
        }
    }
    (void)fputc('\n', cli->output.out);
    (void)fflush(cli->output.out);
    output_write(cli->output.complaints, buf_slice(&problems));
    buf_done(&problems);
}

static void print_json(struct output *output, const struct kvapp_member *members, size_t count,
                       const uint64_t *etcd_keys, json_t *problems, const struct overview *overview,
                       const struct split_progress *split, const char *denial)
{
    json_t *object = json_object();
    uint64_t leader = status_leader(members, count);
    set(object, "leader", leader == 0 ? NULL : json_integer((json_int_t)leader));
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        output_add(array, member_object(&members[i], etcd_keys[i]));
    }
    set(object, "members", array);
    set(object, "problems", problems);
    overview_set_json(object, overview);
    if (split->stage != STAGE_NONE) {
        set(object, "split", split_progress_json(split));
    }
    if (denial != NULL) {
        set(object, "error", json_string(kvapp_err_name(advice_unreachable_status(denial))));
        set(object, "message", output_json_text(denial));
    }
    output_json(output, object);
}

static bool has_address(const struct kvapp_peers *peers, const char *address)
{
    size_t i = 0;
    while (i < peers->count && strcmp(peers->at[i].address, address) != 0) {
        i++;
    }
    return i < peers->count;
}

/* Reports that --cluster lists a former member. Prints nothing if the list uses different names for
 * the members than they use for each other. */
static void show_old_address(struct cli *cli, const struct kvapp_member *members, size_t count)
{
    struct kvapp_peers peers = {0};
    const struct kvapp_member *old = NULL;
    size_t unreachable = 0;
    for (size_t i = 0; i < count; i++) {
        unreachable += !members[i].reachable;
    }
    if (unreachable == 0 || kvapp_members(cli->client, &peers) != 0 || peers.leader == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const bool is_known = has_address(&peers, members[i].address);
        if (members[i].reachable && !is_known) {
            return;
        }
        old = is_known ? old : &members[i];
    }
    if (old == NULL) {
        return;
    }
    struct address_list present;
    struct buf list = {0};
    host_list_of_peers(&peers, &present);
    address_list_write(&present, &list);
    (void)fprintf(cli->output.complaints, "%s is no longer a member. Update %s--cluster to: %s\n",
                  old->address, scope_is_chosen(cli) ? "this shard's list in " : "",
                  (const char *)list.data);
    buf_done(&list);
}

static void ask_for_split(struct cli *cli, struct split_progress *progress)
{
    struct shard_report report = {0};
    if (client_shard_report(cli->client, false, &report) == 0) {
        split_progress_ask(cli->client, &report, progress);
    }
    free(report.directory);
}

static void print_split(FILE *out, const struct split_progress *progress)
{
    struct buf lines = {0};
    split_progress_put_lines(progress, &lines);
    output_write(out, buf_slice(&lines));
    buf_done(&lines);
}

enum exit_status status_run(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    struct kvapp_member members[MEMBERS_MAX] = {0};
    size_t count = 0;
    const bool any = cli_get_status(cli, members, &count);
    const bool is_denied = !any && is_denial(kvapp_client_error(cli->client));
    if (is_denied && !cli->output.json) {
        cli_show_unreachable(cli); /* A table would suggest that the servers are down. */
        return EXIT_NO_ANSWER;
    }
    struct cluster_health health;
    commands_health_collect(cli, members, count, &health);
    struct overview overview = {0};
    uint64_t etcd_keys[MEMBERS_MAX] = {0};
    for (size_t i = 0; i < count; i++) {
        etcd_keys[i] = members[i].reachable && !members[i].witness
                           ? overview_add(&overview, cli, members[i].address)
                           : 0;
    }
    struct split_progress split = {0};
    if (scope_is_chosen(cli) && status_leader(members, count) != 0) {
        ask_for_split(cli, &split);
    }
    if (cli->output.json) {
        print_json(&cli->output, members, count, etcd_keys, commands_health_json(&health),
                   &overview, &split, is_denied ? kvapp_client_error(cli->client) : NULL);
        return any ? EXIT_DONE : EXIT_NO_ANSWER;
    }
    /* Programs read the table from standard output, so the rest goes elsewhere. */
    if (cli->shards.is_one_of_all) {
        print_row(cli, members, count, any);
    } else {
        print_table(cli, members, count, etcd_keys, any);
    }
    if (!cli->output.quiet && cli->shards.is_one_of_all) {
        overview_print_troubles(cli->remarks, &overview);
        print_split(cli->remarks, &split);
    } else if (!cli->output.quiet) {
        (void)overview_print(cli->remarks, &overview, notes_are_watched(cli));
        print_split(cli->remarks, &split);
        if (overview.is_forbidden) {
            (void)fputs(
                "Note: this user lacks the permission +info, so the overview is missing and "
                "KEYS omits etcd keys\n",
                cli->remarks);
        }
    }
    commands_health_print(cli->output.complaints, &health, cli->shards.is_one_of_all);
    if (status_leader(members, count) != 0) {
        show_old_address(cli, members, count);
    }
    if (!any) {
        cli_show_unreachable(cli);
    }
    return any ? EXIT_DONE : EXIT_NO_ANSWER;
}
