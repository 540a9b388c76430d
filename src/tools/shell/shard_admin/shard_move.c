/*
 * The command `shard move SHARD FROM TO`, which moves a shard's member to another machine.
 *
 * A move is a `member replace` that finds its members by their hosts:
 *
 *     check ─► add a learner, and place it ─► wait ─► swap the voters
 *
 * The membership tells how far an earlier run has come. A permanent learner on TO is the successor.
 */
#include "tools/shell/shard_admin/commands_shard.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "client/shards.h"
#include "config/program/clock.h"
#include "tools/setup/host_list.h"
#include "tools/shell/member_change.h"
#include "tools/shell/new_member.h"
#include "tools/shell/shard_admin/machine_room.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/status/overview.h"

#include <inttypes.h>
#include <stdlib.h>

enum { POLL_NS = 200 * 1000000L };

struct move {
    unsigned shard;
    struct machine_place from;
    struct machine_place to;
    bool is_forced;
    bool is_dry_run;
    struct shard_directory *shards;     /* a copy, because requests may replace the client's */
    struct kvapp_peers peers;           /* before the move */
    const struct kvapp_peer *old;       /* NULL: it has left */
    const struct kvapp_peer *successor; /* NULL: it has not joined */
    struct new_member new;
};

/* ---- finding the members ---- */

static enum exit_status refuse_unknown_host(struct cli *cli, const struct move *move)
{
    struct buf members = {0};
    for (size_t i = 0; i < move->peers.count; i++) {
        buf_print(&members, "%s%s", i == 0 ? "" : ", ", move->peers.at[i].address);
    }
    const enum exit_status exit_status =
        output_refuse(&cli->output, "shard %u has no member on %s; its members are %.*s",
                      move->shard, move->from.name, SLICE_ARGS(buf_slice(&members)));
    buf_done(&members);
    return exit_status;
}

/* A member that has never connected has no known role. */
static bool may_succeed(const struct move *move, const struct kvapp_peer *peer)
{
    return move->old == NULL || (peer->keep_learner && !move->old->keep_learner &&
                                 (!peer->connected || peer->witness == move->old->witness));
}

static enum exit_status find_members(struct cli *cli, struct move *move)
{
    const struct kvapp_peer *neighbor = NULL;
    for (const struct kvapp_peer *peer = move->peers.at; peer < move->peers.at + move->peers.count;
         peer++) {
        if (!machine_place_has(&move->from, peer->address)) {
            continue;
        }
        if (move->old != NULL) {
            return output_refuse(&cli->output,
                                 "shard %u has several members on %s; add the port, as in %s",
                                 move->shard, move->from.name, peer->address);
        }
        move->old = peer;
    }
    if (move->old != NULL && machine_place_has(&move->to, move->old->address)) {
        return output_refuse(&cli->output, "the member is on %s already; name another machine",
                             move->to.name);
    }
    for (const struct kvapp_peer *peer = move->peers.at; peer < move->peers.at + move->peers.count;
         peer++) {
        if (peer != move->old && machine_place_has(&move->to, peer->address) &&
            may_succeed(move, peer)) {
            move->successor = peer;
        } else if (peer != move->old && host_is_same(peer->address, move->to.address)) {
            neighbor = peer;
        }
    }
    if (move->successor != NULL) {
        return EXIT_DONE;
    }
    if (move->old == NULL) {
        return refuse_unknown_host(cli, move);
    }
    return neighbor == NULL || move->is_forced
               ? EXIT_DONE
               : output_refuse(&cli->output,
                               "shard %u already has node %" PRIu64
                               " at %s, so one failure would cost it "
                               "two members; choose another machine, or add --force",
                               move->shard, neighbor->id, neighbor->address);
}

/* ---- checks ---- */

static enum exit_status choose_address(struct cli *cli, struct move *move)
{
    char *address = move->new.member.address;
    memcpy(address, move->to.address, ADDRESS_SIZE_MAX);
    const bool is_found = machine_room_find_port(
        move->shards, move->shards->rows[move->shard].client_port_offset, address);
    return is_found && (!move->to.has_port || strcmp(address, move->to.address) == 0)
               ? EXIT_DONE
               : output_refuse(
                     &cli->output,
                     "%s would share a port with another member; omit the port to get a free one",
                     move->to.address);
}

static struct member_needs ask_needs(struct cli *cli, const struct move *move)
{
    struct member_needs needs = {0};
    for (size_t i = 0; i < move->peers.count && needs.disk == 0; i++) {
        const struct kvapp_peer *peer = &move->peers.at[i];
        if (peer->voter && peer->connected && !peer->witness) {
            needs = member_needs_ask(cli, peer->address);
        }
    }
    return needs;
}

