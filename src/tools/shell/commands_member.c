/*
 * The commands `member`, `leader`, `snapshot` and `upgrade`.
 *
 * `member replace` takes several steps. Each step first checks whether it was done before, so that
 * the user can run the same command again after an interruption:
 *
 *     add the new member as a permanent learner ─► wait until it has caught up
 *         ─► promote it and remove the old member, in one change
 *
 * A new member at the address of the old one cannot run beside it, so the old one already leaves in
 * the first step. It does not answer, so the cluster survives as many failures as before.
 */
#include "tools/shell/commands_member.h"

#include "base/address_list.h"
#include "config/wrap.h"
#include "tools/common/cli.h"
#include "tools/common/clock.h"
#include "tools/shell/member_output.h"

#include <stdio.h>

enum {
    POLL_MS = 200,                 /* how often to check whether a member has caught up */
    PROGRESS_NS = 1000 * 1000000L, /* how often to print a member's progress */
};

/* ---- arguments ---- */

static bool parse_id(struct cli *cli, struct slice word, uint64_t *ret_id)
{
    static const struct option id = {.type = OPTION_U64, .min = 1, .max = INT64_MAX};
    char sentence[OPTIONS_ERROR_SIZE];
    if (option_check(&id, "the id", word, ret_id, sentence, sizeof sentence) != 0) {
        (void)output_usage(&cli->output, "Error: %s", sentence);
        return false;
    }
    return true;
}

/* A new address stays in the log, so it must be the one that the user means. */
static bool has_no_zeros(struct cli *cli, const char *address)
{
    char sentence[ADDRESS_SENTENCE_SIZE];
    if (address_check_zeros(address, sentence) != ADDRESS_ZEROS_NONE) {
        (void)output_usage(&cli->output, "Error: %s", sentence);
        return false;
    }
    return true;
}

/* Parses "4=host:port". */
static bool parse_member(struct cli *cli, struct slice word, struct listed_member *ret_member)
{
    char error[256];
    struct address_list members;
    bool named = memchr(word.data, '=', word.size) != NULL;
    int err =
        named ? address_list_parse((const char *)word.data, &members, error, sizeof error) : 0;
    if (err == 0 && named && members.count == 1) {
        *ret_member = members.at[0];
        return has_no_zeros(cli, ret_member->address);
    }
    (void)output_usage(&cli->output, "Error: %s",
                       err != 0 ? error
                                : "specify one member as ID=HOST:PORT, such as 4=127.0.0.1:8083");
    return false;
}

static bool has_flag(const struct cli_call *call, enum option_id id)
{
    return options_number(call->options, id) != 0;
}

/* ---- changes ---- */

