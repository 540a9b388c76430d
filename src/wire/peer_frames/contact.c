#include "wire/peer_frames/contact.h"

#include "base/fixed_text.h"
#include "wire/native_frames/message.h"

#include <ctype.h>

bool contact_host_is_valid(struct slice host)
{
    bool is_valid = host.size < ADDRESS_SIZE_MAX;
    for (size_t i = 0; is_valid && i < host.size; i++) {
        is_valid = isalnum(host.data[i]) || byte_is_one_of(host.data[i], ".-_:");
    }
    return is_valid;
}

const struct contact *contact_find(const struct contact_list *list, uint64_t id)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->at[i].id == id) {
            return &list->at[i];
        }
    }
    return NULL;
}

static void contact_fields(struct codec *codec, struct contact *contact)
{
    struct slice host = codec->out != NULL ? slice_of_string(contact->host) : (struct slice){0};
    codec_u64(codec, &contact->id);
    codec_flags(codec, &contact->serves, NULL, NULL);
    codec_u16(codec, &contact->direct_offset);
    codec_u16(codec, &contact->port);
    codec_u16(codec, &contact->direct_port);
    codec_sized(codec, &host);
    codec_require(codec, contact_host_is_valid(host));
    if (codec->out == NULL) {
        text_copy(contact->host, sizeof contact->host, host);
    }
}

static void contact_list_fields(struct codec *codec, struct contact_list *list)
{
    codec_count(codec, &list->count, CONTACTS_MAX);
    for (size_t i = 0; i < list->count; i++) {
        contact_fields(codec, &list->at[i]);
    }
}

DEFINE_MESSAGE(contact_list, FRAME_CONTACT)
