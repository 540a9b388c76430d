/*
 * `member replace` takes several steps. Each step first checks whether it was done before, so that
 * the user can run the same command again after an interruption:
 *
 *     add the new member as a permanent learner ─► wait until it has caught up
 *         ─► promote it and remove the old member, in one change
 *
 * A new member with the old member's address cannot run alongside it, so the old member is removed
 * in the first step. The old member is not responding, so the cluster tolerates as many failures as
 * before.
 *
 * In a cluster created by `kvapp init`, the new member's id may be omitted. The command then needs
 * no second run: a dead member leaves in the first step, and the leader promotes the new one. For a
 * running member, the command waits until the user has started the new one.
 */
#include "tools/shell/member_change.h"

#include "config/program/clock.h"
#include "tools/setup/host_list.h"
#include "tools/shell/member_output.h"

enum {
    POLL_MS = 200,                 /* how often to check whether a member has caught up */
    PROGRESS_NS = 1000 * 1000000L, /* how often to print a member's progress */
    PROMOTION_TRIES = 5,
};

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
    const struct kvapp_peer *leader = host_list_find_peer(peers, peers->leader);
    const struct kvapp_peer *peer = host_list_find_peer(peers, id);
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

/* Waits until the new member has caught up. Gives up if it stores nothing new for a request
 * timeout, unless its id was chosen automatically. */
