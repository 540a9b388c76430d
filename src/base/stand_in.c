#include "base/stand_in.h"

#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ_"
#define LETTERS CAPITALS "abcdefghijklmnopqrstuvwxyz"

/* The forms are narrow enough that a generated password hardly ever has one of them. */
static const struct form {
    const char *open;
    const char *first; /* the characters that may follow `open` */
    const char *rest;  /* the characters up to `close`; NULL: any */
    const char *close;
} forms[] = {
    {"${", LETTERS, NULL, "}"},       {"$(", LETTERS, NULL, ")"},
    {"{{", LETTERS " .", NULL, "}}"}, {"$", CAPITALS, CAPITALS, ""},
    {"%", CAPITALS, CAPITALS, "%"},   {"<", LETTERS, LETTERS "- ", ">"},
};

bool stand_in_is_off(struct slice text)
{
    return slice_is_one_of(text, "no off false none null disable disabled");
}

bool stand_in_is_switch(struct slice text)
{
    return stand_in_is_off(text) || slice_is_one_of(text, "yes on true enable enabled");
}

static bool has_at(struct slice text, size_t at, const char *part)
{
    return slice_has_prefix(slice_after(text, at), slice_of_string(part));
}

static bool is_in(struct slice text, size_t at, const char *characters)
{
    return at < text.size && byte_is_one_of(text.data[at], characters);
}

/* Returns the size of the placeholder with which the text begins, or 0. */
static size_t placeholder_size(struct slice text)
{
    for (const struct form *form = forms; form < forms + sizeof forms / sizeof forms[0]; form++) {
        size_t at = strlen(form->open);
        if (!has_at(text, 0, form->open) || !is_in(text, at, form->first)) {
            continue;
        }
        while (form->rest != NULL ? is_in(text, at, form->rest)
                                  : at < text.size && !has_at(text, at, form->close)) {
            at++;
        }
        if (has_at(text, at, form->close)) {
            return at + strlen(form->close);
        }
    }
    return 0;
}

bool stand_in_is_placeholder(struct slice text)
{
    return text.size > 0 && placeholder_size(text) == text.size;
}

bool stand_in_has_placeholder(struct slice text)
{
    for (size_t at = 0; at < text.size; at++) {
        if (placeholder_size(slice_after(text, at)) > 0) {
            return true;
        }
    }
    return false;
}
