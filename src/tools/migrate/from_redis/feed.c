#include "tools/migrate/from_redis/feed.h"

#include "config/program/destination.h"
#include "store/values/value_kind.h"
#include "types/dump/index_record.h"
#include "types/dump/needs.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum {
    ACK_US = 1000 * 1000,
    READ_SIZE = 1024 * 1024,
    FREED_SIZE = 16 * 1024 * 1024,
    LINE_SIZE_MAX = 4096,
};

/* ---- acknowledgements ---- */

/* An ACK starts the stream after a marked RDB file. Before that, the mark must be the last thing to
 * arrive, or it would not be noticed. */
static void send_ack(struct feed *feed)
{
    if (channel_is_up(&feed->channel) && feed->channel.on_bytes != NULL && !feed->awaits_rdb) {
        request_put(&feed->channel.out, WORDS("REPLCONF", "ACK", decimal(feed->acknowledged).text));
        channel_flush(&feed->channel);
    }
}

static void on_timer(struct io_timer *timer)
{
    struct feed *feed = CONTAINER_OF(timer, struct feed, timer);
    send_ack(feed);
    io_timer_set(feed->channel.io, timer, io_now_us(feed->channel.io) + ACK_US);
}

void feed_acknowledge(struct feed *feed, uint64_t offset)
{
    if (offset != feed->acknowledged) {
        feed->acknowledged = offset;
        send_ack(feed);
    }
}

void feed_init(struct feed *feed)
{
    io_timer_init(&feed->timer, on_timer);
    on_timer(&feed->timer);
}

void feed_done(struct feed *feed)
{
    io_timer_cancel(feed->channel.io, &feed->timer);
    channel_close(&feed->channel);
    if (feed->stands_in_for == NULL) {
        spool_close(&feed->spool);
    }
}

/* ---- the temporary file ---- */

static void find_rdb_end(struct feed *feed, struct slice bytes)
{
    if (feed->rdb_size != UINT64_MAX) {
        feed->awaits_rdb = feed->written < feed->rdb_size;
        feed->received.offset += feed->awaits_rdb ? 0 : feed->written - feed->rdb_size;
        return;
    }
    const size_t size = bytes.size < FEED_MARK_SIZE ? bytes.size : FEED_MARK_SIZE;
    memmove(feed->tail, feed->tail + size, FEED_MARK_SIZE - size);
    memcpy(feed->tail + FEED_MARK_SIZE - size, slice_end(bytes) - size, size);
    if (feed->written >= FEED_MARK_SIZE && memcmp(feed->tail, feed->mark, FEED_MARK_SIZE) == 0) {
        feed->written -= FEED_MARK_SIZE;
        feed->rdb_size = feed->written;
        feed->awaits_rdb = false;
        send_ack(feed);
    }
}

static void on_bytes(struct channel *channel, struct slice bytes)
{
    struct feed *feed = CONTAINER_OF(channel, struct feed, channel);
    if (feed->spool_error != 0 || feed->stands_in_for != NULL) {
        return;
    }
    if (lseek(feed->spool.file, (off_t)feed->written, SEEK_SET) < 0 ||
        !destination_write(feed->spool.file, bytes)) {
        feed->spool_error = errno;
        return;
    }
    feed->written += bytes.size;
    if (feed->awaits_rdb) {
        find_rdb_end(feed, bytes);
    } else {
        feed->received.offset += bytes.size;
    }
}

static void empty_spool(struct feed *feed)
{
    feed->spool_error = ftruncate(feed->spool.file, 0) == 0 ? feed->spool_error : errno;
    feed->written = 0;
    feed->read = 0;
    feed->freed = 0;
}

