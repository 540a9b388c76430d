/* Loads and saves a machine's state. It begins as what the machine's file says. */
#include "tools/machine/machine.h"

#include "base/fixed_text.h"
#include "base/hash.h"
#include "base/memory.h"
#include "config/program/config_save.h"
#include "config/program/destination.h"
#include "log/data_dir.h"
#include "server/option_checks/server_check.h"
#include "server/process/server.h"
#include "tools/cert/pem_keys.h"

#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { STATE_FORMAT = 1, PATH_SIZE = PATH_MAX + 16 };

/* Drops the line if nobody reads the log, because waiting would delay restarts. */
void machine_log(const struct machine *machine, unsigned shard, enum kvapp_log_level level,
                 const char *format, ...)
{
    struct pollfd log = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (level > options_number(machine->options, OPTION_LOG_LEVEL) || poll(&log, 1, 0) != 1) {
        return;
    }
    char line[SERVER_MISTAKE_SIZE + 100];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    struct log_style style = server_log_style(machine->options);
    style.has_shard = shard < SHARDS_MAX && (shard != 0 || machine->members[0].is_of_shard);
    style.shard = shard;
    log_line(&style, level, line);
}

/* ---- the encoding ---- */

static void list_fields(struct codec *codec, struct address_list *list)
{
    codec_count(codec, &list->count, MEMBERS_MAX);
    for (size_t i = 0; i < list->count; i++) {
        codec_u64(codec, &list->at[i].id);
        address_field(codec, list->at[i].address);
    }
}

static void buf_field(struct codec *codec, struct buf *buf)
{
    struct slice bytes = buf_slice(buf);
    codec_sized(codec, &bytes);
    if (codec->out == NULL) {
        buf_append_slice(buf, bytes);
    }
}

static void member_fields(struct codec *codec, struct machine_member *member)
{
    bool exists = member->placement.id != 0;
    bool *const flags[] = {&exists,          &member->is_from_file, &member->is_removed,
                           &member->has_run, &member->is_of_shard,  &member->is_converted};
    codec_many_flags(codec, flags, sizeof flags / sizeof flags[0]);
    if (exists) {
        placement_fields(codec, &member->placement);
        codec_enum(codec, &member->owner, SHARDS_MAX);
        codec_u64(codec, &member->index);
        codec_u64(codec, &member->generation);
        list_fields(codec, &member->peers);
    }
}

static void machine_fields(struct codec *codec, struct machine *machine)
{
    uint32_t format = STATE_FORMAT;
    codec_u32(codec, &format);
    codec_require(codec, format == STATE_FORMAT);
    address_field(codec, machine->name);
    codec_u64(codec, &machine->cluster_digest);
    codec_u64(codec, &machine->witness_lines);
    codec_u64(codec, &machine->members_digest);
    codec_u64(codec, &machine->blocks_digest);
    codec_u64(codec, &machine->onto_digest);
    codec_u64(codec, &machine->old_seeds_digest);
    codec_u64(codec, &machine->generation);
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        member_fields(codec, &machine->members[shard]);
        list_fields(codec, &machine->contacts[shard]);
    }
    codec_u64(codec, &machine->certificate_version);
    codec_u64(codec, &machine->authorities_version);
    buf_field(codec, &machine->certificate);
    buf_field(codec, &machine->authorities);
    buf_field(codec, &machine->machine_keys);
    buf_field(codec, &machine->revoked);
}

void machine_encode(const struct machine *machine, struct buf *out)
{
    struct codec codec = codec_encoder(out);
    machine_fields(&codec, (struct machine *)(uintptr_t)machine);
}

/* ---- the first state, from the file ---- */

/* A file names a member by its id, by its address, or by both. */
static void read_member(const struct config_file *file, unsigned shard,
                        struct machine_member *member)
{
    char error[OPTIONS_ERROR_SIZE];
    const char *bind = config_file_text(file, shard, OPTION_BIND);
    const char *cluster = config_file_text(file, shard, OPTION_CLUSTER);
    const uint64_t id = config_file_setting(file, shard, OPTION_NODE_ID)->number;
    struct address_list listed = {0};
    if (cluster != NULL) {
        (void)address_list_parse_shard(cluster, shard, &listed, error, sizeof error);
    }
    const struct listed_member *self =
        bind != NULL ? address_list_find_address(&listed, bind) : address_list_find(&listed, id);
    const struct config_setting *priority = config_file_setting(file, shard, OPTION_PRIORITY);
    *member = (struct machine_member){
        .placement =
            {
                .shard = shard,
                .id = id != 0        ? id
                      : self != NULL ? self->id
                                     : 1,
                .is_witness = config_file_setting(file, shard, OPTION_WITNESS)->number != 0,
                .priority = priority->line != 0 ? (uint32_t)priority->number : 1,
                .etcd_port = (uint32_t)config_file_setting(file, shard, OPTION_ETCD_PORT)->number,
            },
        .is_from_file = true,
        .is_of_shard = config_file_has_sections(file),
        .owner = shard,
    };
    text_copy(member->placement.address, ADDRESS_SIZE_MAX,
              slice_of_string(bind != NULL   ? bind
                              : self != NULL ? self->address
                                             : "127.0.0.1" ADDRESS_DEFAULT_PORT));
}

