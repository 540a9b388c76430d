/* Searches and maintenance of a vector index. Exact guarantees are tested with any seed, and recall
 * with fixed ones. */
#include "corpus.h"

#include "base/pause.h"

#include <inttypes.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct vector_options GRAPH = {
    .metric = VECTOR_L2, .dimensions = 24, .has_graph = true, .m = 8, .ef_construction = 24};

static uint64_t test_seed(void)
{
    const char *text = getenv("KVAPP_TEST_SEED");
    const uint64_t seed = text == NULL ? 1 : strtoull(text, NULL, 10);
    print_message("# seed %" PRIu64 "\n", seed);
    return seed;
}

static void search_randomly(struct corpus *corpus)
{
    static const uint64_t ks[] = {0, 1, 3, 10, 10, 150};
    static const unsigned percents[] = {100, 100, 100, 60, 5, 0};
    struct vector_query query = {.k = ks[prng_between(&corpus->prng, 0, 5)], .ef = 1};
    query.is_exact = prng_chance(&corpus->prng, 1, 3);
    corpus_search(corpus, query, percents[prng_between(&corpus->prng, 0, 5)]);
}

static void exact_searches_equal_brute_force_for_all_types_metrics_and_shapes(void **state)
{
    (void)state;
    static const uint32_t dimensions[] = {1, 2, 16, 17, 33, 70};
    struct prng prng;
    prng_init(&prng, test_seed());
    for (unsigned i = 0; i < 6 * 3 * (SHAPE_EXTREMES + 1); i++) {
        const struct vector_options options = {.type = i % 6,
                                               .metric = i / 6 % 3,
                                               .dimensions = dimensions[prng_between(&prng, 0, 5)]};
        const uint32_t size = (uint32_t)prng_between(&prng, 20, 200);
        struct corpus corpus;
        corpus_init(&corpus, options, i / 18, size, prng_next(&prng));
        for (size_t change = 0; change < 240; change++) {
            if (change % 12 == 0) {
                search_randomly(&corpus);
                corpus_step(&corpus);
            }
            corpus_change_any(&corpus);
        }
        corpus_done(&corpus);
    }
}

static void the_longest_vectors_are_searched_exactly(void **state)
{
    (void)state;
    const struct vector_options options = {.metric = VECTOR_IP,
                                           .dimensions = VECTOR_DIMENSIONS_MAX};
    struct corpus corpus;
    corpus_init(&corpus, options, SHAPE_TIGHT, 33, 1);
    corpus_fill(&corpus);
    for (uint64_t k = 1; k <= 3; k++) {
        assert_true(corpus_search(&corpus, (struct vector_query){.k = k}, 100) == 1);
    }
    corpus_done(&corpus);
}

static void a_scan_rescores_few_vectors_despite_offsets_and_outliers(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * 3 * (SHAPE_LENGTHS + 1); i++) {
        const struct vector_options options = {.dimensions = i % 2 == 0 ? 2 : 32,
                                               .metric = i / 2 % 3};
        struct corpus corpus;
        corpus_init(&corpus, options, i / 6, 1000, 1);
        corpus_fill(&corpus);
        corpus_search(&corpus, (struct vector_query){.k = 10}, 100);
        assert_in_range(corpus.rescored, 10, 30);
        corpus_done(&corpus);
    }
}

static void build(struct corpus *corpus, enum vector_metric metric, enum shape shape, uint32_t size)
{
    struct vector_options options = GRAPH;
    options.metric = metric;
    corpus_init(corpus, options, shape, size, 1);
    corpus_fill(corpus);
    assert_int_equal(vector_index_figures(corpus->index).unlinked, size);
    corpus_settle(corpus);
    assert_int_equal(vector_index_figures(corpus->index).unlinked, 0);
}

static void expect_recall(struct corpus *corpus, unsigned percent)
{
    assert_in_range((uint64_t)(100 * corpus_recall(corpus, 32, percent)), 93, 100);
}

static void the_graph_has_a_high_recall_for_every_shape(void **state)
{
    (void)state;
    static const enum vector_metric metrics[] = {
        [SHAPE_CLUSTERS] = VECTOR_COSINE,   [SHAPE_OFFSET] = VECTOR_L2,
        [SHAPE_OUTLIERS] = VECTOR_L2,       [SHAPE_LENGTHS] = VECTOR_IP,
        [SHAPE_DUPLICATES] = VECTOR_COSINE, [SHAPE_TIGHT] = VECTOR_IP};
    for (enum shape shape = SHAPE_CLUSTERS; shape <= SHAPE_TIGHT; shape++) {
        struct corpus corpus;
        build(&corpus, metrics[shape], shape, 1200);
        expect_recall(&corpus, 100);
        corpus_done(&corpus);
    }
}

