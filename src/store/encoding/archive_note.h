/*
 * An archiver's progress report. The state machine stores it (store/records/archives.h), and
 * the native protocol returns it (wire/native_frames/log.h). Times are cluster times, in
 * milliseconds.
 */
#ifndef STORE_ENCODING_ARCHIVE_NOTE_H
#define STORE_ENCODING_ARCHIVE_NOTE_H

#include <stdint.h>

struct codec;

enum { ARCHIVE_PLACE_SIZE = 256 /* with the zero byte; a longer name is truncated for display */ };

struct archive_note {
    char place[ARCHIVE_PLACE_SIZE]; /* the directory or bucket */
    uint64_t chain;                 /* the id of the current chain; 0: there is no note */
    uint64_t every_ms;              /* the archiver's interval */
    uint64_t position;              /* The archive needs only the entries after this one. */
    /* The restorable range. All four are 0 until the first base backup is stored. */
    uint64_t first_index;
    uint64_t first_ms;
    uint64_t last_index; /* at most `position` */
    uint64_t last_ms;
    uint64_t complete_ms; /* `asked_ms` of the newest mark that is stored or was not needed */
};

/* The encoding of a note, in the state and in the native protocol. */
void archive_note_fields(struct codec *codec, struct archive_note *note);

#endif
