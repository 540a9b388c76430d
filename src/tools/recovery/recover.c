/*
 * The subcommand `kvapp recover`: makes a new cluster of one server after a majority was lost.
 *
 * When a majority of the servers is lost, the rest cannot elect a leader. That is intended, because
 * some acknowledged writes may have existed only on the lost servers. A user who accepts losing
 * those writes can create a new single-server cluster with this command.
 *
 * The new data directory contains a snapshot of the state after the whole old log. This server is
 * the only member. The cluster id is new, so the other old servers cannot connect: their logs may
 * differ. They join again with empty directories.
 */
#include "tools/subcommands.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "store/kv/kv.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/common/terminal.h"
#include "tools/history/history_place.h"
#include "tools/history/log_replay.h"
#include "tools/recovery/data_dir_replace.h"
#include "tools/recovery/recover_candidates.h"
#include "tools/restore/new_revisions.h"
#include "tools/restore/restore_access.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- the new directory ---- */

struct recovery {
    struct recover_candidate candidate;
    const char *address; /* the server's address in the new membership */
    struct blocking_storage old;
    struct blocking_storage new;
    struct data_dir_replace replace;
    struct log_replay replay;
    const struct options *options;
    struct shard_facts shard; /* zero if a recovery is resumed */
};

static uint64_t new_cluster_id(struct recovery *recovery)
{
    uint64_t id = 0;
    while (id == 0 || id == recovery->candidate.identity.cluster_id) {
        id = io_random(recovery->old.io);
    }
    return id;
}

/* Replays the old directory, whose lock this process holds. */
static int read_old(struct recovery *recovery)
{
    char *sentence = recovery->old.sentence;
    const size_t size = sizeof recovery->old.sentence;
    struct inspection inspection;
    if (inspection_open(&inspection, recovery->candidate.path, sentence, size) != 0) {
        return KV_ERR_INVALID;
    }
    struct history *history = directory_history_read(&inspection, DIRECTORY_WHOLE_LOG);
    int err = 0;
    if (!log_replay_whole(&recovery->replay, history)) {
        err = EXPLAINED(KV_ERR_INVALID, sentence, size, "%s", history->error);
    } else if (kv_applied_index(recovery->replay.moment.state.kv) !=
               storage_last_index(recovery->old.storage)) {
        err = EXPLAINED(KV_ERR_DAMAGED, sentence, size, "%s: the log cannot be read to its end",
                        history->name);
    } else {
        const struct options *options = recovery->options;
        const struct shard_facts wanted = {.number = options_number(options, OPTION_SHARD)};
        recovery->shard = shard_facts_of(kv_map(recovery->replay.moment.state.kv));
        if (options_given(options, OPTION_SHARD) &&
            !shard_facts_check_source(recovery->shard, wanted, history->name, sentence, size)) {
            err = KV_ERR_INVALID;
        }
    }
    history_free(history);
    return err;
}

static int write_new(struct recovery *recovery, struct kv *kv)
{
    struct storage_recovered found;
    storage_recovered(recovery->old.storage, &found);
    struct raft_membership alone = {
        .count = 1,
        .members = {{.id = recovery->candidate.identity.node_id, .voter = true}},
        .level = recovery->candidate.membership.level,
    };
    (void)snprintf(alone.members[0].address, sizeof alone.members[0].address, "%s",
                   recovery->address);
    restore_users_report(kv, false);
    new_revisions_apply(kv, new_revisions_choose(kv_applied_index(kv), "recover"), alone.level);
    struct buf membership = {0};
    membership_encode(&alone, &membership);
    const struct identity identity = {
        .cluster_id = new_cluster_id(recovery),
        .node_id = recovery->candidate.identity.node_id,
    };
    int err = blocking_storage_open(&recovery->new, recovery->replace.making, &identity,
                                    buf_slice(&membership));
    if (err == 0) {
        err =
            blocking_storage_begin_with(&recovery->new, kv, found.term + 1, buf_slice(&membership));
    }
    buf_done(&membership);
    int closing = blocking_storage_close(&recovery->new);
    return err != 0 ? err : closing;
}

