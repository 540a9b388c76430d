/*
 * VOTE: the server's term and vote, and facts about the log that must not depend on the log.
 *
 *     slot 0 at 0, slot 1 at 4096 (at 65536 in a wide file), each 512 bytes:
 *
 *      0        8     12      16       24   32        40     48            56         64      72
 *      ├────────┼─────┼───────┼────────┼────┼─────────┼──────┼─────────────┼──────────┼───────┤
 *      │checksum│magic│version│sequence│term│voted for│synced│first segment│cluster id│node id│
 *      └────────┴─────┴───────┴────────┴────┴─────────┴──────┴─────────────┴──────────┴───────┘
 *      72         80        88           96       104      112   120   128
 *      ├──────────┼─────────┼────────────┼────────┼────────┼─────┼─────┤
 *      │lost until│lost term│quarantine N│outdated│checksum│inode│birth│
 *      └──────────┴─────────┴────────────┴────────┴────────┴─────┴─────┘
 *
 *     synced          sequence of the newest log batch that was known to be synced: a log that ends
 *                     before it is damaged
 *     first segment   the lowest segment that must exist
 *     lost until      the loss bound of a lost log, see storage_recovered
 *     quarantine N    the files of the lost log are being moved to damaged-N/ (quarantine.c)
 *     outdated        1: the directory is an older copy, and no server may start with it
 *     inode, birth    the in-use mark: the io_file_id of this file, from a server's start to its
 *                     clean stop. In a copy of a running server's directory, it names another file.
 *
 * The in-use mark has its own checksum, because version 0.8 reads only the first 104 bytes. Without
 * a mark, the last three fields are zero.
 *
 * The valid slot with the higher sequence is used, so a torn write loses nothing.
 *
 *     idle ──vote_store──► writing slot A ──done──► echoing to slot B ──done──► idle
 *                              ▲                         │
 *                              └──── vote_store waits ───┘
 *
 * Every change is written to one slot, reported, and then echoed to the other slot. So the newest
 * vote survives later damage to either slot. With an older vote this server could vote twice in a
 * term.
 *
 * On disks whose physical sectors are larger than 4096 bytes, one torn write could destroy both
 * slots. There the sector layout (layout.h) makes the file wide: once slot 0 has the newest vote,
 * recovery needs only that slot, and the next write goes to the new offset of slot 1. The old
 * offset is not used again. If the disk has no space, the file stays as it is.
 */
#ifndef LOG_VOTE_H
#define LOG_VOTE_H

#include "io/io.h"
#include "log/identity.h"
#include "log/layout.h"

enum {
    VOTE_RECORD_SIZE = 104, /* without the in-use mark */
    VOTE_MARKED_SIZE = 128,
    VOTE_SLOT_SPACING = 4096,
    VOTE_FILE_SIZE = 2 * VOTE_SLOT_SPACING,
    VOTE_WIDE_SPACING = DISK_SECTOR_SIZE_MAX,
    VOTE_FILE_SIZE_MAX = VOTE_WIDE_SPACING + SECTOR_SIZE,
};

/* Returns the offset of a slot in a file of this size. */
uint64_t vote_slot_offset(unsigned slot, uint64_t file_size);

struct vote {
    uint64_t sequence;
    uint64_t term;
    uint64_t voted_for;
    uint64_t synced_sequence;
    uint64_t first_segment;
    uint64_t lost_until; /* 0: no log is lost */
    uint64_t lost_term;
    uint64_t quarantine; /* N of damaged-N/; 0: no files are being moved */
    bool outdated;
    struct io_file_id in_use; /* inode 0: there is no mark */
};

/* Whether the record has the in-use mark of another file than the one that it was read from. */
bool vote_is_copied(const struct vote *vote, struct io_file_id file);

/* Whether a directory with this record must hold a log. After a quarantine there is no log,
 * although VOTE has a term. */
bool vote_expects_log(const struct vote *vote);

/* Records that the log is lost, with the loss bound `last`. An existing higher bound is kept. The
 * files are to be moved to damaged-N/ with this number. */
void vote_lose_log(struct vote *vote, uint64_t last, uint64_t quarantine);

void vote_encode(const struct vote *vote, const struct identity *identity, uint8_t at[SECTOR_SIZE]);
/* Returns 0, KV_ERR_DAMAGED, KV_ERR_VERSION, or KV_ERR_MISMATCH for another node's; an identity of
 * NULL accepts any node. */
int vote_decode(const uint8_t at[SECTOR_SIZE], const struct identity *identity,
                struct vote *ret_vote);

/* What the two slots hold. */
struct vote_copies {
    uint64_t file_size;
    int errs[2]; /* the errors of vote_decode; KV_ERR_DAMAGED also for a missing slot */
    struct vote at[2];
    int newest;  /* the newest valid slot; -1: none */
    bool echoed; /* the other slot has the same content */
};

/*
 * Decodes both slots of a complete file, and chooses the newest valid one. Returns 0; or
 * KV_ERR_VERSION if either slot has a newer format; or the error of a slot if neither is valid.
 * Sets `ret_copies` even on error, unless the file has the wrong size (KV_ERR_DAMAGED).
 */
int vote_choose(struct slice file, const struct identity *identity, struct vote_copies *ret_copies);

struct storage;

struct vote_file {
    struct storage *storage;
    struct io_file *file;
    struct io_file_op op;
    struct iovec part;
    uint8_t bytes[SECTOR_SIZE];
    bool busy;
    bool echoing;
    unsigned slot;            /* the slot that has the newest record */
    bool wide;                /* see the top of this file */
    bool widens;              /* the next write makes the file wide */
    bool cannot_widen;        /* the disk had no space for a wide file; the next vote tries again */
    struct vote wanted;       /* the record to be written; its sequence is not used */
    struct vote newest;       /* the newest record that is durable */
    uint64_t content;         /* sequence of the newest durable record that is not an echo */
    uint64_t generation;      /* number of calls of vote_store */
    uint64_t generation_sent; /* generation that the write in flight stores */
    uint64_t generation_done; /* generation of the newest durable record */
    bool echo_wanted;
};

/* Writes `wanted` as soon as no other write is in flight. Returns a generation. When the record is
 * durable, generation_done has reached it, and storage_continue is called. */
uint64_t vote_store(struct vote_file *vote);

/* Starts the next write, if there is one, such as the echo that echo_wanted asks for. */
void vote_continue(struct vote_file *vote);

/* Makes the file wide if the layout and the disk's sector size require it, so that no physical
 * sector holds both slots. */
void vote_widen(struct vote_file *vote);

/* Returns the offset for the next record: the slot without the newest record, which must survive a
 * torn write. */
uint64_t vote_next_offset(const struct vote_file *vote);

#endif
