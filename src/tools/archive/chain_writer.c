/*
 * Reasons for the design that chain_writer.h describes:
 *
 * An object is named after its chain and first entry, and is created conditionally. So archivers
 * need neither a lock nor a manifest. The cost is that a listing cannot show a missing object; only
 * the header of the object before it does.
 */
#include "tools/archive/chain_writer.h"

#include "base/amounts.h"
#include "config/program/clock.h"
#include "tools/archive/catalog.h"
#include "tools/backup/rotation.h"

#include <inttypes.h>
#include <openssl/rand.h>

enum {
    ATTEMPTS_MAX = 8,
    AGAIN = 1, /* in place of an error: the tail has changed, so make another attempt */
};

/* How long to wait for a server that is down, if only that server might have the next entry. */
static const uint64_t MISSING_NS_MAX = 30ULL * 1000 * 1000 * 1000;

static struct log_object next_object(const struct archive_header *tail)
{
    return (struct log_object){.chain = tail->chain, .first = tail->last.index + 1};
}

/* Whether the mark may be of the cluster that the object came from. */
static bool may_continue(const struct archive_header *tail, const struct log_mark *mark)
{
    struct archive_header present = {0};
    struct backup_origin origins[2];
    archive_header_set_mark(&present, mark);
    archive_header_origin(tail, &origins[0]);
    archive_header_origin(&present, &origins[1]);
    return tail->cluster_id == mark->cluster_id &&
           backup_origins_compare(&origins[0], &origins[1]) >= 0;
}

static int end_chain(struct chain_writer *writer, const char *cause)
{
    if (writer->tail.size != 0) {
        (void)fprintf(writer->cli->remarks,
                      "Note: the archived log in %s ends at revision %" PRIu64 ", because %s; "
                      "archiving continues with a new backup\n",
                      writer->place->name, writer->tail.last.index, cause);
    }
    writer->ended = next_object(&writer->tail);
    writer->tail = (struct archive_header){0};
    writer->missing_since_ns = 0;
    return AGAIN;
}

/* ---- choosing a chain ---- */

/* Returns the chain of this cluster that began last, unless it has ended; or NULL. */
static const struct archive_chain *find_chain(const struct chain_writer *writer,
                                              const struct catalog *catalog)
{
    for (size_t i = catalog->chain_count; i > 0; i--) {
        const struct archive_chain *chain = &catalog->chains[i - 1];
        const struct log_object next = next_object(&chain->tail);
        if (may_continue(&chain->tail, &writer->fetch.mark)) {
            const bool has_ended =
                next.chain == writer->ended.chain && next.first == writer->ended.first;
            return has_ended ? NULL : chain;
        }
    }
    return NULL;
}

/* Whether the note is that of an archiver which has begun a chain, but stored no object yet. In a
 * set, the chain may also have its objects from before a split in another place. */
static bool has_begun_chain(const struct chain_writer *writer, const struct catalog *catalog)
{
    const struct archive_note *note = &writer->fetch.note;
    for (size_t i = 0; i < catalog->object_count; i++) {
        if (catalog->objects[i].id.chain == note->chain) {
            return false;
        }
    }
    return note->chain != 0 && (note->first_index == 0 || writer->is_in_set) &&
           note->chain != writer->ended.chain;
}

static int begin_chain(struct chain_writer *writer, const struct catalog *catalog)
{
    struct archive_header *tail = &writer->tail;
    const bool joins = has_begun_chain(writer, catalog);
    if (!joins && tail->chain != 0 && tail->size == 0) {
        return 0; /* This archiver has begun a chain, but the cluster could not record that. */
    }
    archive_header_begin(tail, &writer->fetch.mark);
    /* Archivers agree on the chain that began last, even if a clock was set back. */
    for (size_t i = 0; i < catalog->chain_count; i++) {
        tail->began_ms = larger(tail->began_ms, catalog->chains[i].tail.began_ms + 1);
    }
    if (joins) {
        tail->chain = writer->fetch.note.chain;
        tail->last.index = writer->fetch.note.position;
        tail->term = 0;
        return 0;
    }
    while (tail->chain == 0) {
        const int has_bytes = RAND_bytes((uint8_t *)&tail->chain, sizeof tail->chain);
        CHECK(has_bytes == 1);
    }
    const int err = chain_writer_report(writer, (struct history_point){0});
    return err != 0 ? err : AGAIN; /* Another archiver may have begun one at the same time. */
}

static int choose_chain(struct chain_writer *writer)
{
    struct catalog catalog = {0};
    int err = catalog_find_chains(&catalog, writer->place) ? 0 : KV_ERR_IO;
    if (err == 0) {
        err = client_log_mark(writer->cli->client, &writer->fetch);
    }
    const struct archive_chain *chain = err == 0 ? find_chain(writer, &catalog) : NULL;
    if (chain != NULL && log_objects_sync(writer->place)) {
        writer->tail = chain->tail;
    } else if (chain != NULL) {
        err = KV_ERR_IO;
    } else if (err == 0) {
        err = begin_chain(writer, &catalog);
    }
    catalog_done(&catalog);
    return err;
}

