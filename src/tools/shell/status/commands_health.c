#include "tools/shell/status/commands_health.h"

#include "client/shards.h"
#include "config/program/clock.h"
#include "tools/common/advice.h"
#include "tools/common/cli.h"
#include "tools/shell/status/cluster_map.h"
#include "tools/shell/status/overview.h"
#include "tools/shell/status/status.h"

#include "base/number.h"

#include <stdio.h>
#include <stdlib.h>

#define BLOCKED "writes_blocked"
#define OTHER_CLUSTER "other_cluster"
#define PROTECTIONS "protections_differ"
#define UNCHECKED "member_unchecked"

/* ---- collecting ---- */

static struct kvapp_finding *find(struct cluster_health *health, uint64_t member,
                                  const char *problem)
{
    for (size_t i = 0; i < health->count; i++) {
        struct kvapp_finding *known = &health->findings[i];
        if (known->member == member && strcmp(known->problem, problem) == 0) {
            return known;
        }
    }
    return NULL;
}

/* Every server reports each protection that differs, and names it before the first colon. */
static bool has_difference(const struct cluster_health *health, const struct kvapp_finding *finding)
{
    const size_t size = strcspn(finding->sentence, ":") + 1;
    for (size_t i = 0; i < health->count; i++) {
        if (strncmp(health->findings[i].sentence, finding->sentence, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Only the leader knows that it refuses puts because a member lacks memory. The other servers only
 * report that the member's memory is low. */
static void add_finding(struct cluster_health *health, const struct kvapp_finding *finding)
{
    const bool is_full = strcmp(finding->problem, "memory_full") == 0;
    const bool is_low = strcmp(finding->problem, "memory_low") == 0;
    struct kvapp_finding *low = is_full ? find(health, finding->member, "memory_low") : NULL;
    if (low != NULL) {
        *low = *finding;
        return;
    }
    const bool is_known =
        strcmp(finding->problem, PROTECTIONS) == 0
            ? has_difference(health, finding)
            : find(health, finding->member, finding->problem) != NULL ||
                  (is_low && find(health, finding->member, "memory_full") != NULL);
    if (!is_known && health->count < CLUSTER_FINDINGS_MAX) {
        health->findings[health->count] = *finding;
        health->count++;
    }
}

/* Servers that were each started alone know nothing of each other. Only the client's list has them
 * all. */
static void compare_clusters(struct cluster_health *health, const struct kvapp_member *members,
                             size_t count)
{
    const struct kvapp_member *first = NULL;
    for (const struct kvapp_member *member = members; member < members + count; member++) {
        if (!member->reachable || member->cluster_id == 0) {
            continue;
        }
        first = first == NULL ? member : first;
        if (member->cluster_id != first->cluster_id) {
            struct kvapp_finding finding = {.member = member->id, .problem = OTHER_CLUSTER};
            (void)snprintf(
                finding.sentence, sizeof finding.sentence,
                "node %llu at %.120s and node %llu at %.120s belong to different "
                "clusters, so their keys differ. Remove one of them from --cluster, or add it to "
                "the other's cluster with an empty data directory (`kvapp client member add`)",
                (unsigned long long)first->id, first->address, (unsigned long long)member->id,
                member->address);
            add_finding(health, &finding);
        }
    }
}

static bool has_other_cluster(const struct cluster_health *health)
{
    for (size_t i = 0; i < health->count; i++) {
        if (strcmp(health->findings[i].problem, OTHER_CLUSTER) == 0) {
            return true;
        }
    }
    return false;
}

static void add_unchecked(struct cluster_health *health, uint64_t id, const char *address,
                          struct slice reason)
{
    struct kvapp_finding finding = {.member = id, .problem = UNCHECKED};
    (void)snprintf(finding.sentence, sizeof finding.sentence,
                   "node %llu at %.120s could not be asked, so it may have problems that are not "
                   "shown: %.*s",
                   (unsigned long long)id, address, SLICE_ARGS(reason));
    add_finding(health, &finding);
}

void commands_health_collect(struct cli *cli, const struct kvapp_member *members, size_t count,
                             struct cluster_health *ret_health)
{
    const uint64_t leader = status_leader(members, count);
    *ret_health = (struct cluster_health){
        /* If the leader does not send its report, these hold until a read has failed. */
        .serves_reads = leader != 0,
        .serves_writes = leader != 0,
    };
    for (size_t i = 0; i < count; i++) {
        struct kvapp_health server;
        if (!members[i].reachable) {
            continue;
        }
        const int status = kvapp_health(cli->client, members[i].address, &server);
        if (status != 0) {
            add_unchecked(ret_health, members[i].id, members[i].address,
                          slice_of_string(kvapp_client_error(cli->client)));
            continue;
        }
        for (size_t finding = 0; finding < server.count; finding++) {
            /* Followers only repeat why the leader refuses writes. */
            if (server.id == leader || strcmp(server.at[finding].problem, BLOCKED) != 0) {
                add_finding(ret_health, &server.at[finding]);
            }
        }
        if (server.id == leader || ret_health->backup_by[0] == '\0') {
            memcpy(ret_health->backup_by, server.backup_by, sizeof server.backup_by);
            ret_health->backup_age_ms = server.backup_age_ms;
        }
        if (server.id == leader) {
            ret_health->serves_reads = server.serves_reads;
            ret_health->serves_writes = server.serves_writes;
        }
    }
    if (!has_other_cluster(ret_health)) {
        compare_clusters(ret_health, members, count);
    }
}

/* Reports the members that have not replied, unless the leader has already reported them as down.
 */
static void add_silent_members(struct cli *cli, const struct cluster_map *servers,
                               struct cluster_health *health)
{
    if (servers->unanswered != NULL) {
        add_unchecked(health, servers->unanswered->id, servers->unanswered->address,
                      slice_of_string("it did not list the members in time, so only the servers in "
                                      "--cluster were checked"));
    }
    for (size_t i = 0; i < servers->membership.count; i++) {
        const struct kvapp_peer *member = &servers->membership.at[i];
        if (cluster_map_find(servers, member->id) == NULL &&
            find(health, member->id, "member_away") == NULL) {
            struct buf reason = {0};
            cluster_map_explain(cli, member, &reason);
            add_unchecked(health, member->id, member->address, buf_slice(&reason));
            buf_done(&reason);
        }
    }
}

/* ---- printing ---- */

/* Whether the sentence says "node 3". Some speak of "this server", as its own log does. */
static bool names_member(const struct kvapp_finding *finding)
{
    char name[32];
    const size_t size =
        (size_t)snprintf(name, sizeof name, "node %llu", (unsigned long long)finding->member);
    const char *at = strstr(finding->sentence, name);
    while (at != NULL && at[size] >= '0' && at[size] <= '9') {
        at = strstr(at + size, name);
    }
    return at != NULL;
}

void commands_health_print(FILE *out, const struct cluster_health *health, bool is_summary)
{
    for (size_t i = 0; i < health->count; i++) {
        const struct kvapp_finding *finding = &health->findings[i];
        if (is_summary && strcmp(finding->problem, "shard_problem") == 0) {
            continue;
        }
        /* Without its node, such a line is the same for all shards that report it. */
        const bool is_of_others =
            is_summary && (strcmp(finding->problem, "shard_unavailable") == 0 ||
                           strcmp(finding->problem, "shard_users_behind") == 0);
        (void)fprintf(out, "%s: ", finding->problem);
        if (!is_of_others && !names_member(finding) && strcmp(finding->problem, PROTECTIONS) != 0 &&
            strcmp(finding->problem, BLOCKED) != 0) {
            (void)fprintf(out, "node %llu: ", (unsigned long long)finding->member);
        }
        (void)fprintf(out, "%s\n", finding->sentence);
    }
}

json_t *commands_health_json(const struct cluster_health *health)
{
    json_t *array = json_array();
    for (size_t i = 0; i < health->count; i++) {
        const struct kvapp_finding *finding = &health->findings[i];
        json_t *object = json_pack("{s:I, s:o, s:o}", "member", (json_int_t)finding->member,
                                   "problem", output_json_text(finding->problem), "message",
                                   output_json_text(finding->sentence));
        output_add(array, object);
    }
    return array;
}

/* ---- the command ---- */

/* A read proves that a majority answers the leader, even if it finds no key. A user without the
 * right to read this key gets no proof, so only the reports of the servers count. */
static int try_read(struct cli *cli)
{
    struct kvapp_reply reply = {0};
    int status = kvapp_get(cli->client, "health", strlen("health"), &reply);
    if (status == KV_ERR_WRONG_SHARD) { /* Every shard can read its directory. */
        struct shard_report report = {0};
        status = client_shard_report(cli->client, true, &report);
        free(report.directory);
    }
    return status == KV_ERR_NOT_FOUND || status == KV_ERR_FORBIDDEN ? 0 : status;
}

/* A migration is no health problem, but the verdict must not promise that clients can write. It is
 * not in a server's health report, because released clients reject a report with new fields. */
static void ask_for_overview(struct cli *cli, const struct kvapp_member *members, size_t count,
                             struct overview *overview)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i].reachable && !members[i].witness) {
            (void)overview_add(overview, cli, members[i].address);
            return;
        }
    }
}