/* Returns an exit status. */
static int make(struct recovery *recovery)
{
    const struct recover_candidate *candidate = &recovery->candidate;
    const struct identity old = {.node_id = candidate->identity.node_id};
    int err = blocking_storage_open(&recovery->old, candidate->path, &old, (struct slice){0});
    err = err != 0 ? err : read_old(recovery);
    const struct blocking_storage *failed = &recovery->old;
    if (err == 0) {
        err = write_new(recovery, recovery->replay.moment.state.kv);
        failed = &recovery->new;
    }
    moment_done(&recovery->replay.moment);
    int closing = blocking_storage_close(&recovery->old);
    if (err == 0 && closing != 0) {
        err = closing;
        failed = &recovery->old;
    }
    return err == 0 ? EXIT_DONE : tool_error("recover", EXIT_FAILED, "%s", failed->sentence);
}

static int finish(struct recovery *recovery, const char *path)
{
    if (data_dir_replace_finish(&recovery->replace) != 0) {
        return tool_error("recover", EXIT_FAILED, "%s", recovery->replace.sentence);
    }
    struct recover_candidate made;
    recover_candidate_read(&made, path);
    if (made.unusable[0] != '\0') {
        return tool_error("recover", EXIT_FAILED, "%s", made.unusable);
    }
    printf("%s: server %" PRIu64 " is the only member of the new cluster %016" PRIx64
           ", whose log continues after entry %" PRIu64
           ".\nThe old files are in %s/before-recovery.\n",
           path, made.identity.node_id, made.identity.cluster_id, made.last_index, path);
    printf("If this directory is a copy, first replace the server's data directory with it.\n");
    printf("Start the server at %s with its usual options. It ignores the other servers in\n"
           "--cluster, and --join. Then add servers with new ids and empty directories:\n"
           "`kvapp client member add`.\n",
           made.membership.members[0].address);
    if (recovery->shard.count != 0 || options_given(recovery->options, OPTION_SHARD)) {
        printf("This shard serves no keys until you run `kvapp client shard assemble`, with this\n"
               "server as its only member in --cluster.\n");
    }
    return EXIT_DONE;
}

/* ---- one directory, with --yes ---- */

/* Returns the address at which new members will find the server, or NULL if it is unknown. */
static const char *address_of(const struct recover_candidate *candidate,
                              const struct options *options)
{
    if (options_given(options, OPTION_BIND)) {
        return options_string(options, OPTION_BIND);
    }
    const struct raft_member *self =
        raft_find_member(&candidate->membership, candidate->identity.node_id);
    return self == NULL ? NULL : self->address;
}