/* Moves the tail over the objects that other archivers have added. */
static int catch_up(struct chain_writer *writer)
{
    for (bool has_moved = false;; has_moved = true) {
        struct archive_header header;
        switch (log_object_read_header(writer->place, next_object(&writer->tail), &header)) {
        case OBJECT_DONE:
            writer->tail = header;
            writer->bytes += header.size;
            break;
        case OBJECT_MISSING:
            return !has_moved || log_objects_sync(writer->place) ? 0 : KV_ERR_IO;
        case OBJECT_DAMAGED:
            return end_chain(writer, writer->place->error);
        default:
            return KV_ERR_IO;
        }
    }
}

/* Finds the end of the chain. The place is only listed if the note contradicts the tail. */
static int find_tail(struct chain_writer *writer)
{
    const struct archive_header *tail = &writer->tail;
    const struct archive_note *note = &writer->fetch.note;
    if (tail->chain != 0) {
        int err = client_log_mark(writer->cli->client, &writer->fetch);
        err = err != 0 ? err : catch_up(writer);
        if (err != 0 || note->chain == 0 ||
            (note->chain == tail->chain && note->position <= tail->last.index)) {
            return err;
        }
    }
    const int err = choose_chain(writer);
    return err != 0 ? err : catch_up(writer);
}

/* ---- adding an object ---- */

static bool on_entries(struct log_fetch *fetch, struct slice entries, const struct log_cursor *)
{
    struct chain_writer *writer = CONTAINER_OF(fetch, struct chain_writer, fetch);
    writer->has_output_failed = !object_output_add(&writer->output, entries);
    return !writer->has_output_failed;
}

static int handle_missing_entry(struct chain_writer *writer)
{
    if (writer->missing_since_ns == 0) {
        writer->missing_since_ns = clock_now_ns();
        return AGAIN; /* Another archiver may have stored the entry meanwhile. */
    }
    if (writer->fetch.unreached_count > 0 &&
        clock_now_ns() - writer->missing_since_ns < MISSING_NS_MAX) {
        return KV_ERR_NOT_FOUND;
    }
    return end_chain(writer, "the servers no longer have the next entry");
}

static int fill_and_store(struct chain_writer *writer)
{
    struct archive_header *tail = &writer->tail;
    struct archive_header *header = &writer->output.writer.header;
    struct log_fetch *fetch = &writer->fetch;
    fetch->on_entries = on_entries;
    fetch->after = archive_header_cursor(tail);
    writer->has_output_failed = false;
    const uint64_t asked_ms = clock_wall_ms();
    const int err = client_log_fetch(writer->cli->client, fetch);
    if (err == KV_ERR_MISMATCH ||
        ((err == 0 || err == KV_ERR_NOT_FOUND) && !may_continue(tail, &fetch->mark))) {
        return end_chain(writer, "the cluster was restored or has lost its data");
    }
    if (err == KV_ERR_NOT_FOUND) {
        return handle_missing_entry(writer);
    }
    if (err != 0) {
        return writer->has_output_failed ? KV_ERR_IO : err;
    }
    writer->missing_since_ns = 0;
    if (header->last.index == tail->last.index) {
        return 0;
    }
    if (archive_header_voids(header, tail->last.index)) {
        return end_chain(writer, "entries that were already archived have been voided");
    }
    archive_header_set_mark(header, &fetch->mark);
    archive_header_set_clock(header, &fetch->mark, asked_ms, clock_wall_ms());
    const enum object_result result = object_output_store(&writer->output);
    if (result != OBJECT_DONE) {
        return result == OBJECT_EXISTS ? AGAIN : KV_ERR_IO;
    }
    *tail = *header;
    writer->bytes += header->size;
    return 0;
}

int chain_writer_extend(struct chain_writer *writer)
{
    int err = AGAIN;
    writer->fetch.place = writer->place->identity;
    for (int i = 0; i < ATTEMPTS_MAX && err == AGAIN; i++) {
        err = find_tail(writer);
        if (err == 0) {
            object_output_init(&writer->output, writer->place, &writer->tail);
            err = fill_and_store(writer);
            object_output_done(&writer->output);
        }
    }
    if (err == 0 && writer->tail.chain != writer->announced_chain && !writer->cli->output.quiet) {
        writer->announced_chain = writer->tail.chain;
        (void)fprintf(writer->cli->remarks,
                      "Note: archiving the log to %s; chain %016" PRIx64 " is at revision %" PRIu64
                      "\n",
                      writer->place->name, writer->tail.chain, writer->tail.last.index);
    }
    return err == AGAIN ? 0 : err; /* Other archivers have won every race. */
}

int chain_writer_report(struct chain_writer *writer, struct history_point start)
{
    const struct archive_header *tail = &writer->tail;
    if (tail->chain == 0) {
        return 0;
    }
    const struct archive_note note = archive_header_note(tail, start, writer->every_ms);
    const int err = client_note_archive(writer->cli->client, writer->place->identity, &note);
    /* The next round logs another note. */
    return err == KV_ERR_FULL || err == KV_ERR_OUTCOME_UNKNOWN ? 0 : err;
}
