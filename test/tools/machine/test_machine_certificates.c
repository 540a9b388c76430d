/* When a rotation of the CA restarts a machine's servers. */
#include "tools/machine/machine.h"

#include "tools/cert/pem_keys.h"
#include "tools/cert/signer.h"
#include "wire/peer_frames/assignment.h"

#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct fixture {
    char directory[PATH_MAX - 32];
    struct options options;
    struct machine *machine;
    struct buf old_authority;
    struct buf new_authority;
    struct buf both;
    struct buf new_certificate;
    uint64_t version;
};

static void open_signer(const struct fixture *f, const char *name, char path[PATH_MAX],
                        struct signer *signer, struct buf *authority)
{
    (void)snprintf(path, PATH_MAX, "%s/%s", f->directory, name);
    assert_int_equal(signer_init(signer, 365, NULL), 0);
    assert_int_equal(signer_open(signer, path), 0);
    assert_int_equal(certificate_directory_put_authorities(&signer->directory, authority), 0);
}

static void load_machine(struct fixture *f, struct slice blocks)
{
    char path[PATH_MAX];
    char error[OPTIONS_ERROR_SIZE];
    (void)snprintf(path, sizeof path, "%s/kvapp.conf", f->directory);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    (void)fprintf(file, "machine = db1:8080\ncluster = db1:8080\ndata-dir = data\n%.*s",
                  SLICE_ARGS(blocks));
    assert_int_equal(fclose(file), 0);
    const struct slice words[] = {slice_of_string("server"), slice_of_string("--config"),
                                  slice_of_string(path)};
    assert_int_equal(options_parse(words, 3, NULL, NULL, &f->options, error, sizeof error), 0);
    f->machine = machine_load(&f->options);
    assert_non_null(f->machine);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    const char *temporary = getenv("TMPDIR");
    (void)snprintf(f->directory, sizeof f->directory, "%s/kvapp-machine-XXXXXX",
                   temporary == NULL ? "/tmp" : temporary);
    assert_non_null(mkdtemp(f->directory));
    char path[PATH_MAX];
    struct signer signer;
    struct buf blocks = {0};
    open_signer(f, "old", path, &signer, &f->old_authority);
    assert_int_equal(signer_put_machine(&signer, "db1", slice_of(NULL, 0), &blocks), 0);
    signer_done(&signer);
    load_machine(f, buf_slice(&blocks));

    X509 *old =
        pem_find_signed(buf_slice(&blocks), buf_slice(&f->old_authority), slice_of(NULL, 0));
    open_signer(f, "new", path, &signer, &f->new_authority);
    assert_int_equal(signer_renew_machine(&signer, "db1", old, &f->new_certificate), 0);
    signer_done(&signer);
    X509_free(old);
    buf_done(&blocks);
    buf_append_slice(&f->both, buf_slice(&f->old_authority));
    buf_append_slice(&f->both, buf_slice(&f->new_authority));
    *state = f;
    return 0;
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    machine_free(f->machine);
    options_done(&f->options);
    buf_done(&f->old_authority);
    buf_done(&f->new_authority);
    buf_done(&f->both);
    buf_done(&f->new_certificate);
    const int err = nftw(f->directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
    free(f);
    return err;
}

/* Returns whether the servers must restart. */
static bool take(struct fixture *f, const struct buf *authorities, const struct buf *certificate)
{
    const uint64_t generation = f->machine->members[0].generation;
    struct assignment_response response = {
        .authorities = {.version = ++f->version, .certificates = buf_slice(authorities)}};
    if (certificate != NULL) {
        response.certificate_version = f->version;
        response.certificate = buf_slice(certificate);
    }
    machine_take_certificates(f->machine, &response);
    assert_true(slice_equal(buf_slice(&f->machine->authorities), buf_slice(authorities)));
    return f->machine->members[0].generation != generation;
}

static void a_whole_rotation_in_one_response_restarts_the_servers(void **state)
{
    struct fixture *f = *state;
    assert_true(take(f, &f->new_authority, &f->new_certificate));
}

static void two_steps_in_quick_succession_restart_the_servers(void **state)
{
    struct fixture *f = *state;
    assert_false(take(f, &f->both, NULL));
    assert_true(take(f, &f->new_authority, &f->new_certificate));
}

static void steps_that_the_servers_had_time_to_read_restart_nothing(void **state)
{
    struct fixture *f = *state;
    assert_false(take(f, &f->both, NULL));
    f->machine->settles_ns = 0;
    assert_false(take(f, &f->new_authority, &f->new_certificate));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_whole_rotation_in_one_response_restarts_the_servers),
        TEST(two_steps_in_quick_succession_restart_the_servers),
        TEST(steps_that_the_servers_had_time_to_read_restart_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