static int recover_afresh(struct recovery *recovery, const char *path,
                          const struct options *options)
{
    struct recover_candidate *candidate = &recovery->candidate;
    recover_candidate_read(candidate, path);
    recover_candidate_print(candidate);
    if (candidate->unusable[0] != '\0') {
        return EXIT_FAILED;
    }
    recovery->address = address_of(candidate, options);
    if (recovery->address == NULL) {
        return tool_error(
            "recover", EXIT_USAGE,
            "the directory does not contain the address of its server; set it with --bind");
    }
    if (data_dir_replace_begin(&recovery->replace) != 0) {
        return tool_error("recover", EXIT_FAILED, "%s", recovery->replace.sentence);
    }
    if (make(recovery) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    if (recovery->replay.skipped_count > 0) {
        printf("%s: --skip discarded the writes of %" PRIu64 " %s\n", path,
               recovery->replay.skipped_commands,
               recovery->replay.skipped_commands == 1 ? "entry" : "entries");
    }
    if (data_dir_replace_made(&recovery->replace) != 0) {
        return tool_error("recover", EXIT_FAILED, "%s", recovery->replace.sentence);
    }
    return finish(recovery, path);
}

static int recover(const char *path, const struct options *options, const struct log_replay *replay)
{
    struct recovery recovery = {.replay = *replay, .options = options};
    bool unfinished = false;
    if (data_dir_replace_init(&recovery.replace, path, "recovery", true) != 0 ||
        data_dir_replace_is_unfinished(&recovery.replace, &unfinished) != 0) {
        return tool_error("recover", EXIT_FAILED, "%s", recovery.replace.sentence);
    }
    if (unfinished) {
        printf("%s: resuming an interrupted recovery\n", path);
        return finish(&recovery, path);
    }
    return recover_afresh(&recovery, path, options);
}

/* ---- without --yes ---- */

/* Prints the command that does what was previewed, so it has all of the preview's options. */
static void print_command(const char *path, const struct options *options)
{
    static const enum option_id repeated[] = {OPTION_BIND, OPTION_SKIP, OPTION_SHARD};
    printf("kvapp recover --yes");
    for (size_t i = 0; i < sizeof repeated / sizeof repeated[0]; i++) {
        if (options_given(options, repeated[i])) {
            printf(" --%s", option_table[repeated[i]].name);
            shell_quote_print(stdout, options_string(options, repeated[i]));
        }
    }
    if (options_given(options, OPTION_WATCHDOG)) {
        printf(" --watchdog %" PRIu64 "ms", options_number(options, OPTION_WATCHDOG));
    }
    shell_quote_print_path(stdout, path);
}

static void print_plan(const struct recover_candidate *best, const struct options *options)
{
    if (options->argument_count > 1) {
        printf("\nUse %s: its log is the most recent of the usable directories, by the term and "
               "then\nthe index of the last entry. Compare all surviving directories before you "
               "choose.\n",
               best->path);
    }
    printf("\n    ");
    print_command(best->path, options);
    printf("\n\nThis command creates a new cluster with only server %" PRIu64
           " and all of its entries%s.\n"
           "It keeps the old files in %s/before-recovery.\n"
           "Run it only if a majority of the members is permanently lost. If they return, "
           "they\nform a separate cluster whose data diverges from the new one.\n",
           best->identity.node_id,
           options_given(options, OPTION_SKIP)
               ? "\nexcept those of --skip, whose writes are lost (\"kvapp inspect\" shows them)"
               : "",
           best->path);
}

/* Whether all usable directories belong to the cluster of `best`. */
static bool are_of_one_cluster(const struct recover_candidate *candidates, size_t count,
                               const struct recover_candidate *best)
{
    for (size_t i = 0; i < count; i++) {
        if (candidates[i].unusable[0] == '\0' &&
            candidates[i].identity.cluster_id != best->identity.cluster_id) {
            return false;
        }
    }
    return true;
}

static bool are_of_one_shard(const struct recover_candidate *candidates, size_t count,
                             const struct recover_candidate *best)
{
    for (size_t i = 0; i < count; i++) {
        if (candidates[i].unusable[0] == '\0' &&
            recover_candidates_are_split(&candidates[i], best)) {
            return false;
        }
    }
    return true;
}

static int report(const struct options *options, const struct log_replay *replay)
{
    char error[OPTIONS_ERROR_SIZE];
    size_t count = options->argument_count;
    struct recover_candidate *candidates = memory_new(count, sizeof *candidates);
    bool all_usable = true;
    bool has_dispute = false;
    for (size_t i = 0; i < count; i++) {
        recover_candidate_read(&candidates[i], (const char *)options->arguments[i].data);
        recover_candidate_print(&candidates[i]);
        all_usable = all_usable && candidates[i].unusable[0] == '\0';
        has_dispute = has_dispute || candidates[i].opponent != 0;
    }
    const struct recover_candidate *best = recover_candidates_best(candidates, count);
    int exit_status = all_usable ? EXIT_DONE : EXIT_FAILED;
    if (best != NULL && !are_of_one_cluster(candidates, count, best)) {
        exit_status =
            tool_error("recover", EXIT_FAILED, "the directories belong to different clusters");
    } else if (best != NULL && !are_of_one_shard(candidates, count, best)) {
        exit_status = tool_error("recover", EXIT_FAILED,
                                 "the directories belong to different shards, which share a "
                                 "cluster id since a split: specify only those of one shard");
    } else if (has_dispute && count > 1) {
        exit_status = tool_error("recover", EXIT_FAILED,
                                 "the servers have diverged, so the most recent log may belong to "
                                 "the wrong state: compare the states (see RECOVERY.md), and "
                                 "specify only the correct server's directory");
    } else if (best != NULL && !log_replay_check_skipped(replay, best->oldest_base + 1,
                                                         best->last_index, error, sizeof error)) {
        exit_status = tool_error("recover", EXIT_FAILED, "%s", error);
    } else if (best != NULL) {
        print_plan(best, options);
    }
    free(candidates);
    return exit_status;
}

int recover_main(const struct options *options)
{
    if (options->argument_count == 0) {
        return tool_error("recover", EXIT_USAGE,
                          "specify the surviving data directories: kvapp recover DIR...");
    }
    const char *path = (const char *)options->arguments[0].data;
    char error[OPTIONS_ERROR_SIZE];
    struct log_replay replay;
    if (!log_replay_init(&replay, path, options, error, sizeof error)) {
        return tool_error("recover", EXIT_USAGE, "%s", error);
    }
    if (options_number(options, OPTION_YES) == 0) {
        return report(options, &replay);
    }
    if (options->argument_count != 1) {
        return tool_error("recover", EXIT_USAGE,
                          "--yes takes exactly one directory, the one to recover from");
    }
    return recover(path, options, &replay);
}