static bool read_until(struct feed *feed, uint64_t end, struct buf *out)
{
    if (feed->read >= end) {
        return false;
    }
    const size_t size = end - feed->read < READ_SIZE ? (size_t)(end - feed->read) : READ_SIZE;
    const ssize_t got = pread(feed->spool.file, buf_reserve(out, size), size, (off_t)feed->read);
    if (got <= 0) {
        feed->spool_error = got < 0 ? errno : EIO;
        return false;
    }
    out->size += (size_t)got;
    feed->read += (uint64_t)got;
    if (feed->read - feed->freed >= FREED_SIZE) {
        /* Without holes, the space is released when the reader catches up. */
        (void)fallocate(feed->spool.file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                        (off_t)feed->read);
        feed->freed = feed->read;
    }
    return true;
}

bool feed_read_rdb(struct feed *feed, struct buf *out)
{
    const uint64_t end = feed->written < feed->rdb_size ? feed->written : feed->rdb_size;
    const uint64_t possible_mark = feed->rdb_size == UINT64_MAX ? FEED_MARK_SIZE : 0;
    return end > possible_mark && read_until(feed, end - possible_mark, out);
}

void feed_end_rdb(struct feed *feed)
{
    CHECK(!feed->awaits_rdb);
    feed->read = feed->rdb_size;
}

bool feed_read_stream(struct feed *feed, struct buf *out)
{
    if (feed->read == feed->written && feed->read >= FREED_SIZE) {
        empty_spool(feed);
    }
    return read_until(feed, feed->written, out);
}

/* ---- the handshake ---- */

/* Skips the bare newlines with which the source keeps the connection alive. */
static bool read_line(struct feed *feed, struct slice *ret_line)
{
    struct channel *channel = &feed->channel;
    const uint64_t since_us = io_clock_us(channel->io);
    do {
        while (channel->taken < channel->in.size && channel->in.data[channel->taken] == '\n') {
            channel->taken++;
        }
        const size_t size = channel->in.size - channel->taken;
        const uint8_t *end =
            size == 0 ? NULL : memchr(channel->in.data + channel->taken, '\n', size);
        if (end != NULL) {
            const uint8_t *begin = channel->in.data + channel->taken;
            *ret_line = slice_of(begin, (size_t)(end - begin) - 1);
            channel->taken += ret_line->size + 2;
            return true;
        }
        if (size > LINE_SIZE_MAX) {
            (void)channel_fail(channel, "the reply to PSYNC is malformed");
            return false;
        }
    } while (channel_wait(channel, since_us));
    return false;
}

/* Announces no address, so the source lists port 0, to which neither Sentinel nor a client can
 * connect. Errors are ignored: Redis does not know `version`, which Valkey needs for field
 * expiries. The capabilities after psync2 are for a kvapp source; Redis ignores them. */
static bool introduce(struct feed *feed)
{
    enum { FIXED_WORDS = 11 };
    const char *words[FIXED_WORDS + 2 * VALUE_TYPES + 1] = {"REPLCONF",
                                                            "capa",
                                                            "eof",
                                                            "capa",
                                                            "psync2",
                                                            "capa",
                                                            INDEX_RECORD_NAME,
                                                            "capa",
                                                            NEEDS_ALL_CAPABILITY,
                                                            "capa",
                                                            LINK_SPLIT_NAME};
    for (size_t type = 0, count = FIXED_WORDS; type < VALUE_TYPES; type++) {
        if (value_kinds[type]->module != NULL) {
            words[count++] = "capa";
            words[count++] = value_kinds[type]->name;
        }
    }
    struct response reply;
    return bloom_defaults_read(&feed->channel, &feed->bloom) &&
           channel_call(&feed->channel, words, &reply) &&
           channel_call(&feed->channel, WORDS("REPLCONF", "version", "9.0.0"), &reply);
}

/* Announces the address, and skips to the end of the stream. INFO comes last, so that its offset is
 * still in the backlog when PSYNC arrives. */
static bool stand_in(struct feed *feed)
{
    struct channel *channel = &feed->channel;
    char host[ADDRESS_SIZE_MAX];
    const char *port;
    struct response reply;
    address_host_and_port(feed->stands_in_for, host, &port);
    if (!channel_demand(channel, WORDS("REPLCONF", "listening-port", port, "ip-address", host),
                        &reply) ||
        !channel_demand(channel, WORDS("INFO", "replication"), &reply)) {
        return false;
    }
    feed->received.offset = response_info_number(reply.text, "master_repl_offset");
    return position_set_id(&feed->received, info_field(reply.text, "master_replid")) ||
           channel_fail(channel, "INFO has no master_replid");
}