/* `failure` says why a read has failed, or is "". */
static void print_verdict(const struct cli *cli, const struct cluster_health *health,
                          const char *failure, const struct overview *overview)
{
    FILE *out = cli->output.out;
    const char *whole = cli->shards.is_one_of_all ? "shard" : "cluster";
    if (advice_is_leader_out_of_reach(failure)) {
        (void)fprintf(out, "The %s has a leader, but does not serve this client (%s); %s\n", whole,
                      failure, advice_for(KV_ERR_TIMEOUT, failure, false));
    } else if (health->serves_reads && health->serves_writes && has_other_cluster(health)) {
        (void)fputs("The servers belong to different clusters\n", out);
    } else if (health->serves_writes && overview->numbers[OVERVIEW_LINKS] > 0) {
        (void)fprintf(out,
                      "OK, the %s follows %s, so its %s keys are read-only until the "
                      "cut-over\n",
                      whole, overview->source,
                      strcmp(overview->followed, "etcd") == 0 ? "etcd" : "Redis");
    } else if (health->serves_reads && health->serves_writes) {
        (void)fprintf(out, "OK, the %s serves reads and writes\n", whole);
    } else if (health->serves_reads) {
        (void)fprintf(out, "The %s serves reads, but refuses writes\n", whole);
    } else {
        (void)fprintf(out, "The %s serves neither reads nor writes\n", whole);
    }
}