static uint64_t add_to_digest(uint64_t digest, const char *text)
{
    return text == NULL ? digest : hash_bytes_seeded(text, strlen(text), digest);
}

static void read_file(struct machine *machine)
{
    static const enum option_id of_member[] = {OPTION_NODE_ID, OPTION_BIND, OPTION_CLUSTER,
                                               OPTION_JOIN};
    const struct config_file *file = machine->file;
    const char *name = config_file_text(file, CONFIG_COMMON, OPTION_MACHINE);
    const bool has_one =
        !config_file_has_sections(file) &&
        (file->settings[OPTION_BIND].line != 0 || file->settings[OPTION_NODE_ID].line != 0);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (shard == 0 || file->sections[shard] != NULL) {
            machine->witness_lines |= config_file_setting(file, shard, OPTION_WITNESS)->number
                                      << shard;
        }
        if (file->sections[shard] == NULL && !(has_one && shard == 0)) {
            continue;
        }
        read_member(file, shard, &machine->members[shard]);
        name = name != NULL ? name : machine->members[shard].placement.address;
        for (size_t i = 0; i < sizeof of_member / sizeof of_member[0]; i++) {
            machine->members_digest =
                add_to_digest(machine->members_digest, config_file_text(file, shard, of_member[i]));
        }
    }
    text_copy(machine->name, sizeof machine->name, slice_of_string(name == NULL ? "" : name));
    machine->cluster_digest =
        add_to_digest(0, config_file_text(file, CONFIG_COMMON, OPTION_INITIAL_ADMIN));
    machine->onto_digest =
        add_to_digest(0, config_file_text(file, CONFIG_COMMON, OPTION_RESTORE_ONTO));
}

static uint64_t seeds_digest(const struct config_file *file)
{
    return add_to_digest(1, config_file_text(file, CONFIG_COMMON, OPTION_CLUSTER));
}

bool machine_has_seeds(const struct machine *machine)
{
    return machine->old_seeds_digest != seeds_digest(machine->file);
}

void machine_forget_cluster(struct machine *machine)
{
    memset(machine->members, 0, sizeof machine->members);
    memset(machine->contacts, 0, sizeof machine->contacts);
    buf_clear(&machine->machine_keys);
    machine->old_seeds_digest = seeds_digest(machine->file);
}

/* Members that options outside the file identify, or that replace themselves, follow no assignment.
 * A file that has lost its `initial-admin` still does. */
static bool is_enrolled(const struct machine *machine)
{
    static const enum option_id identifying[] = {OPTION_NODE_ID, OPTION_BIND, OPTION_JOIN,
                                                 OPTION_WITNESS};
    const struct options *options = machine->options;
    const struct config_file *file = machine->file;
    bool is_identified =
        options_typed(options, OPTION_CLUSTER) ||
        options_number(options, OPTION_REPLACE_LOST) != 0 ||
        file->settings[OPTION_REPLACE_LOST].number != 0 ||
        (!config_file_has_sections(file) && file->settings[OPTION_SHARD].line != 0);
    for (size_t i = 0; i < sizeof identifying / sizeof identifying[0]; i++) {
        is_identified |= options->values[identifying[i]].source > OPTION_FROM_FILE;
    }
    return machine->name[0] != '\0' && !is_identified &&
           (config_file_is_of_machine(file) || access(machine->state_path, F_OK) == 0);
}

/* ---- the saved state ---- */

/* Returns the data directory of the whole machine, also if --shard has selected a section. */
static struct slice find_data_root(const struct machine *machine)
{
    const struct config_file *file = machine->file;
    const struct option_value *typed = &machine->options->values[OPTION_DATA_DIR];
    const unsigned first = config_file_next_shard(file, 0);
    if (typed->source > OPTION_FROM_FILE) {
        const char *text = (const char *)typed->text.data;
        return machine->options->file->has_selection
                   ? slice_of(text, (size_t)(strrchr(text, '/') - text))
                   : typed->text;
    }
    if (first < SHARDS_MAX && config_file_has_own_data_dir(file, first)) {
        return file->sections[first][OPTION_DATA_DIR].text;
    }
    return file->settings[OPTION_DATA_DIR].line != 0 ? file->settings[OPTION_DATA_DIR].text
           : file->service_data.size > 0 ? file->service_data
                                         : slice_of_string(option_table[OPTION_DATA_DIR].initial);
}

