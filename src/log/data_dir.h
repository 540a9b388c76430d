/*
 * Classifies and validates the contents of a data directory. A starting server, `kvapp inspect`,
 * `kvapp verify` and `kvapp recover` all use these functions, so that they reach the same verdict.
 *
 *     names ─► IDENTITY ─► VOTE ─► snapshots ─► the log (log_walk.h) ─► do log and snapshot fit?
 *
 * The caller reads the files and words the error messages. This module does no I/O.
 */
#ifndef LOG_DATA_DIR_H
#define LOG_DATA_DIR_H

#include "base/log_terms.h"
#include "log/identity.h"
#include "log/segment.h"
#include "log/snapshot_walk.h"
#include "log/vote.h"

/* ---- names ---- */

#define CRASH_RECORD_NAME "CRASHES"
#define FACTS_NAME "FACTS"
#define FACTS_WRITE_NAME "FACTS.tmp"
#define MACHINE_STATE_NAME "MACHINE"
#define MACHINE_HOME_NAME "machine-files"
#define GRAPH_WRITE_NAME "graph.tmp"
#define INDEX_WRITE_NAME "index.tmp"

/* A name by value, so that it can be used in an expression: segment_name(7).text. */
struct file_name {
    char text[40];
};

struct file_name segment_name(uint64_t number);
struct file_name snapshot_name(uint64_t index);
struct file_name graph_name(uint64_t identity);
struct file_name saved_index_name(uint64_t identity);

enum data_file_kind {
    DATA_FILE_UNKNOWN, /* not a name that kvapp creates */
    DATA_FILE_LOCK,
    DATA_FILE_IDENTITY,
    DATA_FILE_VOTE,
    DATA_FILE_CRASH_RECORD,     /* cluster/quarantine/crash_record.h; storage does not read it */
    DATA_FILE_FACTS,            /* facts.h; storage does not read it either */
    DATA_FILE_MACHINE,          /* the state in tools/machine/machine.h, or a copy of it */
    DATA_FILE_GRAPH,            /* search/indexer/cache_files.h; `number` identifies its index */
    DATA_FILE_INDEX,            /* the same */
    DATA_FILE_SEGMENT,          /* `number` is the number of the segment, from 1 on */
    DATA_FILE_SNAPSHOT,         /* `number` is the index of the snapshot's last entry */
    DATA_FILE_PARTIAL_SNAPSHOT, /* a snapshot that is being received */
    DATA_FILE_UNFINISHED,       /* has a temporary name; the next start removes it */
    DATA_FILE_DAMAGED_SNAPSHOT, /* a damaged snapshot that recovery has renamed; the same number */
    DATA_FILE_QUARANTINE,       /* a directory damaged-N/ with a damaged log; `number` is N */
    DATA_FILE_REPLACEMENT, /* a directory that an unfinished `kvapp restore` or `kvapp recover` has
                              left */
    DATA_FILE_REPLACED,    /* a directory with the files that `kvapp recover` has replaced */
};

struct data_file {
    enum data_file_kind kind;
    uint64_t number; /* 0 where the kind has none */
};

struct data_file data_file_of(const char *name);

/* Whether the file must be moved together with the log: to quarantine, or by `kvapp recover`. */
bool data_file_belongs_to_log(const char *name);

/* Returns the name at offset *at in a list of names that each end with a zero byte, and moves *at
 * to the next name. Returns NULL at the end of the list. */
const char *data_dir_next(const struct buf *names, size_t *at);

/* ---- the directory ---- */

struct data_snapshot {
    uint64_t index;            /* the index in the file's name */
    struct snapshot_walk walk; /* how far the file could be read */
};

/* Initialize it to zero, except for `names`. */
struct data_dir {
    struct buf names; /* sorted; a zero byte ends each name */
    bool has_identity;
    bool has_vote;
    bool has_facts;
    const char *replacement;    /* a file of the kind DATA_FILE_REPLACEMENT, or NULL; points into
                                   `names` */
    uint64_t quarantine_newest; /* highest N of the directories damaged-N/ */

    int identity_err; /* 0: identity and initial members are valid */
    struct identity identity;
    struct buf initial_members;
    struct vote_copies votes;
    struct vote vote; /* the newest valid copy */

    uint64_t *segments; /* their numbers, in ascending order */
    size_t segment_count;
    size_t log_begin; /* position of the log's first segment; VOTE marks earlier ones obsolete */

    struct data_snapshot *snapshots; /* ordered by index */
    size_t snapshot_count;
    size_t snapshot_chosen; /* snapshots[snapshot_chosen - 1] is the newest undamaged one; 0: there
                               is none */
};

void data_dir_done(struct data_dir *dir);

/* Classifies the files in `names`, and fills in the fields that depend only on their names. */
void data_dir_take_names(struct data_dir *dir);

/* Decodes and validates the content of IDENTITY. Returns the errors of identity_decode. */
int data_dir_take_identity(struct data_dir *dir, struct slice file);

/* Returns the identity from IDENTITY, or NULL if that is missing or damaged. */
const struct identity *data_dir_owner(const struct data_dir *dir);

/* Decodes and validates the content of VOTE. Returns the errors of vote_choose. May be called again
 * if a running server has changed the file. Once a call has succeeded, later calls do not change
 * `log_begin`, and those that fail change nothing. */
int data_dir_take_votes(struct data_dir *dir, struct slice file);

/* Whether a log or snapshots exist. A snapshot shows that the directory had a log. */
bool data_dir_has_state(const struct data_dir *dir);

/* Whether VOTE or a snapshot shows that there was a log, but no segment exists. */
bool data_dir_lacks_log(const struct data_dir *dir);

/* Returns the highest segment number. At least one segment must exist. */
uint64_t data_dir_last_segment(const struct data_dir *dir);

/* Returns the number of the segment that the log lacks before segments[at], or 0. */
uint64_t data_dir_missing_before(const struct data_dir *dir, size_t at);
/* Returns the lowest number of a segment that the log lacks, or 0. */
uint64_t data_dir_missing_segment(const struct data_dir *dir);

/* Validates the header of the segment `number`. Returns the errors of segment_decode, or
 * KV_ERR_NOT_FOUND if it is the header of another segment. Sets `ret_segment` also if the segment
 * belongs to another server (KV_ERR_MISMATCH) or has another number. */
int data_dir_judge_segment(const struct data_dir *dir, uint64_t number,
                           const uint8_t header[SECTOR_SIZE], struct segment *ret_segment);

/* Records the result of reading snapshots[at] to its end or to the first damage. Takes ownership of
 * the walk. */
void data_dir_take_snapshot(struct data_dir *dir, size_t at, struct snapshot_walk *walk);

/* Returns the chosen snapshot, which is the newest undamaged one, or NULL. */
const struct data_snapshot *data_dir_snapshot(const struct data_dir *dir);

enum snapshot_match {
    SNAPSHOT_MATCHES,
    SNAPSHOT_REPLACES_LOG,    /* the log does not lead to the snapshot, and is discarded */
    SNAPSHOT_BEFORE_GAP,      /* the log begins too late: entries are missing */
    SNAPSHOT_NOT_REPLACED,    /* the log does not hold what the damaged snapshot held */
    SNAPSHOT_CONTRADICTS_LOG, /* the log begins right after the snapshot, but its previous term
                                 differs */
};

/* Compares the chosen snapshot with the log, whose entries have these terms. */
enum snapshot_match data_dir_match_log(const struct data_dir *dir, const struct log_terms *terms);

#endif
