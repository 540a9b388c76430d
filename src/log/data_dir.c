#include "log/data_dir.h"

#include "base/memory.h"
#include "kvapp/err.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const struct {
    const char *name;
    enum data_file_kind kind;
} fixed_names[] = {
    {"LOCK", DATA_FILE_LOCK},
    {"IDENTITY", DATA_FILE_IDENTITY},
    {"VOTE", DATA_FILE_VOTE},
    {CRASH_RECORD_NAME, DATA_FILE_CRASH_RECORD},
    {FACTS_NAME, DATA_FILE_FACTS},
    {FACTS_WRITE_NAME, DATA_FILE_UNFINISHED},
    {MACHINE_STATE_NAME, DATA_FILE_MACHINE},
    {MACHINE_HOME_NAME, DATA_FILE_MACHINE},
    {SNAPSHOT_RECEIVE_NAME, DATA_FILE_PARTIAL_SNAPSHOT},
    {SNAPSHOT_WRITE_NAME, DATA_FILE_UNFINISHED},
    {SNAPSHOT_DISCARD_NAME, DATA_FILE_UNFINISHED},
    {GRAPH_WRITE_NAME, DATA_FILE_UNFINISHED},
    {INDEX_WRITE_NAME, DATA_FILE_UNFINISHED},
    {"spare.tmp", DATA_FILE_UNFINISHED},
    {"VOTE.tmp", DATA_FILE_UNFINISHED},
    {"IDENTITY.tmp", DATA_FILE_UNFINISHED},
    /* directories of `kvapp recover` and `kvapp restore`: src/tools/recovery/data_dir_replace.h */
    {"recovery.making", DATA_FILE_REPLACEMENT},
    {"recovery.whole", DATA_FILE_REPLACEMENT},
    {"recovery.moving", DATA_FILE_REPLACEMENT},
    {"restore.making", DATA_FILE_REPLACEMENT},
    {"restore.whole", DATA_FILE_REPLACEMENT},
    {"restore.moving", DATA_FILE_REPLACEMENT},
    {"before-recovery", DATA_FILE_REPLACED},
};

struct file_name segment_name(uint64_t number)
{
    struct file_name name;
    (void)snprintf(name.text, sizeof name.text, "log-%016" PRIx64, number);
    return name;
}

struct file_name snapshot_name(uint64_t index)
{
    struct file_name name;
    (void)snprintf(name.text, sizeof name.text, "snapshot-%016" PRIx64, index);
    return name;
}

struct file_name graph_name(uint64_t identity)
{
    struct file_name name;
    (void)snprintf(name.text, sizeof name.text, "graph-%016" PRIx64, identity);
    return name;
}

struct file_name saved_index_name(uint64_t identity)
{
    struct file_name name;
    (void)snprintf(name.text, sizeof name.text, "index-%016" PRIx64, identity);
    return name;
}

/* Returns N if the name is damaged-N, otherwise 0. */
static uint64_t quarantine_number(const char *name)
{
    static const char prefix[] = "damaged-";
    if (strncmp(name, prefix, strlen(prefix)) != 0) {
        return 0;
    }
    const char *digits = name + strlen(prefix);
    return digits[strspn(digits, "0123456789")] == '\0' ? strtoull(digits, NULL, 10) : 0;
}

/* Returns the number in a name that consists of the prefix, 16 hexadecimal digits and the suffix.
 * Returns 0 for other names. */
static uint64_t number_between(const char *prefix, const char *name, const char *suffix)
{
    const size_t size = strlen(prefix);
    const bool is_numbered = strncmp(name, prefix, size) == 0 &&
                             strspn(name + size, "0123456789abcdef") == 16 &&
                             strcmp(name + size + 16, suffix) == 0;
    return is_numbered ? strtoull(name + size, NULL, 16) : 0;
}

