#include "wire/native_frames/timeline.h"

#include "base/memory.h"
#include "wire/native_frames/message.h"

#include <stdio.h>
#include <stdlib.h>

struct timeline *timeline_new(uint64_t started_us)
{
    struct timeline *timeline = memory_new(1, sizeof *timeline);
    timeline->started_us = started_us;
    return timeline;
}

void timeline_free(struct timeline *timeline)
{
    if (timeline != NULL) {
        buf_done(&timeline->steps);
        free(timeline);
    }
}

void timeline_begin(struct timeline *timeline, uint64_t started_us)
{
    buf_clear(&timeline->steps);
    *timeline = (struct timeline){.started_us = started_us, .steps = timeline->steps};
}

uint64_t timeline_waited_us(const struct timeline *timeline, uint64_t now_us)
{
    const uint64_t since_us = timeline->waits_since_us;
    return timeline->waited_us + (since_us != 0 && now_us > since_us ? now_us - since_us : 0);
}

void timeline_add(struct timeline *timeline, enum step_kind kind, uint64_t server, uint64_t at_us)
{
    struct buf *steps = &timeline->steps;
    timeline->waited_us = timeline_waited_us(timeline, at_us);
    timeline->waits_since_us = kind == STEP_FOUND_NOTHING ? at_us : 0;
    if (steps->size < (size_t)STEPS_MAX * STEP_SIZE) {
        buf_put_u32(steps, (uint32_t)kind);
        buf_put_u64(steps, server);
        buf_put_u64(steps, at_us > timeline->started_us ? at_us - timeline->started_us : 0);
    }
}

bool step_next(struct reader *steps, struct step *ret_step)
{
    if (steps->left == 0) {
        return false;
    }
    ret_step->kind = (enum step_kind)reader_u32(steps);
    ret_step->server = reader_u64(steps);
    ret_step->after_us = reader_u64(steps);
    return !steps->failed;
}

bool steps_are_valid(struct slice steps)
{
    struct reader reader = reader_of(steps);
    struct step step;
    bool is_valid = steps.size % STEP_SIZE == 0 && steps.size / STEP_SIZE <= STEPS_MAX;
    while (is_valid && step_next(&reader, &step)) {
        is_valid = (unsigned)step.kind < STEP_KINDS;
    }
    return is_valid;
}

/* Returns the time of the last step, or 0. */
static uint64_t last_after_us(struct slice steps)
{
    return steps.size == 0 ? 0 : get_u64(steps.data + steps.size - sizeof(uint64_t));
}

void timeline_add_remote(struct timeline *timeline, struct slice steps, uint64_t now_us)
{
    const uint64_t sent_us = timeline->started_us + last_after_us(buf_slice(&timeline->steps));
    const uint64_t round_trip_us = now_us > sent_us ? now_us - sent_us : 0;
    const uint64_t there_us = last_after_us(steps);
    const uint64_t way_us = round_trip_us > there_us ? (round_trip_us - there_us) / 2 : 0;
    struct reader reader = reader_of(steps);
    struct step step;
    while (step_next(&reader, &step)) {
        const uint64_t after_us = step.after_us < round_trip_us ? step.after_us : round_trip_us;
        timeline_add(timeline, step.kind, step.server, sent_us + way_us + after_us);
    }
}

void step_text(const struct step *step, char ret_text[STEP_TEXT_SIZE])
{
    static const struct {
        const char *text;
        bool names_server;
    } texts[STEP_KINDS] = {
        [STEP_RECEIVED] = {"received by server", true},
        [STEP_FORWARDED] = {"forwarded to the leader, server", true},
        [STEP_LEADER_ANSWERED] = {"answered by server", true},
        [STEP_FOUND_NOTHING] = {"found nothing, waiting for an element", false},
        [STEP_OFFERED] = {"woken, an element is available", false},
        [STEP_PROPOSED] = {"proposed as a log entry", false},
        [STEP_STORED] = {"stored by server", true},
        [STEP_ACKNOWLEDGED] = {"acknowledged by server", true},
        [STEP_COMMITTED] = {"committed", false},
        [STEP_APPLIED] = {"applied", false},
        [STEP_HELD] = {"held until waiting clients are served", false},
        [STEP_CONFIRMED] = {"confirmed by a quorum", false},
        [STEP_LEASE] = {"confirmed by the lease", false},
        [STEP_READ_INDEX] = {"confirmed by the leader, server", true},
        [STEP_ANSWERED] = {"answered", false},
    };
    if (texts[step->kind].names_server) {
        (void)snprintf(ret_text, STEP_TEXT_SIZE, "%s %llu", texts[step->kind].text,
                       (unsigned long long)step->server);
    } else {
        (void)snprintf(ret_text, STEP_TEXT_SIZE, "%s", texts[step->kind].text);
    }
}

static void timeline_message_fields(struct codec *codec, struct timeline_message *message)
{
    uint32_t count = (uint32_t)(message->steps.size / STEP_SIZE);
    codec_u64(codec, &message->request_id);
    codec_u32(codec, &count);
    codec_rest(codec, &message->steps);
    codec_require(codec, message->steps.size == (size_t)count * STEP_SIZE &&
                             steps_are_valid(message->steps));
}

DEFINE_MESSAGE(timeline_message, FRAME_TIMELINE)
