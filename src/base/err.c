#include "kvapp/err.h"

struct err_texts {
    const char *name;
    const char *kind;
    const char *sentence;
};

static struct err_texts texts_of(int err)
{
    switch (err) {
    case 0:
        return (struct err_texts){"OK", "none", "done"};
#define KV_ERR_CASE(code, number, kind, sentence)                                                  \
    case number:                                                                                   \
        return (struct err_texts){#code, kind, sentence};
        KV_ERR_TABLE(KV_ERR_CASE)
#undef KV_ERR_CASE
    default:
        return (struct err_texts){"UNKNOWN", "unknown", "unknown error code"};
    }
}

const char *kvapp_err_name(int err)
{
    return texts_of(err).name;
}

const char *kvapp_err_kind(int err)
{
    return texts_of(err).kind;
}

const char *kvapp_err_sentence(int err)
{
    return texts_of(err).sentence;
}