static void print_backup(FILE *out, const struct cluster_health *health)
{
    char age[DURATION_TEXT_SIZE];
    if (health->backup_by[0] != '\0') {
        (void)fprintf(out, "The newest backup is %s old, and was taken by %s\n",
                      number_describe_duration(health->backup_age_ms, age), health->backup_by);
    }
}

static json_t *backup_json(const struct cluster_health *health)
{
    return health->backup_by[0] == '\0'
               ? json_null()
               : json_pack("{s:I, s:o}", "age_seconds", (json_int_t)(health->backup_age_ms / 1000),
                           "by", output_json_text(health->backup_by));
}

static json_t *migration_json(const struct overview *overview)
{
    return overview->numbers[OVERVIEW_LINKS] == 0
               ? json_null()
               : json_pack("{s:o, s:o}", "keyspace", output_json_text(overview->followed), "source",
                           output_json_text(overview->source));
}

static json_t *members_json(const struct cluster_map *servers, struct cluster_health *health)
{
    json_t *array = json_array();
    for (size_t i = 0; i < servers->membership.count; i++) {
        const struct kvapp_peer *member = &servers->membership.at[i];
        const bool is_checked = cluster_map_find(servers, member->id) != NULL &&
                                find(health, member->id, UNCHECKED) == NULL;
        output_add(array, json_pack("{s:I, s:o, s:b}", "id", (json_int_t)member->id, "address",
                                    output_json_text(member->address), "checked", is_checked));
    }
    return array;
}

