/*
 * Randomness for TLS in a simulated world. OpenSSL takes its keys from the system's randomness, so
 * the bytes on the network would differ from run to run. The world has a library context of its
 * own, whose random numbers come from the seed.
 *
 * This requires an OpenSSL provider, which adds the random generator "KVAPP-SIM". All other
 * algorithms come from the default provider.
 */
#include "sim/world/sim_world.h"

#include "base/hash.h"
#include "base/memory.h"

#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/params.h>
#include <openssl/provider.h>
#include <openssl/rand.h>
#include <stdlib.h>

/* ---- the generator; all of a world share the state of the provider ---- */

static void *generator_new(void *provider, void *, const OSSL_DISPATCH *)
{
    return provider;
}

static void generator_free(void *)
{
}

static int generator_start(void *, unsigned, int, const unsigned char *, size_t, const OSSL_PARAM *)
{
    return 1;
}

/* There is nothing to stop, and nothing to lock, since the world runs in one thread. */
static int do_nothing(void *)
{
    return 1;
}

static int seed(void *generator, int, const unsigned char *, size_t, const unsigned char *bytes,
                size_t size)
{
    prng_init(generator, hash_bytes(bytes, size));
    return 1;
}

static int generate(void *generator, unsigned char *bytes, size_t size, unsigned, int,
                    const unsigned char *, size_t)
{
    struct prng *prng = generator;
    for (size_t i = 0; i < size; i++) {
        bytes[i] = (unsigned char)(prng_next(prng) >> 56);
    }
    return 1;
}

static int get_parameters(void *, OSSL_PARAM params[])
{
    OSSL_PARAM *state = OSSL_PARAM_locate(params, OSSL_RAND_PARAM_STATE);
    OSSL_PARAM *strength = OSSL_PARAM_locate(params, OSSL_RAND_PARAM_STRENGTH);
    OSSL_PARAM *size = OSSL_PARAM_locate(params, OSSL_RAND_PARAM_MAX_REQUEST);
    return (state == NULL || OSSL_PARAM_set_int(state, EVP_RAND_STATE_READY) == 1) &&
           (strength == NULL || OSSL_PARAM_set_uint(strength, 256) == 1) &&
           (size == NULL || OSSL_PARAM_set_size_t(size, 1 << 16) == 1);
}

/* ---- the provider ---- */

typedef void (*call)(void);

static const OSSL_ALGORITHM *query(void *, int operation, int *ret_no_cache)
{
    static const OSSL_DISPATCH generator_calls[] = {
        {OSSL_FUNC_RAND_NEWCTX, (call)generator_new},
        {OSSL_FUNC_RAND_FREECTX, (call)generator_free},
        {OSSL_FUNC_RAND_INSTANTIATE, (call)generator_start},
        {OSSL_FUNC_RAND_UNINSTANTIATE, (call)do_nothing},
        {OSSL_FUNC_RAND_RESEED, (call)seed},
        {OSSL_FUNC_RAND_GENERATE, (call)generate},
        {OSSL_FUNC_RAND_ENABLE_LOCKING, (call)do_nothing},
        {OSSL_FUNC_RAND_GET_CTX_PARAMS, (call)get_parameters},
        {0, NULL},
    };
    static const OSSL_ALGORITHM generators[] = {
        {"KVAPP-SIM", "provider=kvapp-sim", generator_calls, "numbers from a seed"},
        {NULL, NULL, NULL, NULL},
    };
    *ret_no_cache = 0;
    return operation == OSSL_OP_RAND ? generators : NULL;
}

static void stop_provider(void *provider)
{
    free(provider);
}

static int start_provider(const OSSL_CORE_HANDLE *, const OSSL_DISPATCH *,
                          const OSSL_DISPATCH **ret_calls, void **ret_provider)
{
    static const OSSL_DISPATCH calls[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (call)query},
        {OSSL_FUNC_PROVIDER_TEARDOWN, (call)stop_provider},
        {0, NULL},
    };
    *ret_calls = calls;
    *ret_provider = memory_new(1, sizeof(struct prng));
    return 1;
}

/* ---- the library context of a world ---- */

struct sim_tls {
    OSSL_LIB_CTX *library;
    OSSL_PROVIDER *usual;
    OSSL_PROVIDER *own;
};

static struct sim_tls *new_library(uint64_t number)
{
    struct sim_tls *tls = memory_new(1, sizeof *tls);
    tls->library = OSSL_LIB_CTX_new();
    CHECK(tls->library != NULL);
    int is_added = OSSL_PROVIDER_add_builtin(tls->library, "kvapp-sim", start_provider);
    CHECK(is_added == 1);
    tls->usual = OSSL_PROVIDER_load(tls->library, "default");
    tls->own = OSSL_PROVIDER_load(tls->library, "kvapp-sim");
    CHECK(tls->usual != NULL && tls->own != NULL);
    int is_chosen = RAND_set_DRBG_type(tls->library, "KVAPP-SIM", NULL, NULL, NULL);
    CHECK(is_chosen == 1);
    int is_seeded = EVP_RAND_reseed(RAND_get0_primary(tls->library), 0, NULL, 0,
                                    (const unsigned char *)&number, sizeof number);
    CHECK(is_seeded == 1);
    return tls;
}

OSSL_LIB_CTX *sim_tls_library(struct io *io)
{
    const struct sim_host *host = sim_io_of(io)->host;
    CHECK(host != NULL);
    struct sim_world *world = host->world;
    if (world->tls == NULL) {
        world->tls = new_library(prng_next(&world->chance));
    }
    return world->tls->library;
}

void sim_tls_free(struct sim_tls *tls)
{
    if (tls != NULL) {
        (void)OSSL_PROVIDER_unload(tls->own);
        (void)OSSL_PROVIDER_unload(tls->usual);
        OSSL_LIB_CTX_free(tls->library);
        free(tls);
    }
}