static void packed_codes_keep_scans_exact_and_the_recall_high(void **state)
{
    (void)state;
    for (enum shape shape = SHAPE_CLUSTERS; shape <= SHAPE_EXTREMES; shape++) {
        struct vector_options options = GRAPH;
        options.metric = (shape + 1) % 3;
        options.dimensions = shape % 2 == 0 ? 300 : 256;
        struct corpus corpus;
        corpus_init(&corpus, options, shape, 900, 1);
        corpus_fill(&corpus);
        corpus_settle(&corpus);
        for (uint64_t k = 0; k < 4; k++) {
            corpus_search(&corpus, (struct vector_query){.k = 5 * k, .is_exact = true}, 100);
        }
        if (shape != SHAPE_EXTREMES) {
            expect_recall(&corpus, 100);
        }
        corpus_done(&corpus);
    }
}

static void the_index_of_embeddings_takes_less_than_a_third_of_their_size(void **state)
{
    (void)state;
    const struct vector_options options = {.dimensions = 384, .has_graph = true, .m = 16};
    struct corpus corpus;
    corpus_init(&corpus, options, SHAPE_CLUSTERS, 1000, 1);
    corpus_fill(&corpus);
    assert_in_range(vector_index_figures(corpus.index).memory, 1,
                    corpus.size * vector_size(&options) / 3);
    corpus_done(&corpus);
}

static void a_search_costs_far_less_than_a_full_scan_with_any_filter(void **state)
{
    (void)state;
    struct corpus corpus;
    build(&corpus, VECTOR_L2, SHAPE_CLUSTERS, 3000);
    assert_true(corpus_recall(&corpus, VECTOR_EF_MAX, 100) == 1);
    const uint64_t scan_work = corpus.work;
    static const unsigned percents[] = {100, 60, 2};
    for (size_t i = 0; i < 3; i++) {
        corpus.work = 0;
        expect_recall(&corpus, percents[i]);
        assert_in_range(corpus.work, 1, scan_work / 4);
    }
    corpus_done(&corpus);
}

static void updates_keep_the_recall_and_the_memory(void **state)
{
    (void)state;
    struct corpus corpus;
    build(&corpus, VECTOR_L2, SHAPE_CLUSTERS, 1200);
    const uint64_t memory = vector_index_figures(corpus.index).memory;
    for (uint32_t i = 1; i <= 3 * corpus.size; i++) {
        corpus_change(&corpus, i % corpus.size, 1);
        if (i % 100 == 0) {
            corpus_settle(&corpus);
            assert_in_range(vector_index_figures(corpus.index).memory, 1, memory + memory / 4);
        }
    }
    expect_recall(&corpus, 100);
    for (uint32_t i = 0; i < corpus.size; i++) {
        corpus_put(&corpus, i);
    }
    assert_int_equal(vector_index_figures(corpus.index).unlinked, 0);
    corpus_fill(&corpus);
    expect_recall(&corpus, 100);
    corpus_settle(&corpus);
    expect_recall(&corpus, 100);
    assert_in_range(vector_index_figures(corpus.index).memory, 1, memory + memory / 4);
    corpus_done(&corpus);
}

static void deletes_keep_the_recall_and_free_the_memory(void **state)
{
    (void)state;
    for (int has_graph = 0; has_graph <= 1; has_graph++) {
        struct vector_options options = GRAPH;
        options.has_graph = has_graph;
        struct corpus corpus;
        corpus_init(&corpus, options, SHAPE_CLUSTERS, 3600, 1);
        const uint64_t empty = vector_index_figures(corpus.index).memory;
        corpus_fill(&corpus);
        corpus_settle(&corpus);
        const uint64_t full = vector_index_figures(corpus.index).memory;
        for (uint32_t i = 0; i < corpus.size; i++) {
            corpus.counts[i] = i % 4 == 0;
            corpus_put(&corpus, i);
        }
        corpus_settle(&corpus);
        expect_recall(&corpus, 100);
        assert_in_range(vector_index_figures(corpus.index).memory, 1, full * 2 / 5);
        for (uint32_t i = 0; i < corpus.size; i++) {
            corpus_change(&corpus, i, 0);
        }
        corpus_settle(&corpus);
        assert_int_equal(vector_index_figures(corpus.index).memory, empty);
        corpus_done(&corpus);
    }
}