static void start_spooling(struct feed *feed)
{
    struct channel *channel = &feed->channel;
    channel->on_bytes = on_bytes;
    feed->asked_us = 0;
    if (channel->taken < channel->in.size) {
        on_bytes(channel, slice_after(buf_slice(&channel->in), channel->taken));
    }
    send_ack(feed);
}

static enum feed_start refuse_line(struct feed *feed, struct slice line)
{
    const bool is_temporary = slice_has_prefix(line, slice_of_string("-LOADING")) ||
                              slice_has_prefix(line, slice_of_string("-NOMASTERLINK")) ||
                              slice_has_prefix(line, slice_of_string("-BUSY")) ||
                              slice_has_prefix(line, slice_of_string("-CLUSTERDOWN")) ||
                              slice_has_prefix(line, slice_of_string("-TRYAGAIN"));
    (void)channel_fail(&feed->channel, "%s failed: %.*s", feed->psync, SHOWN(line));
    return is_temporary ? FEED_UNAVAILABLE : FEED_REFUSED;
}

/* Reads "$SIZE" or "$EOF:MARK". */
static enum feed_start begin_copy(struct feed *feed, struct position start)
{
    const struct slice marked = slice_of_string("$EOF:");
    struct slice line;
    uint64_t size = UINT64_MAX;
    if (!read_line(feed, &line)) {
        return FEED_COPY_LOST;
    }
    if (slice_has_prefix(line, marked) && line.size == marked.size + FEED_MARK_SIZE) {
        memcpy(feed->mark, line.data + marked.size, FEED_MARK_SIZE);
    } else if (line.size == 0 || line.data[0] != '$' ||
               !number_parse_digits(slice_after(line, 1), &size)) {
        return refuse_line(feed, line);
    }
    empty_spool(feed);
    feed->start = start;
    feed->received = start;
    feed->acknowledged = 0;
    feed->rdb_size = size;
    feed->awaits_rdb = true;
    start_spooling(feed);
    return FEED_COPIES;
}

enum feed_start feed_connect(struct feed *feed, const char *address)
{
    struct channel *channel = &feed->channel;
    channel_close(channel);
    channel->on_bytes = NULL;
    feed->asked_us = 0;
    if (!channel_open(channel, address) ||
        (feed->checks_source != NULL && !feed->checks_source(feed)) || !introduce(feed) ||
        (feed->stands_in_for != NULL && !stand_in(feed))) {
        return channel->is_refused ? FEED_REFUSED : FEED_UNAVAILABLE;
    }
    const bool resumes = feed->received.id[0] != '\0' && !feed->awaits_rdb;
    const struct decimal next = decimal(feed->received.offset + 1);
    request_put(&channel->out,
                WORDS(feed->psync, resumes ? feed->received.id : "?", resumes ? next.text : "-1"));
    feed->asked_us = io_now_us(channel->io);
    struct slice line;
    if (!read_line(feed, &line)) {
        return resumes ? FEED_UNAVAILABLE : FEED_COPY_LOST;
    }
    struct slice rest = line;
    struct position start = {0};
    const struct slice verb = text_split(&rest, ' ');
    if (resumes && slice_is_word(verb, "+continue")) {
        (void)position_set_id(&feed->received, rest); /* A promoted replica has a new id. */
        start_spooling(feed);
        return FEED_CONTINUES;
    }
    if (resumes && feed->declines_copy && slice_is_word(verb, "+fullresync")) {
        (void)channel_fail(channel, "the offset is not in this server's backlog");
        channel_close(channel);
        return FEED_DECLINED;
    }
    if (slice_is_word(verb, "+fullresync") && position_set_id(&start, text_split(&rest, ' ')) &&
        number_parse_digits(rest, &start.offset)) {
        return begin_copy(feed, start);
    }
    return refuse_line(feed, line);
}