struct data_file data_file_of(const char *name)
{
    for (size_t i = 0; i < sizeof fixed_names / sizeof fixed_names[0]; i++) {
        if (strcmp(name, fixed_names[i].name) == 0) {
            return (struct data_file){fixed_names[i].kind, 0};
        }
    }
    const struct data_file numbered[] = {
        {DATA_FILE_SEGMENT, number_between("log-", name, "")},
        {DATA_FILE_SNAPSHOT, number_between("snapshot-", name, "")},
        {DATA_FILE_DAMAGED_SNAPSHOT, number_between("snapshot-", name, ".damaged")},
        {DATA_FILE_GRAPH, number_between("graph-", name, "")},
        {DATA_FILE_INDEX, number_between("index-", name, "")},
        {DATA_FILE_QUARANTINE, quarantine_number(name)},
    };
    for (size_t i = 0; i < sizeof numbered / sizeof numbered[0]; i++) {
        if (numbered[i].number != 0) {
            return numbered[i];
        }
    }
    return (struct data_file){DATA_FILE_UNKNOWN, 0};
}

bool data_file_belongs_to_log(const char *name)
{
    switch (data_file_of(name).kind) {
    case DATA_FILE_SEGMENT:
    case DATA_FILE_SNAPSHOT:
    case DATA_FILE_PARTIAL_SNAPSHOT:
    case DATA_FILE_DAMAGED_SNAPSHOT:
        return true;
    case DATA_FILE_UNFINISHED:
        /* A running server may rename these while its log is being moved. */
        return strcmp(name, FACTS_WRITE_NAME) != 0 && strcmp(name, GRAPH_WRITE_NAME) != 0 &&
               strcmp(name, INDEX_WRITE_NAME) != 0;
    default:
        return false;
    }
}

const char *data_dir_next(const struct buf *names, size_t *at)
{
    if (*at >= names->size) {
        return NULL;
    }
    const char *name = (const char *)names->data + *at;
    *at += strlen(name) + 1;
    return name;
}

/* ---- the directory ---- */

void data_dir_done(struct data_dir *dir)
{
    buf_done(&dir->names);
    buf_done(&dir->initial_members);
    free(dir->segments);
    for (size_t i = 0; i < dir->snapshot_count; i++) {
        snapshot_walk_done(&dir->snapshots[i].walk);
    }
    free(dir->snapshots);
}

/* The names are sorted and their numbers have a fixed width, so the numbers rise. */
static void take_name(struct data_dir *dir, const char *name)
{
    const struct data_file file = data_file_of(name);
    switch (file.kind) {
    case DATA_FILE_IDENTITY:
        dir->has_identity = true;
        break;
    case DATA_FILE_VOTE:
        dir->has_vote = true;
        break;
    case DATA_FILE_FACTS:
        dir->has_facts = true;
        break;
    case DATA_FILE_SEGMENT:
        dir->segments =
            memory_grow(dir->segments, (dir->segment_count + 1) * sizeof dir->segments[0]);
        dir->segments[dir->segment_count++] = file.number;
        break;
    case DATA_FILE_SNAPSHOT:
        dir->snapshots =
            memory_grow(dir->snapshots, (dir->snapshot_count + 1) * sizeof dir->snapshots[0]);
        dir->snapshots[dir->snapshot_count++] = (struct data_snapshot){.index = file.number};
        break;
    case DATA_FILE_QUARANTINE:
        dir->quarantine_newest =
            file.number > dir->quarantine_newest ? file.number : dir->quarantine_newest;
        break;
    case DATA_FILE_REPLACEMENT:
        dir->replacement = name;
        break;
    default:
        break;
    }
}

void data_dir_take_names(struct data_dir *dir)
{
    const char *name;
    for (size_t at = 0; (name = data_dir_next(&dir->names, &at)) != NULL;) {
        take_name(dir, name);
    }
    dir->identity_err = KV_ERR_NOT_FOUND;
    dir->votes = (struct vote_copies){.errs = {KV_ERR_DAMAGED, KV_ERR_DAMAGED}, .newest = -1};
}

int data_dir_take_identity(struct data_dir *dir, struct slice file)
{
    struct slice initial_members;
    dir->identity_err = identity_decode(file, &dir->identity, &initial_members);
    if (dir->identity_err == 0) {
        buf_append_slice(&dir->initial_members, initial_members);
    }
    return dir->identity_err;
}

const struct identity *data_dir_owner(const struct data_dir *dir)
{
    return dir->identity_err == 0 ? &dir->identity : NULL;
}

