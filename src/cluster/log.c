#include "cluster/log.h"

#include "base/hash.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { DIFFERING_MAX = 3, PAUSE_FACTOR = 4, KIND_SIZE = 512 };

static const uint64_t SECOND_US = 1000 * 1000;
static const uint64_t PAUSE_MIN_US = 60 * SECOND_US;
static const uint64_t PAUSE_MAX_US = 3600 * SECOND_US;
static const uint64_t OVER_US =
    300 * SECOND_US; /* A line that was not seen for this long counts as new. */

void log_init(struct log *log, void (*write)(void *context, enum trace_level level, const char *),
              void *context)
{
    *log = (struct log){.write = write, .context = context, .due_us = UINT64_MAX};
}

void log_done(struct log *log)
{
    for (size_t i = 0; i < LOG_LINES_MAX; i++) {
        buf_done(&log->lines[i].text);
    }
}

/* ---- comparing lines ---- */

static bool names_node(const char *line, const char *number)
{
    static const char word[] = "node ";
    size_t size = sizeof word - 1;
    return (size_t)(number - line) >= size && memcmp(number - size, word, size) == 0;
}

/* Returns the hash of a line without its words that contain a digit: numbers, addresses, ids. Never
 * returns 0. */
static uint64_t kind_of(const char *line)
{
    char kind[KIND_SIZE];
    size_t size = 0;
    for (const char *at = line; *at != '\0' && size < sizeof kind;) {
        size_t word = 0;
        bool has_digit = false;
        while (isalnum((unsigned char)at[word]) != 0) {
            has_digit = has_digit || isdigit((unsigned char)at[word]) != 0;
            word++;
        }
        size_t taken = word == 0 ? 1 : word;
        if (!has_digit || names_node(line, at)) {
            size_t room = sizeof kind - size;
            size_t kept = taken < room ? taken : room;
            memcpy(kind + size, at, kept);
            size += kept;
        }
        at += taken;
    }
    uint64_t hash = hash_bytes(kind, size);
    return hash == 0 ? 1 : hash;
}

/* ---- what is held ---- */

static void written(struct log_line *line, uint64_t now_us)
{
    line->pause_us *= PAUSE_FACTOR;
    line->pause_us = line->pause_us < PAUSE_MAX_US ? line->pause_us : PAUSE_MAX_US;
    line->next_us = now_us + line->pause_us;
}

static void hold(struct log *log, struct log_line *line, uint64_t now_us, const char *text)
{
    if (line->held == 0) {
        line->since_us = now_us;
    }
    line->held++;
    buf_clear(&line->text);
    buf_append(&line->text, text, strlen(text) + 1);
    log->due_us = line->next_us < log->due_us ? line->next_us : log->due_us;
}

static void write_held(struct log *log, struct log_line *line, uint64_t now_us)
{
    char text[1100];
    uint64_t minutes = (now_us - line->since_us + PAUSE_MIN_US - 1) / PAUSE_MIN_US;
    (void)snprintf(text, sizeof text, "%.1000s (%" PRIu64 " similar in the last %" PRIu64 " min)",
                   (const char *)line->text.data, line->held, minutes == 0 ? 1 : minutes);
    log->write(log->context, line->level, text);
    line->held = 0;
    written(line, now_us);
}

void log_step(struct log *log, uint64_t now_us)
{
    if (now_us < log->due_us) {
        return;
    }
    log->due_us = UINT64_MAX;
    for (size_t i = 0; i < LOG_LINES_MAX; i++) {
        struct log_line *line = &log->lines[i];
        if (line->held > 0 && now_us >= line->next_us) {
            write_held(log, line, now_us);
        } else if (line->held > 0 && line->next_us < log->due_us) {
            log->due_us = line->next_us;
        }
    }
}

void log_flush(struct log *log, uint64_t now_us)
{
    for (size_t i = 0; i < LOG_LINES_MAX; i++) {
        if (log->lines[i].held > 0) {
            write_held(log, &log->lines[i], now_us);
        }
    }
    log->due_us = UINT64_MAX;
}

/* ---- lines ---- */

/* Returns the place of this kind of line. If it has none, returns the place that was not used for
 * the longest time. */
static struct log_line *place_of(struct log *log, uint64_t kind)
{
    struct log_line *oldest = &log->lines[0];
    for (size_t i = 0; i < LOG_LINES_MAX; i++) {
        struct log_line *line = &log->lines[i];
        if (line->kind == kind) {
            return line;
        }
        oldest = line->seen_us < oldest->seen_us ? line : oldest;
    }
    return oldest;
}

void log_take(struct log *log, uint64_t now_us, enum trace_level level, const char *text)
{
    const uint64_t kind = kind_of(text);
    const uint64_t exact = hash_bytes(text, strlen(text));
    struct log_line *line = place_of(log, kind);
    bool is_new = line->kind != kind || now_us - line->seen_us > OVER_US;
    if (is_new && line->held > 0) {
        write_held(log, line, now_us);
    }
    if (is_new) {
        *line = (struct log_line){.kind = kind, .pause_us = PAUSE_MIN_US, .text = line->text};
        line->next_us = now_us + line->pause_us;
    }
    bool differs = exact != line->exact && line->differing < DIFFERING_MAX;
    line->seen_us = now_us;
    line->exact = exact;
    line->level = level;
    if (line->held == 0 && now_us >= line->next_us) {
        log->write(log->context, level, text);
        written(line, now_us);
    } else if (line->held == 0 && differs) {
        line->differing++;
        log->write(log->context, level, text);
    } else {
        hold(log, line, now_us, text);
    }
}