/* Makes one change of the membership and prints its result or its plan. */
static enum exit_status change(struct cli *cli, const struct cli_call *call,
                               const struct kvapp_edit *edits, size_t count)
{
    const struct kvapp_change change = {
        .edits = edits,
        .edit_count = count,
        .dry_run = has_flag(call, OPTION_DRY_RUN),
        .force = has_flag(call, OPTION_FORCE),
    };
    struct kvapp_change_result result;
    int status = kvapp_change(cli->client, &change, &result);
    bool shows_plan = result.has_plan && (status == 0 || !cli->output.json);
    if (shows_plan) {
        member_output_plan(&cli->output, &result);
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (!shows_plan) {
        member_output_changed(&cli->output, &result.peers);
    }
    return EXIT_DONE;
}

/* Returns the member that a new one should ask to join: the leader, or a connected one if the
 * leader leaves. Its address stays in the configuration of the new member. */
static const struct kvapp_peer *find_guide(const struct kvapp_peers *peers, uint64_t leaving)
{
    const struct kvapp_peer *guide = member_output_find(peers, peers->leader);
    for (size_t i = 0; i < peers->count && guide != NULL && guide->id == leaving; i++) {
        const struct kvapp_peer *peer = &peers->at[i];
        guide = peer->voter && peer->connected && peer->id != leaving ? peer : guide;
    }
    return guide;
}

/* Prints how to start a member that is not connected. `leaving` is the member that it replaces, or
 * 0. */
static void say_how_to_start(struct cli *cli, const struct listed_member *member, uint64_t leaving)
{
    struct kvapp_peers peers;
    if (cli->output.json || kvapp_members(cli->client, &peers) != 0) {
        return;
    }
    const struct kvapp_peer *guide = find_guide(&peers, leaving);
    const struct kvapp_peer *new = member_output_find(&peers, member->id);
    if (guide == NULL || new == NULL || new->connected) {
        return;
    }
    static const struct kvapp_client_options plain = {0};
    bool known = new->incarnation != 0;
    member_output_start(&cli->output, member, guide->address, known,
                        cli->connection == NULL ? &plain : &cli->connection->options);
}

static enum exit_status run_add(struct cli *cli, const struct cli_call *call)
{
    struct listed_member member;
    if (!parse_member(cli, call->arguments[1], &member)) {
        return EXIT_USAGE;
    }
    const struct kvapp_edit edit = {
        .kind = has_flag(call, OPTION_LEARNER) ? KVAPP_ADD_KEPT : KVAPP_ADD_LEARNER,
        .id = member.id,
        .address = member.address,
    };
    enum exit_status exit_status = change(cli, call, &edit, 1);
    if (exit_status == EXIT_DONE && !has_flag(call, OPTION_DRY_RUN)) {
        say_how_to_start(cli, &member, 0);
    }
    return exit_status;
}

static enum exit_status run_one(struct cli *cli, const struct cli_call *call,
                                enum kvapp_edit_kind kind)
{
    struct kvapp_edit edit = {.kind = kind};
    if (!parse_id(cli, call->arguments[1], &edit.id)) {
        return EXIT_USAGE;
    }
    return change(cli, call, &edit, 1);
}

static enum exit_status run_remove(struct cli *cli, const struct cli_call *call)
{
    return run_one(cli, call, KVAPP_REMOVE);
}

static enum exit_status run_promote(struct cli *cli, const struct cli_call *call)
{
    return run_one(cli, call, KVAPP_PROMOTE);
}

static enum exit_status run_move(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_edit edit = {.kind = KVAPP_MOVE, .address = (const char *)call->arguments[2].data};
    if (!parse_id(cli, call->arguments[1], &edit.id) || !has_no_zeros(cli, edit.address)) {
        return EXIT_USAGE;
    }
    return change(cli, call, &edit, 1);
}

static enum exit_status run_list(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    struct kvapp_peers peers;
    int status = kvapp_members(cli->client, &peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    member_output_members(&cli->output, &peers);
    return EXIT_DONE;
}

/* ---- member replace ---- */

/* The progress of a new member that catches up. */
struct catch_up {
    uint64_t match;       /* the new member's match index at the last check */
    uint64_t leader;      /* the leader's last index at the last check */
    uint64_t progress_ns; /* when the match index last grew, or the time of the first check */
    uint64_t printed_ns;  /* when the progress was last printed; 0: not yet */
    uint64_t printed;     /* the match index that was printed */
};

static void print_progress(struct cli *cli, struct catch_up *progress, uint64_t id, uint64_t whole)
{
    uint64_t now_ns = clock_now_ns();
    if (cli->output.json || cli->output.quiet ||
        now_ns - progress->printed_ns < (uint64_t)PROGRESS_NS ||
        (progress->printed_ns != 0 && progress->match == progress->printed)) {
        return;
    }
    progress->printed_ns = now_ns;
    progress->printed = progress->match;
    (void)fprintf(cli->output.out, "node %llu has stored %llu of %llu entries\n",
                  (unsigned long long)id, (unsigned long long)progress->match,
                  (unsigned long long)whole);
    (void)fflush(cli->output.out);
}

/* Returns true if the member has stored everything that the leader had at the last check. Notes
 * when the member last made progress. */
static bool has_caught_up(struct cli *cli, struct catch_up *progress,
                          const struct kvapp_peers *peers, uint64_t id)
{
    const struct kvapp_peer *leader = member_output_find(peers, peers->leader);
    const struct kvapp_peer *peer = member_output_find(peers, id);
    if (leader == NULL || peer == NULL || peers->answered != peers->leader) {
        return false;
    }
    if (peer->match > progress->match) {
        progress->match = peer->match;
        progress->progress_ns = clock_now_ns();
    }
    bool caught_up = peer->connected && progress->leader != 0 && peer->match >= progress->leader;
    progress->leader = leader->match;
    if (!caught_up) {
        print_progress(cli, progress, id, leader->match);
    }
    return caught_up;
}

/* Waits until the member, which replaces `old`, has caught up. Gives up if it stores nothing new
 * for a request timeout. */
static enum exit_status wait_for(struct cli *cli, const struct listed_member *member, uint64_t old)
{
    struct catch_up progress = {.progress_ns = clock_now_ns()};
    uint64_t timeout_ns = (uint64_t)cli->timeout_ms * 1000000;
    for (;;) {
        struct kvapp_peers peers;
        int status = kvapp_members(cli->client, &peers);
        if (status != 0) {
            return cli_show_error(cli, status);
        }
        if (has_caught_up(cli, &progress, &peers, member->id)) {
            return EXIT_DONE;
        }
        bool interrupted = cli_is_interrupted(cli);
        if (interrupted || clock_now_ns() - progress.progress_ns > timeout_ns) {
            say_how_to_start(cli, member, old);
            (void)output_usage(&cli->output,
                               "Error: node %llu has not caught up; run the same command again to "
                               "continue",
                               (unsigned long long)member->id);
            return EXIT_NO_ANSWER;
        }
        (void)kvapp_client_run(cli->client, POLL_MS);
    }
}

static bool takes_address(const struct kvapp_peers *peers, uint64_t old,
                          const struct listed_member *new)
{
    const struct kvapp_peer *peer = member_output_find(peers, old);
    return peer != NULL && strcmp(peer->address, new->address) == 0;
}

/* Returns how many edits begin a replacement: 0, 1 or 2. */
static size_t first_edits(const struct kvapp_peers *peers, uint64_t old,
                          const struct listed_member *new, struct kvapp_edit edits[2])
{
    size_t count = 0;
    if (member_output_find(peers, new->id) != NULL) {
        return 0;
    }
    if (takes_address(peers, old, new)) {
        edits[count++] = (struct kvapp_edit){.kind = KVAPP_REMOVE, .id = old};
    }
    edits[count++] =
        (struct kvapp_edit){.kind = KVAPP_ADD_KEPT, .id = new->id, .address = new->address};
    return count;
}

/* Returns how many edits are left to finish a replacement: 0, 1 or 2. */
static size_t edits_left(const struct kvapp_peers *peers, uint64_t old,
                         const struct listed_member *new, struct kvapp_edit edits[2])
{
    size_t count = 0;
    const struct kvapp_peer *peer = member_output_find(peers, new->id);
    if (peer == NULL || !peer->voter) {
        edits[count++] = (struct kvapp_edit){.kind = KVAPP_PROMOTE, .id = new->id};
    }
    if (member_output_find(peers, old) != NULL && !takes_address(peers, old, new)) {
        edits[count++] = (struct kvapp_edit){.kind = KVAPP_REMOVE, .id = old};
    }
    return count;
}

/* Prints the final result of a replacement. The dry run needs `force`, because the new member is
 * not connected yet. */
static enum exit_status plan_replacement(struct cli *cli, const struct kvapp_peers *peers,
                                         uint64_t old, const struct listed_member *new)
{
    struct kvapp_edit edits[4];
    size_t count = first_edits(peers, old, new, edits);
    count += edits_left(peers, old, new, edits + count);
    const struct kvapp_change change = {
        .edits = edits, .edit_count = count, .dry_run = true, .force = true};
    struct kvapp_change_result result;
    int status = kvapp_change(cli->client, &change, &result);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    member_output_plan(&cli->output, &result);
    return EXIT_DONE;
}

static enum exit_status join(struct cli *cli, const struct kvapp_peers *peers, uint64_t old,
                             const struct listed_member *new)
{
    if (takes_address(peers, old, new) && member_output_find(peers, old)->connected) {
        return output_usage(
            &cli->output,
            "Error: node %llu is still running at %s; stop it, then run this command again",
            (unsigned long long)old, new->address);
    }
    struct kvapp_edit edits[2];
    const struct kvapp_change change = {.edits = edits,
                                        .edit_count = first_edits(peers, old, new, edits)};
    struct kvapp_change_result result;
    int status = kvapp_change(cli->client, &change, &result);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    say_how_to_start(cli, new, old);
    return EXIT_DONE;
}

static enum exit_status replace(struct cli *cli, const struct cli_call *call, uint64_t old,
                                const struct listed_member *new)
{
    struct kvapp_peers peers;
    int status = kvapp_members(cli->client, &peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    const struct kvapp_peer *there = member_output_find(&peers, new->id);
    if (there != NULL && strcmp(there->address, new->address) != 0) {
        return output_usage(&cli->output, "Error: node %llu is already a member, at %s",
                            (unsigned long long)new->id, there->address);
    }
    if (there == NULL && member_output_find(&peers, old) == NULL) {
        return output_usage(&cli->output, "Error: node %llu is not a member",
                            (unsigned long long)old);
    }
    if (there != NULL && there->voter && member_output_find(&peers, old) != NULL) {
        return output_usage(&cli->output,
                            "Error: node %llu is already a voter, so it cannot replace a member; "
                            "to only remove the old one, run '%smember remove %llu'",
                            (unsigned long long)new->id, output_program(&cli->output),
                            (unsigned long long)old);
    }
    struct kvapp_edit edits[2];
    if (there != NULL && edits_left(&peers, old, new, edits) == 0) {
        member_output_changed(&cli->output, &peers);
        return EXIT_DONE;
    }
    if (has_flag(call, OPTION_DRY_RUN)) {
        return plan_replacement(cli, &peers, old, new);
    }
    enum exit_status exit_status = EXIT_DONE;
    if (there == NULL) {
        exit_status = join(cli, &peers, old, new);
    }
    if (exit_status == EXIT_DONE && !has_flag(call, OPTION_FORCE)) {
        exit_status = wait_for(cli, new, old);
    }
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    size_t count = edits_left(&peers, old, new, edits);
    return change(cli, call, edits, count);
}

static enum exit_status run_replace(struct cli *cli, const struct cli_call *call)
{
    uint64_t old = 0;
    struct listed_member new;
    if (!parse_id(cli, call->arguments[1], &old) || !parse_member(cli, call->arguments[2], &new)) {
        return EXIT_USAGE;
    }
    if (old == new.id) {
        return output_usage(&cli->output,
                            "Error: the new member needs a new id; ids are never reused");
    }
    return replace(cli, call, old, &new);
}

/* ---- the commands ---- */

/* One of the commands behind `member`. */
struct part {
    const char *name;
    const char *arguments;
    const char *help;
    size_t argument_count; /* the number of arguments of `member`, including the name */
    bool changes;          /* the command changes the membership, so it has --dry-run and --force */
    enum exit_status (*run)(struct cli *cli, const struct cli_call *call);
};

static const struct part parts[] = {
    {
        .name = "list",
        .arguments = "",
        .help = "Show the members, their roles and how much they have stored",
        .argument_count = 1,
        .run = run_list,
    },
    {
        .name = "add",
        .arguments = " ID=HOST:PORT",
        .help = "Add a learner, which becomes a voter once it has caught up",
        .argument_count = 2,
        .changes = true,
        .run = run_add,
    },
    {
        .name = "promote",
        .arguments = " ID",
        .help = "Make a learner a voter",
        .argument_count = 2,
        .changes = true,
        .run = run_promote,
    },
    {
        .name = "remove",
        .arguments = " ID",
        .help = "Remove a member, which may be the leader",
        .argument_count = 2,
        .changes = true,
        .run = run_remove,
    },
    {
        .name = "replace",
        .arguments = " ID NEW=HOST:PORT",
        .help = "Add a member, wait until it has caught up, remove the old one",
        .argument_count = 3,
        .changes = true,
        .run = run_replace,
    },
    {
        .name = "move",
        .arguments = " ID HOST:PORT",
        .help = "Change the address of a member",
        .argument_count = 3,
        .changes = true,
        .run = run_move,
    },
};

enum { PART_COUNT = sizeof parts / sizeof parts[0] };

static bool has_misplaced_flag(const struct part *part, const struct cli_call *call)
{
    bool of_changes = has_flag(call, OPTION_DRY_RUN) || has_flag(call, OPTION_FORCE);
    return (of_changes && !part->changes) ||
           (has_flag(call, OPTION_LEARNER) && part->run != run_add);
}

static enum exit_status show_part_usage(struct cli *cli, const struct part *part)
{
    return output_usage(&cli->output, "Usage: %smember %s%s%s%s", output_program(&cli->output),
                        part->name, part->arguments, part->run == run_add ? " [--learner]" : "",
                        part->changes ? " [--dry-run] [--force]" : "");
}

void commands_member_print_help(FILE *out)
{
    for (size_t i = 0; i < PART_COUNT; i++) {
        wrap_entry(out, parts[i].help, "member %s%s", parts[i].name, parts[i].arguments);
    }
}

enum exit_status commands_member_run(struct cli *cli, const struct cli_call *call)
{
    for (size_t i = 0; i < PART_COUNT; i++) {
        const struct part *part = &parts[i];
        if (!slice_is_word(call->arguments[0], part->name)) {
            continue;
        }
        if (call->count != part->argument_count || has_misplaced_flag(part, call)) {
            return show_part_usage(cli, part);
        }
        return part->run(cli, call);
    }
    return cli_show_usage(cli, call->command);
}

enum exit_status commands_member_leader(struct cli *cli, const struct cli_call *call)
{
    uint64_t to = 0;
    uint64_t leader = 0;
    if (!slice_is_word(call->arguments[0], "transfer")) {
        return cli_show_usage(cli, call->command);
    }
    if (call->count == 2 && !parse_id(cli, call->arguments[1], &to)) {
        return EXIT_USAGE;
    }
    int status = kvapp_transfer(cli->client, to, &leader);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:I}", "ok", 1, "leader", (json_int_t)leader));
    } else {
        (void)fprintf(cli->output.out, "OK, node %llu leads\n", (unsigned long long)leader);
    }
    return EXIT_DONE;
}

/* Makes one member take a snapshot, and prints a line or adds an element for it. */
static int take_snapshot(struct cli *cli, const struct kvapp_peer *peer, json_t *array)
{
    uint64_t index = 0;
    int status = kvapp_snapshot(cli->client, peer->address, &index);
    json_int_t id = (json_int_t)peer->id;
    if (cli->output.json && status == 0) {
        output_add(array, json_pack("{s:I, s:I}", "id", id, "index", (json_int_t)index));
    } else if (cli->output.json) {
        output_add(array, json_pack("{s:I, s:o}", "id", id, "error",
                                    output_json_text(kvapp_client_error(cli->client))));
    } else if (status == 0 && index == 0) {
        (void)fprintf(
            cli->output.out,
            "node %llu: no snapshot, because it has just started and applied nothing yet\n",
            (unsigned long long)peer->id);
    } else if (status == 0) {
        (void)fprintf(cli->output.out, "node %llu: a snapshot up to entry %llu is on the disk\n",
                      (unsigned long long)peer->id, (unsigned long long)index);
    } else {
        (void)fprintf(cli->output.complaints, "Error: node %llu could not take a snapshot: %s\n",
                      (unsigned long long)peer->id, kvapp_client_error(cli->client));
    }
    return status;
}

enum exit_status commands_member_snapshot(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    struct kvapp_peers peers;
    int status = kvapp_members(cli->client, &peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    json_t *array = json_array();
    enum exit_status exit_status = EXIT_DONE;
    for (size_t i = 0; i < peers.count; i++) {
        enum exit_status one = output_exit_status(take_snapshot(cli, &peers.at[i], array));
        exit_status = one > exit_status ? one : exit_status;
    }
    if (cli->output.json) {
        output_json(&cli->output,
                    json_pack("{s:b, s:O}", "ok", exit_status == EXIT_DONE, "snapshots", array));
    }
    json_decref(array);
    return exit_status;
}

enum exit_status commands_member_upgrade(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_levels levels;
    bool raise = call->count == 1;
    if (raise && !slice_is_word(call->arguments[0], "finish")) {
        return cli_show_usage(cli, call->command);
    }
    int status = kvapp_upgrade(cli->client, raise, &levels);
    if (status == KV_ERR_REFUSED || status == KV_ERR_VERSION) {
        /* The message names the server to upgrade. The usual advice (--force) would not help. */
        (void)output_usage(&cli->output, "Error: %s", kvapp_client_error(cli->client));
        return output_exit_status(status);
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (raise && !cli->output.json) {
        member_output_finished(&cli->output, &levels);
    } else {
        member_output_levels(&cli->output, &levels);
    }
    return EXIT_DONE;
}
