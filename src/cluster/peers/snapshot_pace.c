#include "cluster/peers/snapshot_pace.h"

#include "base/amounts.h"
#include "cluster/snapshots/snapshots.h"

enum {
    BLOCK_SIZE_MIN = 512,
    BLOCKS_PER_SECOND = 8, /* at a low fixed rate */
    WINDOW_MIN = 32 * 1024,
    JITTER_US = 10 * 1000,
    POLL_US = 1000,      /* Acknowledgements cause no event. */
    BUSY_US = 10 * 1000, /* after a request, since a client that awaits its reply is silent */
    BUSY_SHARE = 4,      /* While clients are active, a transfer runs for a quarter of the time, */
    BUSY_RATE_MIN = 64 * 1024 * 1024, /* or for as long as this rate requires. */
};

static uint64_t duration_us(uint64_t size, uint64_t rate)
{
    return size * 1000 * 1000 / rate;
}

static size_t next_at_fixed_rate(struct snapshot_pace *pace,
                                 const struct snapshot_pace_input *input)
{
    pace->resume_us =
        pace->start.now_us + duration_us(input->offset - pace->start.offset, input->rate);
    const uint64_t size = larger(input->rate / BLOCKS_PER_SECOND, BLOCK_SIZE_MIN);
    return input->now_us < pace->resume_us ? 0 : least(size, SNAPSHOT_PIECE_SIZE);
}

/* A round lasts until the bytes that were queued at its start are acknowledged. Shorter samples
 * would overestimate the link, because acknowledgements arrive in bursts. */
static void adjust_window(struct snapshot_pace *pace, const struct snapshot_pace_input *input)
{
    const uint64_t sent = input->offset - pace->start.offset;
    if (input->queued > sent) {
        pace->round_us = input->now_us - pace->start.now_us;
        return;
    }
    const uint64_t delivered = pace->start.queued + sent - input->queued;
    const uint64_t window =
        delivered * pace->target_us / larger(pace->round_us, pace->target_us / 2);
    pace->window = larger(window, pace->round_us > pace->target_us ? WINDOW_MIN : pace->window);
    pace->start = *input;
    pace->round_us = 0;
}

static void end_block(struct snapshot_pace *pace, const struct snapshot_pace_input *input)
{
    if (input->activity != pace->activity) {
        pace->busy_until_us = input->now_us + BUSY_US;
    }
    if (input->now_us < pace->busy_until_us) {
        pace->resume_us = pace->block_us + least(BUSY_SHARE * (input->now_us - pace->block_us),
                                                 duration_us(pace->block_size, BUSY_RATE_MIN));
    }
    pace->activity = input->activity;
    pace->block_size = 0;
}

static size_t next_at_auto_rate(struct snapshot_pace *pace, const struct snapshot_pace_input *input)
{
    adjust_window(pace, input);
    if (pace->block_size > 0) {
        end_block(pace, input);
    }
    if (input->now_us < pace->resume_us) {
        return 0;
    }
    const uint64_t room = minus(pace->window, input->queued);
    if (room < least(pace->window / 4, SNAPSHOT_PIECE_SIZE)) {
        pace->resume_us = input->now_us + POLL_US;
        return 0;
    }
    pace->block_us = input->now_us;
    pace->block_size = least(room, SNAPSHOT_PIECE_SIZE);
    return pace->block_size;
}

void snapshot_pace_init(struct snapshot_pace *pace, uint64_t round_trip_us)
{
    *pace = (struct snapshot_pace){.target_us = 2 * round_trip_us + JITTER_US};
}

size_t snapshot_pace_next(struct snapshot_pace *pace, const struct snapshot_pace_input *input)
{
    if (input->rate != pace->start.rate) {
        *pace = (struct snapshot_pace){
            .start = *input, .target_us = pace->target_us, .window = WINDOW_MIN};
    }
    return input->rate == UINT64_MAX ? next_at_auto_rate(pace, input)
                                     : next_at_fixed_rate(pace, input);
}