/* A state in the data directory stays there, so root finds it even if it can write next to the
 * file, and the service cannot. */
static void choose_paths(struct machine *machine)
{
    const char *file = machine->file->path;
    const char *slash = strrchr(file, '/');
    char directory[PATH_MAX];
    char in_data[PATH_MAX - sizeof ".state"];
    (void)snprintf(directory, sizeof directory, "%s", file);
    (void)snprintf(in_data, sizeof in_data, "%.*s/" MACHINE_HOME_NAME "/%s",
                   SLICE_ARGS(find_data_root(machine)), slash == NULL ? file : slash + 1);
    (void)snprintf(machine->state_path, PATH_MAX, "%s.state", in_data);
    machine->is_in_data =
        access(machine->state_path, F_OK) == 0 || access(dirname(directory), W_OK) != 0;
    (void)snprintf(machine->state_path, PATH_MAX, "%s.state", machine->is_in_data ? in_data : file);
    (void)snprintf(machine->bundle_path, PATH_MAX, "%s.pem", machine->is_in_data ? in_data : file);
}

static void name_copy(const struct machine *machine, unsigned shard, char ret_path[PATH_SIZE])
{
    char directory[PATH_MAX];
    machine_data_dir(machine, shard, directory);
    (void)snprintf(ret_path, PATH_SIZE, "%s/" MACHINE_STATE_NAME, directory);
}

/* Returns NULL if the state is missing or damaged. */
static struct machine *read_state(const char *path)
{
    struct buf bytes = {0};
    struct machine *saved = memory_new(1, sizeof *saved);
    bool is_valid = pem_read_file(path, &bytes) && bytes.size > sizeof(uint64_t);
    if (is_valid) {
        const size_t size = bytes.size - sizeof(uint64_t);
        struct codec codec = codec_decoder(slice_of(bytes.data, size));
        machine_fields(&codec, saved);
        is_valid = reader_finished(&codec.in) &&
                   get_u64(bytes.data + size) == hash_bytes(bytes.data, size);
    }
    buf_done(&bytes);
    if (!is_valid) {
        machine_free(saved);
        return NULL;
    }
    return saved;
}

/* Returns NULL for the state of another machine or cluster. A data directory that has moved here
 * still tells the role of its member, which `kvapp init --move` cannot know. */
static struct machine *read_own_state(struct machine *first, const char *path, unsigned shard)
{
    struct machine *saved = read_state(path);
    if (saved == NULL ||
        (strcmp(saved->name, first->name) == 0 &&
         (first->onto_digest == 0 || saved->onto_digest == first->onto_digest) &&
         (first->cluster_digest == 0 || saved->cluster_digest == first->cluster_digest))) {
        return saved;
    }
    if (shard < SHARDS_MAX &&
        saved->members[shard].placement.id == first->members[shard].placement.id) {
        first->members[shard].placement.is_witness = saved->members[shard].placement.is_witness;
    }
    machine_free(saved);
    return NULL;
}

/* An operator who edits the file overrides the cluster. Other addresses, as for `kvapp init
 * --move`, keep the role. Otherwise a `witness` line that comes or goes converts the member. */
static void take_edits(struct machine *saved, const struct machine *first)
{
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        struct machine_member *member = &saved->members[shard];
        const struct machine_member old = *member;
        const bool is_same = old.placement.id == first->members[shard].placement.id;
        if (saved->members_digest != first->members_digest && (is_same || old.is_from_file)) {
            *member = first->members[shard];
            member->generation = old.generation;
            if (is_same && !old.is_from_file) {
                member->placement.is_witness = old.placement.is_witness;
            }
        } else if (((saved->witness_lines ^ first->witness_lines) >> shard & 1) != 0) {
            member->placement.is_witness = (first->witness_lines >> shard & 1) != 0;
            member->is_converted = true;
        }
    }
    saved->members_digest = first->members_digest;
    saved->witness_lines = first->witness_lines;
}

