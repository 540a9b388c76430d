#include "tools/restore/layout.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "cluster/protections/recorded.h"
#include "config/program/config_save.h"
#include "store/encoding/shard_assembly.h"
#include "store/kv/kv.h"
#include "store/records/machines.h"
#include "store/records/trust.h"
#include "store/slots/records.h"
#include "tools/cert/pem_keys.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/restore/restore_access.h"
#include "tools/setup/option_set.h"
#include "tools/setup/shard_plan.h"
#include "wire/peer_frames/assignment.h"
#include "wire/peer_frames/membership.h"

#include <stdlib.h>
#include <unistd.h>

#define REFUSE(layout, ...) EXPLAINED(false, (layout)->error, sizeof(layout)->error, __VA_ARGS__)
#define USE_ONTO "List the machines of the new cluster with --onto HOST..."

/* ---- the backup ---- */

static bool read_members(struct layout *layout, struct layout_shard *shard, const char *path)
{
    struct io *io = NULL;
    struct blocking_snapshot reading;
    if (io_new(IO_BACKEND_PORTABLE, layout->error, sizeof layout->error, &io) != 0) {
        return false;
    }
    blocking_snapshot_init(&reading, io, path, 0);
    (void)blocking_snapshot_next(&reading);
    const int err = membership_decode(buf_slice(&reading.walk.membership), &shard->old_members);
    snapshot_walk_done(&reading.walk);
    io_free(io);
    return err == 0 || REFUSE(layout, "%s: its list of members cannot be read: %s", path,
                              kvapp_err_sentence(err));
}

bool layout_read(struct layout *layout, struct layout_shard *shard, const char *path)
{
    if (backup_read_records(path, &shard->records, layout->error, sizeof layout->error) != 0) {
        return false;
    }
    if (shard == layout->shards) {
        machines_describe(kv_map(shard->records), &layout->description);
    }
    return read_members(layout, shard, path);
}