enum exit_status commands_health_run(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    struct cluster_map servers = {0};
    if (!cli_get_status(cli, servers.at, &servers.count)) {
        cli_show_unreachable(cli);
        return EXIT_NO_ANSWER;
    }
    cluster_map_add_unlisted(cli, &servers);
    struct cluster_health health;
    commands_health_collect(cli, servers.at, servers.count, &health);
    add_silent_members(cli, &servers, &health);
    const char *failure = "";
    const int status = health.serves_reads ? try_read(cli) : 0;
    if (status == KV_ERR_LOGIN && servers.at[0].witness) {
        (void)cli_show_error(cli, status); /* The witness could not check the login. */
        return EXIT_NO_ANSWER;
    }
    if (status != 0) {
        failure = kvapp_client_error(cli->client);
        health.serves_reads = false;
        health.serves_writes = false;
    }
    const bool is_well = health.serves_reads && health.serves_writes && !has_other_cluster(&health);
    struct overview overview = {0};
    if (health.serves_reads) {
        ask_for_overview(cli, servers.at, servers.count, &overview);
    }
    if (cli->output.json) {
        output_json(
            &cli->output,
            json_pack("{s:b, s:b, s:b, s:o, s:o, s:o, s:o, s:o}", "ok", is_well, "serves_reads",
                      health.serves_reads, "serves_writes", health.serves_writes, "problems",
                      commands_health_json(&health), "backup", backup_json(&health), "migration",
                      migration_json(&overview), "archive", overview_archive_json(&overview),
                      "members", members_json(&servers, &health)));
    } else {
        print_verdict(cli, &health, failure, &overview);
        commands_health_print(cli->output.out, &health, cli->shards.is_one_of_all);
        if (!cli->shards.is_one_of_all) {
            print_backup(cli->output.out, &health);
            overview_print_archive(cli->output.out, &overview);
        }
    }
    return is_well ? EXIT_DONE : EXIT_NOT;
}

/* ---- quarantine void ---- */

enum { VOID_SECONDS = 30, VOID_RETRY_MS = 200 };

/* Servers that wait for memory restart to give up the entry, so the request may break off. */
static int void_patiently(struct cli *cli, const struct kvapp_void_request *request,
                          struct kvapp_void_result *ret_result)
{
    const uint64_t until_ns = clock_now_ns() + VOID_SECONDS * UINT64_C(1000000000);
    int status = 0;
    do {
        status = kvapp_void(cli->client, request, ret_result);
    } while ((status == KV_ERR_STOPPED || status == KV_ERR_BUSY || status == KV_ERR_TIMEOUT ||
              status == KV_ERR_CONNECTION || status == KV_ERR_NO_LEADER) &&
             clock_now_ns() < until_ns &&
             cli_wait_until(cli, clock_now_ns() + VOID_RETRY_MS * UINT64_C(1000000)));
    return status;
}

static void print_void(struct cli *cli, int status, const struct kvapp_void_result *plan,
                       const char *outcome, bool is_dry)
{
    if (cli->output.json) {
        output_json(&cli->output,
                    json_pack("{s:b, s:b, s:I, s:o, s:o}", "ok", status == 0, "dry_run", is_dry,
                              "entry", (json_int_t)plan->index, "plan",
                              output_json_text(plan->text), "outcome", output_json_text(outcome)));
    } else {
        (void)fprintf(status == 0 ? cli->output.out : cli->output.complaints, "%s\n%s\n",
                      plan->text, outcome);
    }
}

enum exit_status commands_health_quarantine(struct cli *cli, const struct cli_call *call)
{
    const bool is_dry = options_number(call->options, OPTION_DRY_RUN) != 0;
    struct kvapp_void_request request = {
        .dry_run = true, .force = options_number(call->options, OPTION_EVEN_IF_APPLIED) != 0};
    int64_t index = 0;
    if (!slice_equal(call->arguments[0], slice_of_string("void")) ||
        (call->count == 2 && (!number_parse(call->arguments[1], &index) || index <= 0))) {
        return cli_show_usage(cli, call->command);
    }
    request.index = (uint64_t)index;
    struct kvapp_void_result plan;
    struct kvapp_void_result done = {.text = "Nothing was changed."};
    int status = kvapp_void(cli->client, &request, &plan);
    if (status == 0 && !is_dry && plan.index != 0) {
        request.index = request.index == 0 ? plan.index : request.index;
        request.dry_run = false;
        status = void_patiently(cli, &request, &done);
    }
    if (status != 0 && status != KV_ERR_NOT_FOUND && status != KV_ERR_REFUSED) {
        return cli_show_error(cli, status);
    }
    print_void(cli, status, &plan, done.text, is_dry);
    /* Usually only one of the shards holds an entry. */
    cli->output.has_missed = cli->shards.is_one_of_all && status == KV_ERR_NOT_FOUND;
    return output_exit_status(status);
}