/* Returns the saved state and frees `first`, or returns `first` if none is saved. */
static struct machine *continue_from(struct machine *first)
{
    char path[PATH_SIZE];
    struct machine *saved = read_own_state(first, first->state_path, SHARDS_MAX);
    for (unsigned shard = 0; shard < SHARDS_MAX && saved == NULL; shard++) {
        name_copy(first, shard, path);
        saved = read_own_state(first, path, shard);
    }
    if (saved == NULL && first->is_in_data) { /* For example, root has run a restore. */
        (void)snprintf(path, sizeof path, "%s.state", first->file->path);
        saved = read_own_state(first, path, SHARDS_MAX);
    }
    if (saved == NULL) {
        return first;
    }
    take_edits(saved, first);
    saved->options = first->options;
    saved->file = first->file;
    saved->is_enrolled = true;
    saved->is_in_data = first->is_in_data;
    memcpy(saved->state_path, first->state_path, sizeof saved->state_path);
    memcpy(saved->bundle_path, first->bundle_path, sizeof saved->bundle_path);
    free(first);
    return saved;
}

struct machine *machine_load(const struct options *options)
{
    const struct config_file *file = options->file;
    if (file == NULL || file->is_for_client) {
        return NULL;
    }
    struct machine *machine = memory_new(1, sizeof *machine);
    machine->options = options;
    (void)config_file_parse(file->path, buf_slice(&file->text), NULL, NULL, &machine->file);
    choose_paths(machine);
    read_file(machine);
    machine->is_enrolled = is_enrolled(machine);
    if (machine->is_enrolled) {
        machine = continue_from(machine);
        machine_take_blocks(machine);
    } else if (!config_file_has_sections(file)) {
        machine_free(machine);
        return NULL;
    }
    return machine;
}

void machine_free(struct machine *machine)
{
    if (machine != NULL) {
        config_file_free(machine->file);
        buf_done(&machine->certificate);
        buf_done(&machine->authorities);
        buf_done(&machine->settled_authorities);
        buf_done(&machine->machine_keys);
        buf_done(&machine->revoked);
        free(machine);
    }
}

/* After root has run a restore, the service must still be able to use the files. */
static void give_to_owner(const struct machine *machine)
{
    char path[PATH_MAX];
    struct stat about;
    text_copy(path, sizeof path,
              machine->is_in_data ? find_data_root(machine) : slice_of_string(machine->file->path));
    if (geteuid() != 0 || stat(path, &about) != 0 || about.st_uid == 0) {
        return;
    }
    (void)!lchown(machine->state_path, about.st_uid, about.st_gid);
    (void)!lchown(machine->bundle_path, about.st_uid, about.st_gid);
    if (machine->is_in_data) {
        memcpy(path, machine->state_path, sizeof path);
        (void)!lchown(dirname(path), about.st_uid, about.st_gid);
    }
}

/* A running agent locks one byte of the directory with the machine's files. A lock on a file would
 * be lost when it is replaced, and machines that share the directory use different bytes. Returns
 * the open directory, or -1. */
static int open_mark(const struct machine *machine, struct flock *lock)
{
    char directory[PATH_MAX];
    memcpy(directory, machine->state_path, sizeof directory);
    lock->l_start = (off_t)(add_to_digest(0, machine->name) & INT32_MAX);
    lock->l_len = 1;
    return open(dirname(directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void machine_mark_running(const struct machine *machine)
{
    struct flock lock = {.l_type = F_RDLCK};
    const int directory = open_mark(machine, &lock);
    if (directory >= 0 && fcntl(directory, F_OFD_SETLK, &lock) != 0) {
        (void)close(directory);
    }
}

bool machine_is_running(const struct machine *machine)
{
    struct flock lock = {.l_type = F_WRLCK};
    const int directory = open_mark(machine, &lock);
    if (directory < 0) {
        return false;
    }
    const bool is_running = fcntl(directory, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    (void)close(directory);
    return is_running;
}

/* A copy goes only into the directory of a confirmed member, so release 0.8 never finds one, and an
 * unmounted disk stays empty. It is only a spare, so a full disk is no error. */
static void save_copies(const struct machine *machine, struct slice bytes)
{
    char error[OPTIONS_ERROR_SIZE];
    char path[PATH_SIZE];
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (machine_runs(machine, shard) && machine->members[shard].has_run &&
            machine_has_data(machine, shard)) {
            name_copy(machine, shard, path);
            (void)config_save_text(path, bytes, error, sizeof error);
        }
    }
}

bool machine_save(const struct machine *machine, char *error, size_t error_size)
{
    struct buf bytes = {0};
    machine_encode(machine, &bytes);
    buf_put_u64(&bytes, hash_bytes(bytes.data, bytes.size));
    destination_make_parents(machine->state_path);
    const bool is_saved =
        config_save_text(machine->state_path, buf_slice(&bytes), error, error_size) == 0 &&
        machine_write_bundle(machine, error, error_size);
    give_to_owner(machine);
    save_copies(machine, buf_slice(&bytes));
    buf_done(&bytes);
    return is_saved;
}
