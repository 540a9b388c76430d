/* A machine's certificate and CAs. The later change wins: that in its file, or in the cluster. */
#include "tools/machine/machine.h"

#include "base/hash.h"
#include "config/program/clock.h"
#include "config/program/config_save.h"
#include "config/program/destination.h"
#include "tools/cert/pem_keys.h"
#include "wire/peer_frames/assignment.h"

/* Servers reload their certificates within this time. Steps 1 and 3 of a normal CA rotation take
 * longer, so they restart nothing. */
static const uint64_t settling_ns = 8 * 1000000000ULL;

bool machine_has_embedded_certificate(const struct machine *machine)
{
    const struct config_file *file = machine->file;
    const struct option_value *values = machine->options->values;
    return machine->is_enrolled && file->key_line != 0 &&
           file->settings[OPTION_TLS_CERT].line == file->key_line &&
           file->settings[OPTION_TLS_CA].line == file->certificate_line &&
           file->settings[OPTION_TLS_KEY].line == 0 &&
           values[OPTION_TLS_CERT].source <= OPTION_FROM_FILE &&
           values[OPTION_TLS_CA].source <= OPTION_FROM_FILE;
}

/* The key stays out of the data directory, because operators copy that to other places. */
const char *machine_key_path(const struct machine *machine)
{
    return machine->is_in_data ? machine->file->path : NULL;
}

/* Copies the file's PEM blocks. Returns whether they have changed since the last call. */
static bool read_new_blocks(struct machine *machine, struct buf *ret_blocks)
{
    config_copy_blocks(buf_slice(&machine->file->text), ret_blocks);
    const uint64_t digest =
        ret_blocks->size == 0 ? 0 : hash_bytes(ret_blocks->data, ret_blocks->size);
    if (digest == machine->blocks_digest) {
        return false;
    }
    machine->certificate_version += machine->blocks_digest != 0; /* The leader records it. */
    machine->blocks_digest = digest;
    return true;
}

static void use_blocks(struct machine *machine, struct slice blocks)
{
    buf_clear(&machine->certificate);
    buf_clear(&machine->authorities);
    pem_put_certificates(blocks, PEM_HOLDERS, &machine->certificate);
    pem_put_certificates(blocks, PEM_AUTHORITIES, &machine->authorities);
}

void machine_take_blocks(struct machine *machine)
{
    struct buf blocks = {0};
    if (read_new_blocks(machine, &blocks)) {
        use_blocks(machine, buf_slice(&blocks));
    }
    buf_done(&blocks);
}

static bool is_signed(struct slice certificate, struct slice authorities)
{
    X509 *found = pem_find_signed(certificate, authorities, slice_of(NULL, 0));
    X509_free(found);
    return found != NULL;
}

static bool have_same_key(struct slice one, struct slice other)
{
    struct io_tls_identity identities[2];
    return pem_find_identity(one, &identities[0]) && pem_find_identity(other, &identities[1]) &&
           slice_equal(key_hash_slice(&identities[0].key), key_hash_slice(&identities[1].key));
}

/* A running server refuses a certificate from a CA that it has not loaded before, because its peers
 * might not know that CA. So it must restart if the CA and the certificate arrive almost together.
 */
static void restart_members(struct machine *machine)
{
    machine_log(machine, SHARDS_MAX, KVAPP_LOG_INFO,
                "the CA was rotated while this machine was away: restarting its servers");
    machine->settles_ns = 0;
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        machine->members[shard].generation = ++machine->generation;
    }
}

/* Call this before the CAs change. Returns those that the servers are sure to have read. */
static struct slice settle_authorities(struct machine *machine)
{
    const uint64_t now_ns = clock_now_ns();
    if (now_ns >= machine->settles_ns) {
        buf_set(&machine->settled_authorities, buf_slice(&machine->authorities));
    }
    machine->settles_ns = now_ns + settling_ns;
    return buf_slice(&machine->settled_authorities);
}

void machine_take_installed(struct machine *machine)
{
    struct buf blocks = {0};
    if (read_new_blocks(machine, &blocks)) {
        const struct slice loaded = settle_authorities(machine);
        use_blocks(machine, buf_slice(&blocks));
        if (machine_has_embedded_certificate(machine) &&
            !is_signed(buf_slice(&machine->certificate), loaded)) {
            restart_members(machine);
        }
    }
    buf_done(&blocks);
}

/* After a restore from an older backup, the cluster's CAs may not fit the machine's certificate.
 * The machine then keeps what it has. */
void machine_take_certificates(struct machine *machine, const struct assignment_response *response)
{
    (void)key_set_add(&machine->revoked, response->revoked);
    if (response->index != 0) {
        buf_set(&machine->machine_keys, response->machine_keys);
    }
    const bool has_certificate = response->certificate_version > machine->certificate_version;
    const bool has_authorities = response->authorities.version > machine->authorities_version;
    if (!machine_has_embedded_certificate(machine) || (!has_certificate && !has_authorities)) {
        return;
    }
    const struct slice present = buf_slice(&machine->certificate);
    const struct slice trusted = buf_slice(&machine->authorities);
    const struct slice certificate = has_certificate ? response->certificate : present;
    const bool takes_both =
        has_authorities && is_signed(certificate, response->authorities.certificates);
    const bool is_trusted = is_signed(certificate, trusted);
    if (!have_same_key(certificate, present) || (!takes_both && !is_trusted)) {
        return;
    }
    if (takes_both && !is_signed(certificate, settle_authorities(machine))) {
        restart_members(machine);
    }
    if (takes_both) {
        machine->authorities_version = response->authorities.version;
        buf_set(&machine->authorities, response->authorities.certificates);
    }
    if (has_certificate) {
        machine->certificate_version = response->certificate_version;
        buf_set(&machine->certificate, certificate);
    }
}

bool machine_write_bundle(const struct machine *machine, char *error, size_t error_size)
{
    struct buf blocks = {0};
    struct buf text = {0};
    struct buf old = {0};
    config_copy_blocks(buf_slice(&machine->file->text), &blocks);
    buf_append_slice(&text, buf_slice(&machine->authorities));
    buf_append_slice(&text, buf_slice(&machine->certificate));
    if (machine_key_path(machine) == NULL) {
        pem_put_key(buf_slice(&blocks), &text);
    }
    destination_make_parents(machine->bundle_path);
    const bool is_written =
        (pem_read_file(machine->bundle_path, &old) &&
         slice_equal(buf_slice(&old), buf_slice(&text))) ||
        config_save_text(machine->bundle_path, buf_slice(&text), error, error_size) == 0;
    buf_done(&blocks);
    buf_done(&text);
    buf_done(&old);
    return is_written;
}
