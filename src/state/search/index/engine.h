/* The search engine of a server. */
#ifndef STATE_SEARCH_INDEX_ENGINE_H
#define STATE_SEARCH_INDEX_ENGINE_H

struct search_engine {
    struct vector_pool *vectors;
    struct cursors *cursors;
};

#endif