static enum exit_status check_room(struct cli *cli, const struct move *move)
{
    if (move->is_forced || host_is_same(move->old->address, move->to.address)) {
        return EXIT_DONE;
    }
    const struct machine_guests guest = {.address = move->to.address,
                                         .count = 1,
                                         .witness_count = move->new.is_witness,
                                         .needs = ask_needs(cli, move)};
    bool is_known = false;
    const enum exit_status exit_status = machine_room_check(cli, move->shards, &guest, &is_known);
    if (!is_known) {
        char memory[SIZE_TEXT];
        char disk[SIZE_TEXT];
        (void)fprintf(stderr,
                      "Note: %s has no running data member, so its memory and disk were not "
                      "checked. Shard %u has %s of data, and a member needs %s of disk space\n",
                      move->to.name, move->shard,
                      overview_describe_size(guest.needs.memory, memory),
                      overview_describe_size(guest.needs.disk, disk));
    }
    return exit_status;
}

/* ---- the membership ---- */

static enum exit_status prepare(struct cli *cli, struct move *move)
{
    struct new_member *new = &move->new;
    const struct kvapp_peer *old = move->old;
    new->leaving = old == NULL ? 0 : old->id;
    new->is_witness = old != NULL && old->witness;
    new->has_port = new->needs_section = true;
    enum exit_status exit_status = EXIT_DONE;
    if (move->successor != NULL) {
        new->member.id = move->successor->id;
        text_copy(new->member.address, ADDRESS_SIZE_MAX, slice_of_string(move->successor->address));
        new->has_chosen_id = new->is_added = true;
    } else {
        exit_status = choose_address(cli, move);
        exit_status = exit_status == EXIT_DONE ? check_room(cli, move) : exit_status;
    }
    return exit_status == EXIT_DONE ? new_member_prepare(cli, new) : exit_status;
}

/* A dead member leaves immediately, and the leader promotes its successor later. */
static enum exit_status await_successor(struct cli *cli, const struct move *move)
{
    const uint64_t id = move->new.member.id;
    for (bool is_first = true;; is_first = false) {
        struct kvapp_peers peers;
        const int status = kvapp_members(cli->client, &peers);
        if (status != 0 && !cli_is_interrupted(cli)) {
            return cli_show_error(cli, status);
        }
        const struct kvapp_peer *peer = status == 0 ? host_list_find_peer(&peers, id) : NULL;
        if (status == 0 && peer == NULL) {
            return output_refuse(&cli->output,
                                 "node %" PRIu64 " was removed from shard %u meanwhile", id,
                                 move->shard);
        }
        if (peer != NULL && (peer->voter || (peer->keep_learner && peer->connected))) {
            new_member_update_admin_file(cli, &peers);
            return EXIT_DONE;
        }
        if (is_first && !cli->output.json) {
            (void)fprintf(cli->output.out,
                          "\nWaiting until node %" PRIu64 " has caught up; after Ctrl-C, the same "
                          "command continues.\n",
                          id);
            (void)fflush(cli->output.out);
        }
        if (!cli_wait_until(cli, clock_now_ns() + POLL_NS)) {
            (void)output_usage(&cli->output,
                               "Error: node %" PRIu64 " has not caught up; run the same command "
                               "again to continue",
                               id);
            return EXIT_NO_ANSWER;
        }
    }
}

/* In JSON, the command prints one object: that of a failed step, or else its own. */
static enum exit_status replace(struct cli *cli, struct move *move)
{
    FILE *const out = cli->output.out;
    char *text = NULL;
    size_t size = 0;
    if (move->old == NULL) {
        return move->successor->incarnation == 0 ? new_member_advise(cli, &move->new) : EXIT_DONE;
    }
    if (!cli->output.json) {
        return member_replace(cli, (struct change_flags){0}, &move->new);
    }
    cli->output.out = open_memstream(&text, &size);
    CHECK(cli->output.out != NULL);
    const enum exit_status exit_status = member_replace(cli, (struct change_flags){0}, &move->new);
    CHECK(fclose(cli->output.out) == 0);
    cli->output.out = out;
    if (exit_status != EXIT_DONE) {
        const char *last = size < 2 ? NULL : memrchr(text, '\n', size - 1);
        (void)fputs(last == NULL ? text : last + 1, out);
    }
    free(text);
    return exit_status;
}

/* ---- output ---- */

static void print_plan(const struct cli *cli, const struct move *move)
{
    const struct listed_member *new = &move->new.member;
    if (move->old == NULL) {
        (void)fprintf(cli->output.out,
                      "Shard %u has no member on %s, and has node %" PRIu64 " at %s.\n",
                      move->shard, move->from.name, new->id, new->address);
        return;
    }
    (void)fprintf(cli->output.out,
                  "%s the %s of shard %u from %s (node %" PRIu64 ") to %s (node %" PRIu64 ").\n",
                  move->is_dry_run ? "This would move" : "Moving",
                  move->new.is_witness ? "witness" : "data member", move->shard, move->old->address,
                  move->old->id, new->address, new->id);
    (void)fflush(cli->output.out);
}

/* Whether the old machine still has a server. The directory may not know of this move yet. */
static bool stays_in_use(const struct move *move)
{
    return machine_room_has_host(move->shards, move->shard, move->from.address);
}

