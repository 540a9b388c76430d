/* How far the load or save of a vector graph or a search index has come. */
#ifndef SEARCH_STATE_CACHE_STATUS_H
#define SEARCH_STATE_CACHE_STATUS_H

enum cache_status {
    CACHE_BUSY,  /* Ask again in the next turn. */
    CACHE_WAITS, /* The same, but that turn need not come soon. */
    CACHE_BLOCK, /* A load needs the next block, or a save has provided it. */
    CACHE_COMPLETE,
    CACHE_FAILED, /* The file is useless, or its index is gone. */
};

#endif
