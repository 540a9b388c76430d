/*
 * Runs a compiled pattern by following all its threads at once, as in Thompson's and Pike's
 * matchers. A thread is the index of an instruction. Each step consumes one character, and executes
 * each instruction at most once, so no pattern takes more than linear time.
 */
#include "types/regex/regex.h"

#include "base/memory.h"
#include "base/pause.h"
#include "base/utf8.h"
#include "types/regex/regex_compile.h"
#include "types/regex/regex_unicode.h"

#include <stdlib.h>

/* In units of half a nanosecond. */
enum { WORK_PER_STEP = 70, WORK_PER_INSTRUCTION = 16, WORK_PER_RANGE = 3 };

enum { NO_CHARACTER = REGEX_CHARACTER_MAX + 1, REPLACEMENT_CHARACTER = 0xfffd };

struct threads {
    uint16_t *at;
    size_t count;
};

struct regex {
    struct regex_program program;
    uint64_t step;          /* counts through all texts, so that `visited` is never cleared */
    struct threads current; /* still to run in this step */
    struct threads next;    /* have consumed this step's character */
    uint64_t visited[];     /* the last step in which each instruction ran; then the threads */
};

struct character {
    uint32_t code; /* NO_CHARACTER before and after the text */
    uint8_t properties;
    uint8_t size;
};

struct regex *regex_new(struct slice pattern, enum regex_dialect dialect, uint64_t *work)
{
    struct regex_program program;
    if (!regex_compile(pattern, dialect, work, &program)) {
        return NULL;
    }
    /* A list has at most one thread from each class and split, and the initial thread. */
    const size_t size = program.count * (sizeof(uint64_t) + 2 * sizeof(uint16_t));
    struct regex *regex = memory_new(1, sizeof *regex + size);
    regex->program = program;
    regex->current.at = (uint16_t *)(regex->visited + program.count);
    regex->next.at = regex->current.at + program.count;
    return regex;
}

void regex_free(struct regex *regex)
{
    if (regex != NULL) {
        regex_program_done(&regex->program);
        free(regex);
    }
}

uint64_t regex_work_per_byte(const struct regex *regex)
{
    return WORK_PER_STEP + WORK_PER_INSTRUCTION * regex->program.count +
           WORK_PER_RANGE * regex->program.range_tests;
}

static struct character character_at(struct slice text, size_t at, enum regex_dialect dialect)
{
    if (at == text.size) {
        return (struct character){.code = NO_CHARACTER};
    }
    uint32_t code = text.data[at];
    size_t size = code < 0x80 ? 1 : utf8_next(slice_after(text, at), &code);
    if (size == 0) {
        code = REPLACEMENT_CHARACTER;
        size = 1;
    }
    const uint8_t properties = code < 0x80 || dialect == REGEX_OLD_DIALECT
                                   ? regex_properties_of(code)
                                   : unicode_properties_of(code);
    return (struct character){code, properties, (uint8_t)size};
}

/* Returns the kinds of the position between two characters. */
static unsigned position_between(struct character before, struct character after)
{
    const bool is_boundary = ((before.properties ^ after.properties) & REGEX_WORD) != 0;
    unsigned position = is_boundary ? REGEX_BOUNDARY : REGEX_NOT_BOUNDARY;
    position |= before.code == NO_CHARACTER ? REGEX_TEXT_START | REGEX_LINE_START : 0;
    position |= before.code == '\n' ? REGEX_LINE_START : 0;
    position |= after.code == NO_CHARACTER ? REGEX_TEXT_END | REGEX_LINE_END : 0;
    position |= after.code == '\n' ? REGEX_LINE_END : 0;
    return position;
}

static bool accepts(const struct regex_program *program, struct regex_instruction class,
                    struct character character)
{
    bool is_member = (class.bits & character.properties) != 0;
    if (class.range_count > REGEX_TESTED_RANGES_MAX && program->dialect == REGEX_UNICODE) {
        is_member =
            is_member || regex_ranges_overlap(program->ranges + class.first_range,
                                              class.range_count, character.code, character.code);
    } else {
        for (size_t i = 0; i < class.range_count && !is_member; i++) {
            const struct regex_range range = program->ranges[class.first_range + i];
            is_member = character.code - range.first <= range.last - range.first;
        }
    }
    return is_member == (class.operation == REGEX_IN);
}

/* Runs a thread until it consumes the character or ends. Returns true if it finds a match. */
static bool run_thread(struct regex *regex, int at, unsigned position, struct character character)
{
    while (regex->visited[at] != regex->step) {
        regex->visited[at] = regex->step;
        const struct regex_instruction instruction = regex->program.code[at];
        switch ((enum regex_operation)instruction.operation) {
        case REGEX_IN:
        case REGEX_NOT_IN:
            if (accepts(&regex->program, instruction, character)) {
                regex->next.at[regex->next.count++] = (uint16_t)(at + 1);
            }
            return false;
        case REGEX_ASSERT:
            if ((instruction.bits & position) == 0) {
                return false;
            }
            at++;
            break;
        case REGEX_SPLIT:
            regex->current.at[regex->current.count++] = (uint16_t)(at + instruction.offset);
            at++;
            break;
        case REGEX_JUMP:
            at += instruction.offset;
            break;
        case REGEX_MATCH:
            return true;
        }
    }
    return false;
}

bool regex_matches(struct regex *regex, struct slice text)
{
    const struct regex_instruction first = regex->program.code[0];
    const bool is_anchored = first.operation == REGEX_ASSERT && first.bits == REGEX_TEXT_START;
    const uint64_t step_ns = regex_work_per_byte(regex) / 2;
    struct character before = {.code = NO_CHARACTER};
    regex->current.count = 0;
    regex->next.count = 0;
    for (size_t at = 0;; at += before.size) {
        pause_point(step_ns);
        const struct character character = character_at(text, at, regex->program.dialect);
        const unsigned position = position_between(before, character);
        regex->step++;
        regex->current.at[regex->current.count++] = 0; /* a match may begin here */
        while (regex->current.count > 0) {
            if (run_thread(regex, regex->current.at[--regex->current.count], position, character)) {
                return true;
            }
        }
        if (at == text.size || (is_anchored && regex->next.count == 0)) {
            return false;
        }
        const struct threads emptied = regex->current;
        regex->current = regex->next;
        regex->next = emptied;
        before = character;
    }
}