static void print_cleanup(const struct cli *cli, const struct move *move)
{
    FILE *out = cli->output.out;
    char host[ADDRESS_SIZE_MAX];
    address_host(move->from.address, host);
    (void)fprintf(out, "\nThe member of shard %u has moved to %s.\n", move->shard,
                  move->new.member.address);
    if (!move->new.machines.is_described) {
        (void)fprintf(out, "On %s, delete its section or its service, and then its data.\n", host);
    } else if (!stays_in_use(move)) {
        (void)fprintf(out,
                      "%s has no other member. To retire it, run '%srevoke server %s', and stop "
                      "kvapp there.\n",
                      host, output_program(&cli->output), host);
    }
}

static void print_json(struct cli *cli, const struct move *move)
{
    const struct new_member *new = &move->new;
    const struct server_list *files = &new->machines.files.servers;
    char path[CLUSTER_FILE_SIZE];
    const bool has_file = files->count > 0 && cluster_directory_server_path(
                                                  &new->machines.directory, files->at[0].id, path);
    json_t *from =
        json_pack("{s:o, s:o, s:n, s:b}", "host", output_json_text(move->from.name), "id",
                  move->old == NULL ? json_null() : json_integer((json_int_t)move->old->id), "file",
                  "stays_in_use", stays_in_use(move));
    json_t *to = json_pack("{s:o, s:I, s:o}", "address", output_json_text(new->member.address),
                           "id", (json_int_t)new->member.id, "file",
                           has_file ? output_json_text(path) : json_null());
    output_json(&cli->output,
                json_pack("{s:b, s:i, s:b, s:o, s:o}", "ok", true, "shard", (int)move->shard,
                          "dry_run", move->is_dry_run, "from", from, "to", to));
}

/* ---- the command ---- */

static enum exit_status run_steps(struct cli *cli, struct move *move)
{
    const struct shard_directory *shards = NULL;
    int status = client_shard_directory(cli->client, &shards);
    if (status == 0 && shards != NULL) {
        move->shards = memory_new(1, sizeof *shards);
        *move->shards = *shards;
        status = new_member_get_members(cli, true, &move->peers);
    }
    if (status != 0 || shards == NULL) {
        return cli_show_error(cli, status != 0 ? status : KV_ERR_REFUSED);
    }
    enum exit_status exit_status = find_members(cli, move);
    exit_status = exit_status == EXIT_DONE ? prepare(cli, move) : exit_status;
    if (exit_status == EXIT_DONE && !cli->output.json) {
        print_plan(cli, move);
    }
    if (!move->is_dry_run) {
        exit_status = exit_status == EXIT_DONE ? replace(cli, move) : exit_status;
        exit_status = exit_status == EXIT_DONE ? await_successor(cli, move) : exit_status;
    }
    if (exit_status == EXIT_DONE && cli->output.json) {
        print_json(cli, move);
    } else if (exit_status == EXIT_DONE && !move->is_dry_run &&
               (move->old != NULL || !move->successor->voter)) {
        print_cleanup(cli, move);
    }
    return exit_status;
}

/* cli->client is the shard's. */
static enum exit_status run_in_shard(struct cli *cli, const struct cli_call *call)
{
    static const char example[] = "shard move 1 db2 db4";
    struct move *move = memory_new(1, sizeof *move);
    move->shard = cli->connection->options.shard;
    move->is_forced = options_number(call->options, OPTION_FORCE) != 0;
    move->is_dry_run = options_number(call->options, OPTION_DRY_RUN) != 0;
    const enum exit_status exit_status =
        machine_place_parse(cli, call->arguments[2], example, &move->from) &&
                machine_place_parse(cli, call->arguments[3], example, &move->to)
            ? run_steps(cli, move)
            : EXIT_USAGE;
    new_member_done(&move->new);
    free(move->shards);
    free(move);
    return exit_status;
}

enum exit_status shard_move_run(struct cli *cli, const struct cli_call *call)
{
    static const struct cli_command in_shard = {.name = "shard", .run = run_in_shard};
    uint64_t shard = 0;
    if (!number_parse_digits(call->arguments[1], &shard)) {
        return output_usage(&cli->output,
                            "Error: the shard must be a number, as in '%sshard move 1 db2 db4'",
                            output_program(&cli->output));
    }
    if (scope_is_chosen(cli)) {
        return output_usage(&cli->output, "Error: shard move needs all shards; omit --shard");
    }
    const struct shard_directory *shards = NULL;
    const int status =
        scope_discover_again(cli) == SHARDS_NONE ? 0 : client_shard_directory(cli->client, &shards);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (shards == NULL) {
        return output_refuse(&cli->output, "this cluster has no shards; use `member replace`");
    }
    if (shard >= shards->count) {
        return output_refuse(&cli->output,
                             "there is no shard %" PRIu64 "; `shard list` shows the shards", shard);
    }
    struct cli_call of_shard = *call;
    of_shard.command = &in_shard;
    return each_shard_run_one(cli, (unsigned)shard, &of_shard);
}