static bool had_member(const struct layout *layout, uint64_t id, const char *address)
{
    for (size_t i = 0; i < layout->count; i++) {
        const struct raft_membership *old = &layout->shards[i].old_members;
        for (const struct raft_member *one = old->members; one < old->members + old->count; one++) {
            if ((id == 0 || one->id == id) && strcmp(one->address, address) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Finds this machine's record, if that has its key. */
static bool find_record(const struct layout *layout, struct machine_record *ret_record)
{
    struct io_tls_identity own;
    return pem_find_identity(buf_slice(&layout->machine->certificate), &own) &&
           description_find_machine(buf_slice(&layout->description), layout->machine->name,
                                    ret_record) &&
           ret_record->keys.size > 0 &&
           memmem(ret_record->keys.data, ret_record->keys.size, &own.key, KEY_HASH_SIZE) != NULL;
}

static const char *text_in(const struct layout *layout, unsigned shard, enum option_id id)
{
    return config_file_text(layout->machine->file, shard, id);
}

/* ---- the members in the backup ---- */

/* A backup of release 0.8 has no placements, but the files of that time name their members. A
 * machine that has lost its file since gets the members on its host. */
static bool ran_here(const struct layout *layout, const struct layout_shard *shard,
                     const char *address)
{
    const struct machine *machine = layout->machine;
    const char *bind = text_in(layout, shard->number, OPTION_BIND);
    size_t on_host = 0;
    for (size_t i = 0; i < shard->old_members.count; i++) {
        on_host += host_is_same(shard->old_members.members[i].address, address);
    }
    return strcmp(address, machine->name) == 0 || (bind != NULL && strcmp(address, bind) == 0) ||
           strcmp(address, machine->members[shard->number].placement.address) == 0 ||
           (text_in(layout, CONFIG_COMMON, OPTION_MACHINE) != NULL && on_host == 1 &&
            host_is_same(address, machine->name) && had_member(layout, 0, machine->name));
}

/* A revoked machine cannot run its members, so the restored cluster might have no majority. */
static bool was_revoked(const struct layout *layout, const char *name)
{
    struct machine_record record;
    return description_find_machine(buf_slice(&layout->description), name, &record) &&
           record.keys.size > 0 &&
           key_set_has(buf_slice(&layout->machine->revoked), machine_record_key(&record));
}

/* Leaves out servers that were joining or leaving, and the new servers of a split. */
static bool take_backup(struct layout *layout, struct layout_shard *shard)
{
    const struct map *map = kv_map(shard->records);
    if (shard_facts_of(map).number != shard->number) {
        return REFUSE(layout, "the backup is from before shard %u existed. " USE_ONTO,
                      shard->number);
    }
    struct buf description = {0};
    bool is_usable = true;
    machines_describe(map, &description);
    for (size_t i = 0; i < shard->old_members.count; i++) {
        const struct raft_member *old = &shard->old_members.members[i];
        if (old->child != 0 || !(old->voter || old->keep_learner)) {
            continue;
        }
        struct raft_member *member = &shard->members.members[shard->members.count++];
        *member = *old;
        member->voter_old = false;
        member->incarnation = 0;
        struct placement place = {.shard = shard->number,
                                  .id = old->id,
                                  .cluster_id = shard->header.cluster_id,
                                  .priority = 1};
        text_copy(place.address, sizeof place.address, slice_of_string(old->address));
        const bool is_placed = description_find_placement(buf_slice(&description), &place);
        if (is_placed ? strcmp(place.machine, layout->machine->name) == 0
                      : ran_here(layout, shard, old->address)) {
            const struct placement *present = &layout->machine->members[shard->number].placement;
            place.is_witness |=
                !is_placed && (old->witness || (present->id == old->id && present->is_witness));
            shard->own = place;
        }
        if (was_revoked(layout, place.machine)) {
            is_usable =
                REFUSE(layout, "the backup has a member on %s, whose key was revoked. " USE_ONTO,
                       place.machine);
        }
    }
    buf_done(&description);
    return is_usable;
}

/* ---- the members that the machine knows ---- */

static bool list_of_file(const struct layout *layout, unsigned shard, struct address_list *ret_list)
{
    char ignored[OPTIONS_ERROR_SIZE];
    const char *lists = text_in(layout, shard, OPTION_CLUSTER);
    return text_in(layout, CONFIG_COMMON, OPTION_MACHINE) == NULL && lists != NULL &&
           text_in(layout, shard, OPTION_JOIN) == NULL &&
           address_list_parse_shard(lists, shard, ret_list, ignored, sizeof ignored) == 0;
}

/* That is a file of a plain `kvapp init`, after the CA was lost, or of release 0.8's `kvapp init
 * --restore`, which chose new ids. All files of one `kvapp init` give the same result. */
static bool is_of_other_cluster(const struct layout *layout)
{
    const struct slice authority =
        recorded_parse(trust_protections(kv_map(layout->shards[0].records))).tls_ca;
    struct address_list list;
    bool has_list = false;
    bool shares_member = false;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        const bool is_listed = list_of_file(layout, shard, &list);
        has_list |= is_listed;
        for (size_t i = 0; is_listed && i < list.count; i++) {
            shares_member |= had_member(layout, list.at[i].id, list.at[i].address);
        }
    }
    return has_list &&
           (!shares_member ||
            (authority.size > 0 && !restore_embeds_authority(layout->machine->file, authority)));
}

static bool take_known(struct layout *layout, struct layout_shard *shard)
{
    const struct machine_member *member = &layout->machine->members[shard->number];
    const char *lists = text_in(layout, CONFIG_COMMON, OPTION_CLUSTER);
    const size_t listed = lists == NULL ? 1 : address_list_count_shards(lists);
    struct address_list list = member->peers;
    if (layout->is_whole && listed != layout->count) {
        return REFUSE(layout, "%.300s is for %zu shard%s, but the backup has %zu. " USE_ONTO,
                      layout->machine->file->path, listed, listed == 1 ? "" : "s", layout->count);
    }
    if (list.count == 0 && !list_of_file(layout, shard->number, &list)) {
        return REFUSE(layout, "this machine does not know the members of shard %u. " USE_ONTO,
                      shard->number);
    }
    membership_of_list(&list, &shard->members);
    if (address_list_find(&list, member->placement.id) != NULL) {
        shard->own = member->placement;
    }
    return true;
}

/* ---- other machines ---- */

/* Returns the index of the address that is this machine's name, or else of the only one on its
 * host, or else `count`. */
static size_t find_machine(const struct layout *layout, const struct listed_member *hosts,
                           size_t count)
{
    size_t found = count;
    size_t on_host = 0;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(hosts[i].address, layout->machine->name) == 0) {
            return i;
        }
        if (host_is_same(hosts[i].address, layout->machine->name)) {
            found = i;
            on_host++;
        }
    }
    return on_host == 1 ? found : count;
}

static void add_member(struct layout_shard *shard, const struct listed_member *member,
                       enum planned_role role, bool is_own)
{
    struct raft_member *members = shard->members.members;
    size_t at = shard->members.count++;
    for (; at > 0 && members[at - 1].id > member->id; at--) {
        members[at] = members[at - 1];
    }
    members[at] =
        (struct raft_member){.id = member->id, .voter = true, .witness = role == PLANNED_WITNESS};
    text_copy(members[at].address, sizeof members[at].address, slice_of_string(member->address));
    if (is_own) {
        shard->own = (struct placement){.shard = shard->number,
                                        .id = member->id,
                                        .is_witness = role == PLANNED_WITNESS,
                                        .priority = role == PLANNED_LEADER ? 2 : 1};
        memcpy(shard->own.address, member->address, ADDRESS_SIZE_MAX);
    }
}

/* Each host becomes a member of the only Raft cluster. */
static bool place_one(struct layout *layout, const struct slice *words, size_t count,
                      uint32_t offset)
{
    struct address_list hosts;
    struct address_list witnesses = {0};
    if (host_list_parse_roles(words, count, &hosts, &witnesses, layout->error,
                              sizeof layout->error) != 0 ||
        host_list_check(hosts.at, hosts.count, offset, layout->error, sizeof layout->error) != 0) {
        return false;
    }
    const size_t own = find_machine(layout, hosts.at, hosts.count);
    for (size_t i = 0; i < hosts.count; i++) {
        const bool is_witness = address_list_find_address(&witnesses, hosts.at[i].address) != NULL;
        add_member(layout->shards, &hosts.at[i], is_witness ? PLANNED_WITNESS : PLANNED_DATA,
                   i == own);
    }
    return true;
}

static bool place_shards(struct layout *layout, const struct slice *words, size_t count,
                         uint32_t offset)
{
    struct shard_plan *plan = memory_new(1, sizeof *plan);
    const bool is_planned = shard_plan_make(plan, (unsigned)layout->shard_count, words, count,
                                            offset, layout->error, sizeof layout->error) == 0;
    const size_t own = find_machine(layout, plan->machines.at, plan->machines.count);
    for (size_t i = 0; is_planned && i < layout->count * plan->member_count; i++) {
        struct layout_shard *shard = &layout->shards[i / plan->member_count];
        const struct planned_member *planned =
            &plan->members[shard->number][i % plan->member_count];
        struct listed_member member = {.id = plan->machines.at[planned->machine].id};
        memcpy(member.address, planned->address, sizeof member.address);
        add_member(shard, &member, plan->member_count > 1 ? planned->role : PLANNED_DATA,
                   planned->machine == own);
    }
    free(plan);
    return is_planned;
}

static uint32_t port_offset(const struct layout *layout)
{
    struct option_set options = {0};
    option_set_inherit(&options, layout->machine->file);
    const uint32_t offset = (uint32_t)option_set_number(&options, OPTION_CLIENT_PORT_OFFSET);
    option_set_done(&options);
    return offset;
}

static bool place_anew(struct layout *layout)
{
    const struct options *options = layout->options;
    const bool is_typed = options_given(options, OPTION_ONTO);
    char *line =
        memory_copy_string(is_typed ? "" : text_in(layout, CONFIG_COMMON, OPTION_RESTORE_ONTO));
    struct slice *words = memory_new(strlen(line) + options->argument_count, sizeof *words);
    size_t count = 0;
    for (char *rest = line, *word; (word = strtok_r(rest, " ", &rest)) != NULL;) {
        words[count++] = slice_of_string(word);
    }
    for (size_t i = 1; i < options->argument_count; i++) {
        words[count++] = options->arguments[i];
    }
    const bool is_placed = count == 0 ? REFUSE(layout, "no host is given. " USE_ONTO)
                           : layout->has_shards && (layout->is_whole || !is_typed)
                               ? place_shards(layout, words, count, port_offset(layout))
                               : place_one(layout, words, count, port_offset(layout));
    free(words);
    free(line);
    return is_placed;
}

/* ---- the choice ---- */

static enum layout_source choose_source(const struct layout *layout)
{
    struct machine_record record;
    if (options_given(layout->options, OPTION_ONTO)) {
        return LAYOUT_ONTO;
    }
    const bool is_recorded = find_record(layout, &record);
    if (!layout->is_whole && machine_runs(layout->machine, layout->shards[0].number)) {
        return LAYOUT_OF_SHARD;
    }
    if (!is_recorded && text_in(layout, CONFIG_COMMON, OPTION_RESTORE_ONTO) != NULL) {
        return LAYOUT_ONTO;
    }
    if (!layout->is_whole && layout->machine->contacts[layout->shards[0].number].count > 0) {
        return LAYOUT_OF_SHARD; /* The backup's members may differ from what the others restore. */
    }
    return !is_recorded && is_of_other_cluster(layout) ? LAYOUT_OF_FILE : LAYOUT_OF_BACKUP;
}

bool layout_choose(struct layout *layout)
{
    layout->source = choose_source(layout);
    if (layout->source == LAYOUT_ONTO) {
        return place_anew(layout);
    }
    bool is_chosen = true;
    for (size_t i = 0; i < layout->count && is_chosen; i++) {
        is_chosen = layout->source == LAYOUT_OF_BACKUP ? take_backup(layout, &layout->shards[i])
                                                       : take_known(layout, &layout->shards[i]);
    }
    return is_chosen;
}

/* ---- the new cluster ---- */

static void describe_shard(const struct layout_shard *shard, uint32_t offset,
                           struct shard_candidate *candidate)
{
    const struct map *map = kv_map(shard->records);
    const struct users_version users = shard_users_version(map);
    candidate->report = (struct shard_report){
        .directory = shard_directory_decode(shard_stored_directory(map)),
        .number = shard_stored_own(map).number,
        .identity = shard_stored_own(map).identity,
        .users_complete = users.complete,
        .users_newest = users.newest,
    };
    struct shard_row *row = &candidate->row;
    row->cluster_id = shard->cluster_id;
    row->client_port_offset = offset;
    row->member_count = shard->members.count;
    for (size_t i = 0; i < row->member_count; i++) {
        const struct raft_member *member = &shard->members.members[i];
        row->members[i] = (struct shard_member){.id = member->id, .is_witness = member->witness};
        text_copy(row->members[i].address, ADDRESS_SIZE_MAX, slice_of_string(member->address));
    }
}

/* The random numbers of the assembly come from the cluster ids, which all machines share. */
bool layout_assemble(struct layout *layout)
{
    struct shard_candidate *candidates = memory_new(layout->count, sizeof *candidates);
    struct shard_assembly *plan = memory_new(1, sizeof *plan);
    struct prng chance;
    uint64_t seed = 0;
    for (size_t i = 0; i < layout->count; i++) {
        describe_shard(&layout->shards[i], port_offset(layout), &candidates[i]);
        seed += layout->shards[i].cluster_id;
    }
    prng_init(&chance, seed);
    const bool is_planned = shard_assembly_plan(candidates, layout->count, NULL, &chance, plan) ||
                            REFUSE(layout, "%s", plan->error);
    layout->directory = memory_new(1, sizeof *layout->directory);
    *layout->directory = plan->directory;
    for (size_t i = 0; i < layout->count; i++) {
        free(candidates[i].report.directory);
    }
    free(candidates);
    free(plan);
    return is_planned;
}

static void assign_shard(const struct layout *layout, const struct layout_shard *shard)
{
    struct machine *machine = layout->machine;
    struct machine_member *member = &machine->members[shard->number];
    struct address_list *contacts = &machine->contacts[shard->number];
    *member = (struct machine_member){
        .placement = shard->own,
        .has_run = shard->own.id != 0,
        .is_of_shard = layout->has_shards,
        .owner = shard->number,
        .generation = ++machine->generation,
    };
    member->placement.cluster_id = 0; /* No leader has confirmed it. */
    contacts->count = 0;
    for (size_t i = 0; i < shard->members.count; i++) {
        const struct raft_member *peer = &shard->members.members[i];
        address_list_add(&member->peers, peer->id, peer->address);
        if (!peer->witness) {
            address_list_add(contacts, peer->id, peer->address);
        }
    }
}

bool layout_save(struct layout *layout)
{
    struct machine *machine = layout->machine;
    struct machine_record record;
    /* If the machine has lost its state, the backup has newer certificates than its file. */
    if (find_record(layout, &record)) {
        machine_take_certificates(
            machine, &(struct assignment_response){
                         .certificate_version = record.version,
                         .certificate = record.certificate,
                         .authorities = description_authorities(buf_slice(&layout->description))});
    }
    if (layout->is_whole) {
        machine_forget_cluster(machine);
    }
    for (size_t i = 0; i < layout->count; i++) {
        assign_shard(layout, &layout->shards[i]);
    }
    return machine_save(machine, layout->error, sizeof layout->error);
}

/* ---- options ---- */

/* A witness may have less memory, and no port for etcd. */
static struct slice recorded_options(const struct layout *layout)
{
    const struct slice description = buf_slice(&layout->description);
    struct machine_record record;
    struct placement one;
    struct slice found = {0};
    for (struct reader items = reader_of(description); description_next_placement(&items, &one);) {
        if (!one.is_witness && had_member(layout, one.id, one.address) &&
            description_find_machine(description, one.machine, &record) && record.has_reported) {
            found = record.options;
        }
    }
    return found;
}

/* The other machines and the administrator's file depend on the offset, and machines that share a
 * host cannot share a port. */
static bool is_transferable(const struct layout *layout, enum option_id id)
{
    const struct raft_membership *members = &layout->shards[0].members;
    const bool shares_host = members->count > 1 &&
                             host_is_same(members->members[0].address, members->members[1].address);
    return !option_identifies_server(id) && id != OPTION_CLIENT_PORT_OFFSET &&
           id != OPTION_LISTEN && id != OPTION_DATA_DIR && id != OPTION_PRIORITY &&
           !(shares_host && (id == OPTION_HTTP_PORT || id == OPTION_ETCD_PORT));
}

void layout_add_options(const struct layout *layout)
{
    const struct config_file *file = layout->machine->file;
    if (layout->source != LAYOUT_ONTO || file->settings[OPTION_RESTORE_ONTO].line == 0) {
        return;
    }
    struct config_file *recorded = NULL;
    struct config_change changes[OPTION_COUNT];
    struct buf names = {0};
    size_t count = 0;
    (void)config_file_parse(file->path, recorded_options(layout), NULL, NULL, &recorded);
    for (enum option_id id = 0; id < OPTION_COUNT && recorded != NULL; id++) {
        const struct config_setting *setting = &recorded->settings[id];
        if (setting->line != 0 && !setting->is_wrong && file->settings[id].line == 0 &&
            is_transferable(layout, id)) {
            buf_print(&names, "%s%s", count == 0 ? "" : ", ", option_table[id].name);
            changes[count++] =
                (struct config_change){.option = &option_table[id], .value = setting->text};
        }
    }
    char error[OPTIONS_ERROR_SIZE];
    if (count > 0 && config_save(file->path, changes, count, error, sizeof error) != 0) {
        (void)fprintf(stderr, "kvapp restore: %s\n", error);
    } else if (count > 0) {
        printf("Added options of the backup's machines to %s: %.*s\n", file->path,
               SLICE_ARGS(buf_slice(&names)));
    }
    buf_done(&names);
    config_file_free(recorded);
}

void layout_done(struct layout *layout)
{
    for (size_t i = 0; i < layout->count; i++) {
        kv_free(layout->shards[i].records);
    }
    buf_done(&layout->description);
    free(layout->directory);
}