int data_dir_take_votes(struct data_dir *dir, struct slice file)
{
    const bool is_first = dir->votes.newest < 0;
    struct vote_copies copies = dir->votes;
    int err = vote_choose(file, data_dir_owner(dir), &copies);
    if (err == 0 || is_first) {
        dir->votes = copies;
    }
    if (err == 0) {
        dir->vote = copies.at[copies.newest];
    }
    while (err == 0 && is_first && dir->log_begin < dir->segment_count &&
           dir->segments[dir->log_begin] < dir->vote.first_segment) {
        dir->log_begin++;
    }
    return err;
}

bool data_dir_has_state(const struct data_dir *dir)
{
    return dir->segment_count > 0 || dir->snapshot_count > 0;
}

bool data_dir_lacks_log(const struct data_dir *dir)
{
    return dir->segment_count == 0 && (dir->snapshot_count > 0 || vote_expects_log(&dir->vote));
}

uint64_t data_dir_last_segment(const struct data_dir *dir)
{
    CHECK(dir->segment_count > 0);
    return dir->segments[dir->segment_count - 1];
}

uint64_t data_dir_missing_before(const struct data_dir *dir, size_t at)
{
    uint64_t wanted = at > dir->log_begin ? dir->segments[at - 1] + 1 : dir->vote.first_segment;
    return at < dir->segment_count && dir->segments[at] == wanted ? 0 : wanted;
}

uint64_t data_dir_missing_segment(const struct data_dir *dir)
{
    size_t at = dir->log_begin;
    uint64_t missing = data_dir_missing_before(dir, at);
    while (missing == 0 && ++at < dir->segment_count) {
        missing = data_dir_missing_before(dir, at);
    }
    return missing;
}

int data_dir_judge_segment(const struct data_dir *dir, uint64_t number,
                           const uint8_t header[SECTOR_SIZE], struct segment *ret_segment)
{
    int err = segment_decode(header, NULL, ret_segment);
    err = err != 0 ? err : segment_decode(header, data_dir_owner(dir), ret_segment);
    return err == 0 && ret_segment->number != number ? KV_ERR_NOT_FOUND : err;
}

/* ---- snapshots ---- */

void data_dir_take_snapshot(struct data_dir *dir, size_t at, struct snapshot_walk *walk)
{
    snapshot_walk_close(walk);
    dir->snapshots[at].walk = *walk;
    *walk = (struct snapshot_walk){0};
    if (dir->snapshots[at].walk.err == 0 && at >= dir->snapshot_chosen) {
        dir->snapshot_chosen = at + 1;
    }
}

const struct data_snapshot *data_dir_snapshot(const struct data_dir *dir)
{
    return dir->snapshot_chosen == 0 ? NULL : &dir->snapshots[dir->snapshot_chosen - 1];
}

/* Whether the log holds everything up to the last entry of a damaged snapshot. */
static bool log_replaces(const struct data_snapshot *damaged, const struct log_terms *terms)
{
    return damaged->index <= terms->last && damaged->index >= terms->base.index &&
           (!damaged->walk.has_header ||
            log_terms_at(terms, damaged->index) == damaged->walk.header.term);
}

enum snapshot_match data_dir_match_log(const struct data_dir *dir, const struct log_terms *terms)
{
    const struct data_snapshot *chosen = data_dir_snapshot(dir);
    const uint64_t index = chosen == NULL ? 0 : chosen->index;
    bool is_damaged = dir->snapshots != NULL && dir->snapshot_chosen < dir->snapshot_count;
    if (terms->base.index > index) {
        return SNAPSHOT_BEFORE_GAP;
    }
    if (is_damaged && !log_replaces(&dir->snapshots[dir->snapshot_count - 1], terms)) {
        return SNAPSHOT_NOT_REPLACED;
    }
    if (chosen == NULL ||
        (index <= terms->last && log_terms_at(terms, index) == chosen->walk.header.term)) {
        return SNAPSHOT_MATCHES;
    }
    if (is_damaged) {
        return SNAPSHOT_NOT_REPLACED;
    }
    /* The entry before the log's first one was stored and compacted, and contradicts the snapshot.
     */
    return index == terms->base.index ? SNAPSHOT_CONTRADICTS_LOG : SNAPSHOT_REPLACES_LOG;
}
