/* Saves the graph of an index, and loads it into a new index, whose slots are in another order. */
#include "corpus.h"

#include "base/amounts.h"
#include "search/state/vector/saved_graph.h"

#include <setjmp.h>

#include <cmocka.h>

/* Builds an index, and returns its file. */
static struct buf build(struct corpus *corpus, uint32_t size)
{
    const struct vector_options options = {
        .metric = VECTOR_L2, .dimensions = 4, .has_graph = true, .m = 6, .ef_construction = 16};
    corpus_init(corpus, options, SHAPE_CLUSTERS, size, 1);
    corpus_fill(corpus);
    corpus_settle(corpus);
    struct graph_transfer *save = graph_save_begin(corpus->pool, UINT64_MAX);
    assert_non_null(save);
    struct buf file = {0};
    struct buf block = {0};
    while (graph_save_next(save, &block)) {
        buf_append_slice(&file, buf_slice(&block));
        corpus_change(corpus, size - 1, 0);
    }
    graph_save_confirm(save);
    const uint64_t identity = graph_transfer_identity(save);
    graph_transfer_free(save);
    assert_null(graph_save_begin(corpus->pool, UINT64_MAX));
    graph_save_forget(corpus->pool, identity);
    assert_null(graph_save_begin(corpus->pool, file.size - 1));
    buf_done(&block);
    return file;
}

/* Loads the file into a new index, with `changes` writes and a search after each step. */
static enum cache_status reload(struct corpus *corpus, struct slice file, size_t changes)
{
    corpus_reopen(corpus);
    struct graph_transfer *load = graph_load_begin(corpus->pool);
    assert_non_null(load);
    enum cache_status status;
    for (size_t at = 0; (status = graph_load_step(load)) < CACHE_COMPLETE;) {
        if (status == CACHE_BLOCK) {
            const size_t size = least(file.size - at, GRAPH_BLOCK_SIZE_MAX);
            at += graph_load_block(load, slice_of(file.data + at, size));
        }
        for (size_t i = 0; i < changes; i++) {
            corpus_change_any(corpus);
        }
        corpus_settle(corpus);
        assert_true(corpus_search(corpus, (struct vector_query){.k = 10}, 100) >= 0.9);
    }
    graph_transfer_free(load);
    return status;
}

static void expect_good_graph(struct corpus *corpus)
{
    corpus_settle(corpus);
    assert_int_equal(vector_index_figures(corpus->index).unlinked, 0);
    corpus->work = 0;
    corpus_search(corpus, (struct vector_query){.k = 10, .is_exact = true}, 100);
    const uint64_t scan_work = corpus->work;
    corpus_search(corpus, (struct vector_query){.k = 10, .ef = 24}, 100);
    assert_in_range(corpus->work - scan_work, 1, scan_work / 3);
    assert_true(corpus_recall(corpus, 24, 100) >= 0.97);
}

static void a_loaded_graph_needs_no_linking_and_no_saving(void **state)
{
    (void)state;
    struct corpus corpus;
    struct buf file = build(&corpus, 1000);
    assert_int_equal(reload(&corpus, buf_slice(&file), 0), CACHE_COMPLETE);
    assert_in_range(vector_index_figures(corpus.index).unlinked, 0, 3);
    assert_null(graph_save_begin(corpus.pool, UINT64_MAX));
    expect_good_graph(&corpus);
    corpus_done(&corpus);
    buf_done(&file);
}

static void a_stale_graph_serves_the_unchanged_vectors(void **state)
{
    (void)state;
    struct corpus corpus;
    struct buf file = build(&corpus, 1500);
    for (uint32_t i = 0; i < corpus.size; i += 10) {
        corpus_change(&corpus, i, i % 20 == 0);
    }
    assert_int_equal(reload(&corpus, buf_slice(&file), 20), CACHE_COMPLETE);
    assert_in_range(vector_index_figures(corpus.index).unlinked, 75, 400);
    expect_good_graph(&corpus);
    corpus_done(&corpus);
    buf_done(&file);
}

static void a_file_that_ends_in_a_later_block_leaves_no_links(void **state)
{
    (void)state;
    struct corpus corpus;
    struct buf file = build(&corpus, 4500);
    assert_int_equal(reload(&corpus, buf_slice(&file), 20), CACHE_COMPLETE);
    assert_int_equal(reload(&corpus, slice_of(file.data, file.size - 1), 20), CACHE_FAILED);
    const struct vector_figures figures = vector_index_figures(corpus.index);
    assert_int_equal(figures.unlinked, figures.count);
    expect_good_graph(&corpus);
    corpus_done(&corpus);
    buf_done(&file);
}

static void damaged_files_and_those_of_other_indexes_are_rejected(void **state)
{
    (void)state;
    struct corpus corpus;
    struct buf file = build(&corpus, 300);
    for (size_t at = 0; at < file.size; at += 1 + at / 4) {
        assert_int_equal(reload(&corpus, slice_of(file.data, at), 0), CACHE_FAILED);
        file.data[at] ^= 4;
        assert_int_equal(reload(&corpus, buf_slice(&file), 0), CACHE_FAILED);
        file.data[at] ^= 4;
    }
    corpus.options.metric = VECTOR_COSINE;
    assert_int_equal(reload(&corpus, buf_slice(&file), 0), CACHE_FAILED);
    corpus.options.metric = VECTOR_L2;
    assert_int_equal(reload(&corpus, buf_slice(&file), 0), CACHE_COMPLETE);
    corpus_fill(&corpus);
    assert_int_equal(reload(&corpus, buf_slice(&file), 0), CACHE_FAILED);
    corpus_done(&corpus);
    buf_done(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_loaded_graph_needs_no_linking_and_no_saving),
        cmocka_unit_test(a_stale_graph_serves_the_unchanged_vectors),
        cmocka_unit_test(a_file_that_ends_in_a_later_block_leaves_no_links),
        cmocka_unit_test(damaged_files_and_those_of_other_indexes_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