/* Runs jobs on a thread, and replaces the job at random pauses of puts and searches. */
struct background {
    struct corpus corpus;
    struct pauser pauser;
    struct vector_job *job;
    pthread_t thread;
};

static void *run_job(void *job)
{
    vector_job_run(job);
    return NULL;
}

static void finish_job(struct background *background)
{
    if (background->job != NULL) {
        assert_int_equal(pthread_join(background->thread, NULL), 0);
        vector_job_finish(background->job);
    }
}

static void maybe_step(struct corpus *corpus)
{
    struct background *background = CONTAINER_OF(corpus, struct background, corpus);
    if (prng_chance(&corpus->prng, 1, 40)) {
        finish_job(background);
        vector_pool_step(corpus->pool, &background->job);
        assert_true(background->job == NULL ||
                    pthread_create(&background->thread, NULL, run_job, background->job) == 0);
    }
}

static void on_pause(struct pauser *pauser)
{
    pause_end();
    maybe_step(&CONTAINER_OF(pauser, struct background, pauser)->corpus);
    pauser->allocations = 1;
    pause_begin(pauser);
}

static void on_lack_of_memory(struct pauser *pauser, size_t size)
{
    (void)size;
    on_pause(pauser);
}

static void jobs_run_beside_puts_and_searches_that_pause(void **state)
{
    (void)state;
    struct background background = {
        .pauser = {.pause = on_pause, .wait_for_memory = on_lack_of_memory}};
    struct corpus *corpus = &background.corpus;
    corpus_init(corpus, GRAPH, SHAPE_DUPLICATES, 800, test_seed());
    corpus->on_pause = maybe_step;
    for (uint32_t i = 0; i < 5 * corpus->size; i++) {
        background.pauser.allocations = 0;
        pause_begin(&background.pauser);
        if (i / corpus->size == 3) {
            corpus_change(corpus, i % corpus->size, 0);
        } else {
            corpus_change_any(corpus);
        }
        pause_end();
        maybe_step(corpus);
        if (i % 30 == 0) {
            search_randomly(corpus);
        }
    }
    corpus_reopen(corpus);
    finish_job(&background);
    corpus_done(corpus);
}

struct limited_search {
    struct vector_search search;
    int calls_left;
};

static double on_limited_candidate(struct vector_search *search, uint32_t document)
{
    assert_true(CONTAINER_OF(search, struct limited_search, search)->calls_left >= 0);
    return document;
}

static bool spend_limited(struct vector_search *search, uint64_t work, uint64_t scratch_size)
{
    (void)work;
    (void)scratch_size;
    struct limited_search *limited = CONTAINER_OF(search, struct limited_search, search);
    assert_true(limited->calls_left >= 0);
    return limited->calls_left-- > 0;
}

static void a_search_can_be_stopped_at_any_point(void **state)
{
    (void)state;
    struct corpus corpus;
    build(&corpus, VECTOR_L2, SHAPE_CLUSTERS, 700);
    const struct vector_query query = {
        .blob = slice_of(corpus.blobs, vector_size(&GRAPH)), .k = 3, .ef = 1, .radius = 9};
    for (int i = 0; i < 200; i++) {
        struct limited_search limited = {
            {&query, NULL, 0, on_limited_candidate, spend_limited, NULL}, i / 2};
        (i % 2 == 0 ? vector_index_nearest : vector_index_within)(corpus.index, &limited.search);
    }
    corpus_done(&corpus);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exact_searches_equal_brute_force_for_all_types_metrics_and_shapes),
        cmocka_unit_test(the_longest_vectors_are_searched_exactly),
        cmocka_unit_test(a_scan_rescores_few_vectors_despite_offsets_and_outliers),
        cmocka_unit_test(the_graph_has_a_high_recall_for_every_shape),
        cmocka_unit_test(packed_codes_keep_scans_exact_and_the_recall_high),
        cmocka_unit_test(the_index_of_embeddings_takes_less_than_a_third_of_their_size),
        cmocka_unit_test(a_search_costs_far_less_than_a_full_scan_with_any_filter),
        cmocka_unit_test(updates_keep_the_recall_and_the_memory),
        cmocka_unit_test(deletes_keep_the_recall_and_free_the_memory),
        cmocka_unit_test(jobs_run_beside_puts_and_searches_that_pause),
        cmocka_unit_test(a_search_can_be_stopped_at_any_point),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
