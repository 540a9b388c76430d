/*
 * What the tests of etcd's keyspace share. They write Protocol Buffers as text:
 *
 *     1='bytes' 4=17 2{1='a message in a field'}          ~ stands for a zero byte
 */
#ifndef TEST_ETCD_DRIVER_H
#define TEST_ETCD_DRIVER_H

#include "../../store/kv_snapshots.h"
#include "base/protobuf.h"
#include "etcd/state/calls.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/range.h"

/* Appends the fields up to the end of the text or of a message. Returns where these are. */
static inline const char *encode_text(const char *at, struct buf *out)
{
    while (*at != '\0' && *at != '}') {
        char *end;
        const uint32_t number = (uint32_t)strtoul(at, &end, 10);
        if (*end == '{') {
            const size_t begin = protobuf_begin(out, number);
            at = encode_text(end + 1, out) + 1;
            protobuf_end(out, begin);
        } else if (end[1] == '\'') {
            const size_t begin = protobuf_begin(out, number);
            for (at = end + 2; *at != '\''; at++) {
                buf_put_u8(out, *at == '~' ? 0 : (uint8_t)*at);
            }
            protobuf_end(out, begin);
            at++;
        } else {
            protobuf_put_number(out, number, (uint64_t)strtoll(end + 1, &end, 10));
            at = end;
        }
        at += strspn(at, " ");
    }
    return at;
}

static inline void assert_bytes(struct slice bytes, struct slice expected)
{
    assert_int_equal(bytes.size, expected.size);
    assert_true(slice_equal(bytes, expected));
}

static inline void assert_fields(struct slice bytes, const char *expected)
{
    struct buf encoded = {0};
    (void)encode_text(expected, &encoded);
    if (!slice_equal(bytes, buf_slice(&encoded))) {
        for (size_t i = 0; i < bytes.size && i < 200; i++) {
            print_error("%02x ", bytes.data[i]);
        }
        fail_msg("these bytes are not: %s", expected);
    }
    buf_done(&encoded);
}

static inline const struct map *map_of(const struct driver *driver)
{
    return kv_map(driver->kv);
}

/* Applies or queries a call without checking its request. The fields are valid until the next. */
static inline struct etcd_reply call_unchecked(struct driver *driver, enum etcd_call_number number,
                                               struct slice request)
{
    struct buf arguments = {0};
    const struct command command = etcd_call_make(number, request, 77, &arguments);
    const struct reply reply =
        command.operation == OPERATION_CALL ? apply(driver, command) : query(driver, command);
    buf_done(&arguments);
    assert_int_equal(reply.status, 0);
    return etcd_reply_decode(reply.data);
}

/* The same for an extended call without a caller. `upload` is a reference, or empty. */
static inline struct etcd_reply call_extended(struct driver *driver, enum etcd_call_number number,
                                              struct slice request, struct slice upload)
{
    struct buf arguments = {0};
    struct command command = etcd_call_make(number, request, 77, &arguments);
    buf_put_sized(&arguments, slice_of(NULL, 0));
    buf_put_sized(&arguments, upload);
    command.arguments = buf_slice(&arguments);
    const struct reply reply =
        command.operation == OPERATION_CALL ? apply(driver, command) : query(driver, command);
    buf_done(&arguments);
    assert_int_equal(reply.status, 0);
    return etcd_reply_decode(reply.data);
}

/* Reads a whole Range in pieces. The fields are in driver->bytes. */
static inline struct etcd_reply read_range(struct driver *driver, struct slice request)
{
    struct etcd_range *range = etcd_range_new(request);
    struct etcd_progress progress;
    buf_clear(&driver->bytes);
    do {
        progress = etcd_range_step(range, map_of(driver), 64 * 1024, &driver->bytes);
    } while (progress.error == ETCD_OK && !progress.is_done);
    for (struct etcd_progress measure = {0}; progress.is_done && !measure.is_done;) {
        measure = etcd_range_measure(range, map_of(driver));
        assert_true(!measure.is_done || measure.size == driver->bytes.size);
    }
    etcd_range_free(range);
    return (struct etcd_reply){progress.error, progress.revision, buf_slice(&driver->bytes)};
}

/* Does what a server does with a request. */
static inline struct etcd_reply send_bytes(struct driver *driver, enum etcd_kind kind,
                                           struct slice request)
{
    struct etcd_summary summary;
    const enum etcd_error error = etcd_request_check(kind, request, &summary);
    if (error != ETCD_OK) {
        return (struct etcd_reply){.error = error};
    }
    return kind == ETCD_RANGE
               ? read_range(driver, request)
               : call_extended(driver, etcd_call_for(kind, &summary), request, slice_of(NULL, 0));
}

__attribute__((format(printf, 3, 4))) static inline struct etcd_reply
send_text(struct driver *driver, enum etcd_kind kind, const char *format, ...)
{
    struct buf words = {0};
    struct buf request = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&words, format, arguments);
    va_end(arguments);
    buf_put_u8(&words, 0);
    (void)encode_text((const char *)words.data, &request);
    const struct etcd_reply reply = send_bytes(driver, kind, buf_slice(&request));
    buf_done(&words);
    buf_done(&request);
    return reply;
}

/* Applies one of the leader's own calls. */
static inline struct etcd_reply do_duty(struct driver *driver, enum etcd_call_number number,
                                        uint64_t work)
{
    struct buf request = {0};
    protobuf_put_number(&request, 1, work);
    const struct etcd_reply reply = call_unchecked(driver, number, buf_slice(&request));
    buf_done(&request);
    return reply;
}

/* Appends the events from a revision on. */
static inline void read_events(const struct map *map, int64_t revision, bool with_prev_kv,
                               struct buf *out)
{
    struct etcd_changes changes;
    etcd_changes_begin(&changes, map, revision, 0);
    for (struct etcd_change change; etcd_changes_next(&changes, &change);) {
        etcd_change_put_event(&changes, &change, with_prev_kv, out);
    }
}

/* Replaces the state machine by one that is loaded from its snapshot. */
static inline void reload(struct driver *driver)
{
    struct kv_snapshot *snapshot = kv_freeze(driver->kv);
    struct buf bytes = {0};
    int err;
    read_snapshot(snapshot, &bytes);
    struct kv *loaded = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                      kv_applied_index(driver->kv), kv_digest(driver->kv), &err);
    assert_int_equal(err, 0);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    buf_done(&bytes);
    kv_free(driver->kv);
    driver->kv = loaded;
}

#endif