static enum exit_status wait_for(struct cli *cli, struct new_member *new, bool is_first)
{
    const struct listed_member *member = &new->member;
    struct catch_up progress = {.progress_ns = clock_now_ns()};
    const uint64_t timeout_ns = new->has_chosen_id ? UINT64_MAX : cli->timeout_ms * 1000000ULL;
    if (is_first && new->has_chosen_id && !cli->output.json) {
        (void)fprintf(cli->output.out,
                      "\nNode %llu stays until node %llu has caught up. Waiting; after Ctrl-C, the "
                      "same command continues.\n",
                      (unsigned long long)new->leaving, (unsigned long long)member->id);
        (void)fflush(cli->output.out);
    }
    for (;;) {
        struct kvapp_peers peers;
        int status = kvapp_members(cli->client, &peers);
        if (status != 0 && !cli_is_interrupted(cli)) {
            return cli_show_error(cli, status);
        }
        if (status == 0 && has_caught_up(cli, &progress, &peers, member->id)) {
            return EXIT_DONE;
        }
        bool interrupted = cli_is_interrupted(cli);
        if (interrupted || clock_now_ns() - progress.progress_ns > timeout_ns) {
            if (!new->has_chosen_id) {
                (void)new_member_advise(cli, new);
            }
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
    const struct kvapp_peer *peer = host_list_find_peer(peers, old);
    return peer != NULL && strcmp(peer->address, new->address) == 0;
}

/* Returns how many edits begin a replacement: 0, 1 or 2. */
static size_t first_edits(const struct kvapp_peers *peers, uint64_t old,
                          const struct listed_member *new, struct kvapp_edit edits[2])
{
    size_t count = 0;
    if (host_list_find_peer(peers, new->id) != NULL) {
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
    const struct kvapp_peer *peer = host_list_find_peer(peers, new->id);
    if (peer == NULL || !peer->voter) {
        edits[count++] = (struct kvapp_edit){.kind = KVAPP_PROMOTE, .id = new->id};
    }
    if (host_list_find_peer(peers, old) != NULL && !takes_address(peers, old, new)) {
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
    if (takes_address(peers, old, new) && host_list_find_peer(peers, old)->connected) {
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
    new_member_update_admin_file(cli, &result.peers);
    return EXIT_DONE;
}

/* Whether the replacement can be one change, because the cluster loses no working voter by it. */
static bool needs_no_wait(const struct new_member *new)
{
    const struct kvapp_peer *old = host_list_find_peer(&new->peers, new->leaving);
    return new->has_chosen_id && !new->is_added && old != NULL &&
           new->peers.answered == new->peers.leader &&
           (!old->connected ||
            (old->keep_learner && !takes_address(&new->peers, old->id, &new->member)));
}

/* The leader later promotes the new member, unless it replaces a permanent learner. */
static enum exit_status swap(struct cli *cli, struct change_flags flags, struct new_member *new)
{
    const struct kvapp_peer *old = host_list_find_peer(&new->peers, new->leaving);
    const struct kvapp_edit edits[] = {
        {.kind = KVAPP_REMOVE, .id = new->leaving},
        {.kind = old->keep_learner ? KVAPP_ADD_KEPT : KVAPP_ADD_LEARNER,
         .id = new->member.id,
         .address = new->member.address},
    };
    return member_change_and_advise(cli, flags, new, edits, 2);
}

/* The old member is gone, and the address has a member. Succeeds only if that can be the result of
 * the same command. */
static enum exit_status repeat(struct cli *cli, struct change_flags flags, struct new_member *new)
{
    const struct kvapp_peer *there = host_list_find_peer(&new->peers, new->member.id);
    if (there->keep_learner || (there->incarnation != 0 && !there->connected)) {
        return output_usage(
            &cli->output, "Error: node %llu is not a member; %s is node %llu, which is %s",
            (unsigned long long)new->leaving, there->address, (unsigned long long)there->id,
            there->keep_learner ? "a permanent learner: `member promote` makes it a voter"
                                : "down: to replace it, specify its id");
    }
    member_output_changed(&cli->output, &new->peers);
    return member_change_and_advise(cli, flags, new, NULL, 0);
}

/* Under load, the successor can fall behind again before the leader gets the change. */
static enum exit_status promote_when_ready(struct cli *cli, struct new_member *successor,
                                           const struct kvapp_edit *edits, size_t count)
{
    const struct kvapp_change change = {.edits = edits, .edit_count = count};
    struct kvapp_change_result result = {0};
    int status = KV_ERR_REFUSED;
    for (unsigned tries = 0; status == KV_ERR_REFUSED && tries < PROMOTION_TRIES; tries++) {
        const enum exit_status exit_status = wait_for(cli, successor, tries == 0);
        if (exit_status != EXIT_DONE) {
            return exit_status;
        }
        status = kvapp_change(cli->client, &change, &result);
    }
    return member_change_show(cli, (struct change_flags){0}, status, &result);
}

static enum exit_status replace(struct cli *cli, struct change_flags flags,
                                struct new_member *successor)
{
    const struct kvapp_peers peers = successor->peers;
    const struct listed_member *new = &successor->member;
    const uint64_t old = successor->leaving;
    const struct kvapp_peer *there = host_list_find_peer(&peers, new->id);
    if (there != NULL && strcmp(there->address, new->address) != 0) {
        return output_usage(&cli->output, "Error: node %llu is already a member, at %s",
                            (unsigned long long)new->id, there->address);
    }
    if (there == NULL && host_list_find_peer(&peers, old) == NULL) {
        return output_usage(&cli->output, "Error: node %llu is not a member",
                            (unsigned long long)old);
    }
    if (there != NULL && there->voter && host_list_find_peer(&peers, old) != NULL) {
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
    if (flags.dry_run) {
        return plan_replacement(cli, &peers, old, new);
    }
    enum exit_status exit_status = EXIT_DONE;
    if (there == NULL) {
        exit_status = join(cli, &peers, old, new);
    }
    if (exit_status == EXIT_DONE && (there == NULL || successor->has_chosen_id)) {
        exit_status = new_member_advise(cli, successor);
    }
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    const size_t count = edits_left(&peers, old, new, edits);
    return flags.force ? member_change(cli, flags, edits, count)
                       : promote_when_ready(cli, successor, edits, count);
}

enum exit_status member_replace(struct cli *cli, struct change_flags flags, struct new_member *new)
{
    if (needs_no_wait(new)) {
        return swap(cli, flags, new);
    }
    const bool is_gone = host_list_find_peer(&new->peers, new->leaving) == NULL;
    return is_gone && new->is_added ? repeat(cli, flags, new) : replace(cli, flags, new);
}
